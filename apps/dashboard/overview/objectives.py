"""The objectives of each application, beside the worst value that a run has measured."""

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple

from django.db.models import Exists, F, OuterRef
from django.urls import reverse

from apps.dashboard.overview.services import Service
from apps.runs.models import Figures, Outcome
from apps.runs.results import backfill_certainty
from apps.runs.scoring.certainty import Certainty
from apps.targets.applications import Application, applications, objectives
from engine.formats.json_object import Json
from engine.formats.text import count, limit, seconds

NOT_TESTED = "Not tested"
COLUMNS = ("pk", "at", "target", "experiment", "broken", "recover", "lost_writes", "certainty")


class _Reading(NamedTuple):
    """What one run says about one objective."""

    run: Json
    value: float
    is_lower_bound: bool = False
    saw_harm: bool = False


@dataclass(frozen=True)
class ObjectiveRow:
    """`is_met` is null where the runs can't tell. `at` and `url` are empty while no run has measured it."""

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
            runs = _runs(one, services[one.entry].name, shared)
            rows += _rows(one, objectives.strictest(given, one.labels), runs)
    return rows


def _runs(application: Application, entry: str, shared: Collection[int]) -> list[Json]:
    """Oldest first. A run on a service of several applications counts for those whose users it measured."""
    figures = Figures.objects.filter(target__in=application.labels, run__archived=False)
    runs = figures.order_by("at", "run_id").values(
        *COLUMNS,
        impact=F("run__impact"),
        alert_within=F("run__version__document__expect__alert_within"),
        is_scored=Exists(Outcome.objects.filter(run=OuterRef("pk"), target=application.entry)),
    )
    computed = backfill_certainty([run["pk"] for run in runs if run["certainty"] is None])
    pending = Certainty(
        services=[entry], may_miss_downtime=True, may_miss_writes=True, least_downtime=0.0, least_writes=0
    )
    whole = ({**run, **(run["certainty"] or computed.get(run["pk"], pending))} for run in runs)
    return [
        run for run in whole if run["target"] not in shared or run["is_scored"] or entry in run["services"]
    ]


def _rows(
    application: Application, limits: objectives.Objectives, runs: list[Json]
) -> Iterator[ObjectiveRow]:
    if limits.rto is not None:
        worst = _worst(map(_downtime, runs), limits.rto, _downtime_text)
        yield ObjectiveRow(application.label, "Downtime", limit(limits.rto, "duration"), *worst)
    if limits.max_lost_writes is not None:
        worst = _worst(
            map(_lost_writes, runs), limits.max_lost_writes, lambda one: count(int(one.value), "write")
        )
        yield ObjectiveRow(application.label, "Lost writes", f"{limits.max_lost_writes:,}", *worst)


def _downtime(run: Json) -> _Reading | None:
    if run["alert_within"] is not None:  # a test of alerts keeps the service down on purpose
        return None
    had_outage = run["broken"] and (run["impact"] in ("errors", "down") or run.get("is_late"))
    if run["may_miss_downtime"]:
        least = run["least_downtime"] if had_outage else 0.0
        return _Reading(run, least, is_lower_bound=True, saw_harm=run["broken"])
    if had_outage:
        return _Reading(run, math.inf if run["recover"] is None else run["recover"])
    return _Reading(run, 0.0) if run["impact"] else None


def _downtime_text(reading: _Reading) -> str:
    if reading.is_lower_bound:  # rounded down, so that it stays true
        return limit(math.floor(reading.value * 10) / 10 or reading.value, "duration")
    calm = "No errors" if reading.run["lost_writes"] else "No outage"
    return {0.0: calm, math.inf: "Not recovered"}.get(reading.value) or seconds(reading.value)


def _lost_writes(run: Json) -> _Reading | None:
    if run["may_miss_writes"]:
        return _Reading(run, run["least_writes"], is_lower_bound=True, saw_harm=bool(run["lost_writes"]))
    return None if run["lost_writes"] is None else _Reading(run, run["lost_writes"])


def _worst(
    readings: Iterable[_Reading | None], allowed: float, text: Callable[[_Reading], str]
) -> tuple[Any, ...]:
    """The last four fields of a row. While a lower bound counts, the objective is exceeded or open, and never met."""
    if not (counted := _without_repeated([one for one in readings if one])):
        return ()
    exceeding = [one for one in counted if one.value > allowed]
    bounds = [one for one in counted if one.is_lower_bound]
    worst = max(exceeding or bounds or counted, key=lambda one: one.value)
    shown = text(worst)
    if worst.is_lower_bound:
        shown = f"At least {shown}" if worst.value else "Can't tell"
    is_met = None if bounds and not exceeding else not exceeding
    return shown, is_met, worst.run["at"], reverse("runs:detail", args=[worst.run["pk"]])


def _without_repeated(readings: list[_Reading]) -> list[_Reading]:
    """Newest first. A complete run replaces the earlier incomplete runs of its experiment that saw no harm."""
    repeated, counted = set(), []
    for one in reversed(readings):
        if not one.is_lower_bound:
            repeated.add(one.run["experiment"])
        elif one.run["experiment"] in repeated and not one.saw_harm:
            continue
        counted.append(one)
    return counted
