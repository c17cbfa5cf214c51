"""The findings of a period, each in the state that its history gives it at the period's end."""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime

from django.db.models import OuterRef, Q, QuerySet, Subquery
from django.db.models.lookups import In

from apps.assessments import veiled
from apps.assessments.lists.period.parts import FindingInPeriod
from apps.assessments.models import Finding, FindingEvent
from engine.wire.errors import quoted_bodies

Kind = FindingEvent.Kind
OPEN, ACCEPTED, FIXED = "open", "accepted", "fixed"
STATE_AFTER: dict[str, str] = {
    Kind.NEW: OPEN,
    Kind.BACK: OPEN,
    Kind.REOPENED: OPEN,
    Kind.ACCEPTED: ACCEPTED,
    Kind.FIXED: FIXED,
    Kind.WITHDRAWN: "",  # it never was a weakness
}


def findings_between(services: Collection[int], start: datetime, end: datetime) -> list[FindingInPeriod]:
    """Returns the findings on these services that were open or accepted at any time in the period, worst first."""
    rows = Finding.objects.filter(~Q(closed_at__lt=start), target__in=services)
    events = FindingEvent.objects.filter(finding__in=rows, kind__in=STATE_AFTER, at__lt=end)
    histories = defaultdict(list)
    for event in events.order_by("at", "pk"):
        histories[event.finding_id].append(event)
    return [
        _describe_finding(row, histories[row.pk])
        for row in rows
        if _belongs_to_period(histories[row.pk], start)
    ]


def defects_open_at(moment: datetime) -> QuerySet[Finding]:
    events = FindingEvent._base_manager.filter(finding=OuterRef("pk"), kind__in=STATE_AFTER, at__lt=moment)
    opening = [kind for kind, state in STATE_AFTER.items() if state == OPEN]
    is_open = In(Subquery(events.values("kind")[:1]), opening)
    rows: QuerySet[Finding] = Finding.objects.filter(is_open, is_risk=False)
    return rows


def _belongs_to_period(history: Sequence[FindingEvent], start: datetime) -> bool:
    state = STATE_AFTER[history[-1].kind] if history else ""
    return bool(state) and not (state == FIXED and history[-1].at < start)


def _describe_finding(row: Finding, history: Sequence[FindingEvent]) -> FindingInPeriod:
    found, first, last = veiled.public_finding(row.shown), history[0], history[-1]
    described = FindingInPeriod(
        id=row.pk,
        title=found.title,
        where=row.where,
        text=quoted_bodies.without_bodies(found.text),
        fix=replace(found, location=None).hint,
        severity=found.severity,
        is_risk=row.is_risk,
        state=STATE_AFTER[last.kind],
        found_at=first.at,
        found_in=first.run_number,
        times_back=sum(event.kind == Kind.BACK for event in history),
    )
    if last.kind == Kind.FIXED:
        return replace(described, verified_at=last.at, verified_in=last.run_number)
    if last.kind == Kind.ACCEPTED:
        return replace(described, accepted_by=last.by, reason=last.note)
    return described
