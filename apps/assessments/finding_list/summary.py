"""Findings and scores of many services, each in a fixed number of queries."""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from typing import NamedTuple

from django.db.models import Max, OuterRef, Q, QuerySet, Subquery
from django.db.models.functions import Coalesce
from django.utils import timezone

from apps.assessments.models import Assessment, Finding, FindingEvent
from apps.reports import trials
from apps.reports.resilience import Score
from apps.runs.models import Figures
from apps.targets.models import Target

Kind = FindingEvent.Kind


class ServiceScore(NamedTuple):
    """A service's score and its last test. One that was only tested as a dependency has no points."""

    score: Score
    tested_at: datetime | None


def open_defects() -> QuerySet[Finding]:
    """Returns the open defects, the most harmful first.

    `owner` is the service that must change, or the tested service if that is deleted.
    """
    rows: QuerySet[Finding] = Finding.objects.filter(state=Finding.State.OPEN, is_risk=False)
    return rows.annotate(owner=Coalesce("service", "target"))


def owned_by(service: Target) -> Q:
    return Q(service=service) | Q(service=None, target=service)


def involves_service(service: Target) -> Q:
    return Q(target=service) | Q(service=service) | Q(dependency=service) | Q(affected=service)


def defect_events(start: datetime, end: datetime) -> QuerySet[FindingEvent]:
    """Returns the events in which defects were new, fixed or back again, the newest first."""
    rows: QuerySet[FindingEvent] = FindingEvent.objects.filter(
        kind__in=(Kind.NEW, Kind.FIXED, Kind.BACK), finding__is_risk=False, finding__is_withdrawn=False
    )
    return rows.filter(at__range=(start, end)).select_related("finding")


def service_scores(targets: Iterable[Target]) -> dict[int, ServiceScore]:
    now, scores = timezone.now(), trials.scores(targets)
    times = {pk: [] if s.age is None else [now - timedelta(days=s.age)] for pk, s in scores.items()}
    for pk, at in times_tested(list(scores)):
        if pk in times and at:
            times[pk].append(at)
    return {pk: ServiceScore(score, max(times[pk], default=None)) for pk, score in scores.items()}


def times_tested(keys: list[int]) -> Iterator[tuple[int, datetime | None]]:
    """Yields each service's key with the times of its latest run, finding and assessed calls."""
    judged = Figures.objects.filter(target=OuterRef("pk"), verdict__in=("held", "violated"))
    last_run = Subquery(judged.order_by("-run_id").values("at")[:1])
    findings = Finding.objects.filter(service=OuterRef("pk")).annotate(at=Coalesce("closed_at", "seen_at"))
    last_finding = Subquery(findings.order_by("-at").values("at")[:1])
    for pk, *times in Target.objects.filter(pk__in=keys).order_by().values_list("pk", last_run, last_finding):
        yield from ((pk, at) for at in times)
    done = Assessment.objects.filter(state=Assessment.State.DONE, finding=None).order_by()
    newest = Assessment.objects.filter(pk__in=done.values("target").annotate(last=Max("pk")).values("last"))
    for involved, arrows, at in newest.values_list("involved", "report__arrows", "finished_at"):
        names = {a[end] for a in arrows or () if a["measured"] for end in ("service", "dependency")}
        yield from ((service["key"], at) for service in involved if service["name"] in names)
