"""The objectives of each application, beside the worst value that a run has measured."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from django.db.models import F, Q, QuerySet
from django.urls import reverse

from apps.dashboard._overview.key_figures import CONCLUSIVE
from apps.dashboard._overview.services import Service
from apps.runs.models import Figures
from apps.targets._applications import Application, applications, objectives
from engine.text import count, limit, seconds

NOT_TESTED = "Not tested"
OUTAGE = Q(run__impact__in=("errors", "down"), broken=True)


@dataclass(frozen=True)
class ObjectiveRow:
    """`is_met`, `at` and `url` are empty while no run has measured it."""

    application: str
    objective: str
    limit: str
    worst: str = NOT_TESTED
    is_met: bool | None = None
    at: datetime | None = None
    url: str = ""


def objective_rows(services: Mapping[int, Service]) -> list[ObjectiveRow]:
    if not (given := objectives.stored()):
        return []
    found = applications(
        {key: s.name for key, s in services.items()}, {key: s.kind for key, s in services.items()}
    )
    rows: list[ObjectiveRow] = []
    for one in sorted(found, key=lambda application: application.label):
        if not given.keys().isdisjoint(one.labels):
            shared = {key for other in found if other is not one for key in other.labels}
            rows += _rows(one, objectives.strictest(given, one.labels), _runs(one, shared))
    return rows


def _runs(application: Application, shared: Collection[int]) -> QuerySet[Any]:
    """A run on a service of several applications counts for those whose users it measured."""
    own = [key for key in application.labels if key not in shared]
    of_application = Q(target__in=own) | Q(
        target__in=application.labels, run__outcomes__target=application.entry
    )
    runs: QuerySet[Any] = Figures.objects.filter(of_application, CONCLUSIVE, run__archived=False)
    return runs.only("at", "recover", "lost_writes")


def _rows(
    application: Application, limits: objectives.Objectives, runs: QuerySet[Any]
) -> Iterator[ObjectiveRow]:
    if limits.downtime is not None:
        measured = _worst_downtime(runs, limits.downtime)
        yield ObjectiveRow(application.label, "Downtime", limit(limits.downtime, "duration"), *measured)
    if limits.lost_writes is not None:
        measured = ()
        if worst := runs.filter(lost_writes__isnull=False).order_by("-lost_writes", "-at").first():
            lost = count(worst.lost_writes, "write")
            measured = (lost, worst.lost_writes <= limits.lost_writes, *_source(worst))
        yield ObjectiveRow(application.label, "Lost writes", f"{limits.lost_writes:,}", *measured)


def _worst_downtime(runs: QuerySet[Any], allowed: float) -> tuple[Any, ...]:
    """A test of alerts keeps the service down on purpose, so it does not count."""
    runs = runs.filter(run__impact__gt="").exclude(run__version__document__expect__alert_within__isnull=False)
    if not (worst := runs.filter(OUTAGE).order_by(F("recover").desc(nulls_first=True), "-at").first()):
        latest = runs.order_by("-at").first()
        return ("No outage", True, *_source(latest)) if latest else ()
    if worst.recover is None:
        return "Not recovered", False, *_source(worst)
    return seconds(worst.recover), worst.recover <= allowed, *_source(worst)


def _source(figures: Figures) -> tuple[datetime, str]:
    return figures.at, reverse("runs:detail", args=[figures.pk])
