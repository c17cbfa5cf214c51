"""One list of what changed: experiments that got worse or better, and defects that are new, fixed or back again."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple

from django.db.models import Q
from django.urls import reverse

from apps.assessments import finding_list
from apps.assessments.lists.period.findings import defects_open_at
from apps.assessments.models import Finding
from apps.dashboard.overview import defects
from apps.dashboard.overview.services import Service
from apps.runs.changes import Change, Changes
from engine.formats.text import count

LABELS = {"worse": "Worse", "back": "Back again", "new": "New", "fixed": "Fixed", "better": "Better"}
MAX_UNDECIDED = 3


@dataclass(frozen=True)
class ChangeRow:
    """`kind` is worse or better for an experiment, and new, back or fixed for a defect."""

    kind: str
    subject: str
    text: str
    at: datetime
    version: str
    url: str

    @property
    def label(self) -> str:
        return LABELS[self.kind]

    @property
    def is_good(self) -> bool:
        return self.kind in ("fixed", "better")

    @property
    def is_of_experiment(self) -> bool:
        return self.kind in ("worse", "better")


class DefectEvent(NamedTuple):
    finding: int
    kind: str
    at: datetime
    experiment: int | None
    harm: int
    habit: str
    settings: str = ""  # as `Change.settings`, of a fix


def defect_events(start: datetime, end: datetime, *, is_past: bool) -> list[DefectEvent]:
    """Returns the period's last event of each open or fixed defect, worst first. With `is_past`, open means at `end`."""
    columns = (
        "finding",
        "kind",
        "at",
        "finding__experiment",
        "finding__harm",
        finding_list.habit_expression("finding__"),
    )
    is_open = Q(finding__in=defects_open_at(end)) if is_past else Q(finding__state=Finding.State.OPEN)
    is_fixed = Q(kind="fixed") & ~Q(finding__state=Finding.State.ACCEPTED)
    events = finding_list.defect_events(start, end).filter(is_open | is_fixed).reverse()
    latest = {row[0]: DefectEvent(*row) for row in events.values_list(*columns)}
    return sorted(latest.values(), key=lambda event: (event.harm, event.at), reverse=True)


def merge_changes(changes: Sequence[Change], events: Sequence[DefectEvent]) -> list[Change | DefectEvent]:
    """Returns the changes of experiments and defects as one list, the worst first.

    A worse experiment replaces the defects that it opened, and a fix replaces its better experiment.
    """
    worse = {change.experiment: change for change in changes if change.worse}
    settings: dict[int | None, str] = {one.experiment: one.settings for one in changes if not one.worse}
    fixed = [
        event._replace(settings=settings.get(event.experiment, ""))
        for event in events
        if event.kind == "fixed"
    ]
    explained = {event.experiment for event in fixed}
    opened = [
        event
        for event in events
        if event.kind != "fixed"
        and not (event.experiment in worse and event.at >= worse[event.experiment].at)
    ]
    better = [change for change in changes if not change.worse and change.experiment not in explained]
    return [*worse.values(), *opened, *fixed, *better]


def rows_of(
    items: Sequence[Change | DefectEvent], services: Mapping[int, Service], *, is_public: bool
) -> list[ChangeRow]:
    findings = Finding.objects.in_bulk([item.finding for item in items if isinstance(item, DefectEvent)])
    rows = []
    for item in items:
        if isinstance(item, Change):
            kind, url = "worse" if item.worse else "better", reverse("runs:report", args=[item.run])
            service = services[item.target].name if item.target in services else ""
            subject = item.name if service in item.name else f"{item.name} ({service})"
            rows.append(ChangeRow(kind, subject, item.text, item.at, item.version, url))
        elif finding := findings.get(item.finding):
            defect = defects.describe_defect(finding, is_public=is_public)
            service, text = finding.shown.service, defect.text
            subject = defect.title if service in text else f"{defect.title} in {service}"
            if item.kind == "fixed":
                subject, text = f"{defect.title} {defect.where}", "a later run verified the fix"
                text += f", after {item.settings}" if item.settings else ""
            rows.append(ChangeRow(item.kind, subject, text, item.at, "", defect.url))
    return rows


def describe_comparison(found: Changes) -> str:
    """Says how many experiments were compared, so that an empty list is not taken for good news."""
    sentences = []
    if found.compared:
        may_be_worse = found.undecided or any(change.worse for change in found.changes)
        result = "" if may_be_worse else ", and found none worse"
        sentences.append(f"Compared {count(found.compared, 'experiment')} with earlier runs{result}.")
    sentences += [f"{sentence}." for sentence in found.undecided[:MAX_UNDECIDED]]
    if more := len(found.undecided[MAX_UNDECIDED:]):
        sentences.append(f"{count(more, 'more experiment')} may be worse.")
    if found.without_history:
        verb = "has" if found.without_history == 1 else "have"
        sentences.append(f"{count(found.without_history, 'experiment')} {verb} no earlier run.")
    if found.pending:
        sentences.append(f"Still comparing {count(found.pending, 'experiment')}.")
    return " ".join(sentences) or "No experiment has a result in this period, so none was compared."
