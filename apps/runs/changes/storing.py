"""Compares each run once, and keeps the outcome in `Figures.comparison`. Pages then read one row of an experiment."""

import math
import time
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from datetime import datetime
from statistics import median
from typing import NamedTuple, NotRequired, TypedDict

from django.db import transaction
from django.db.models import Q

from apps.accounts.visibility import everything
from apps.experiments.failover_waits import without_waits
from apps.experiments.models import ExperimentVersion
from apps.runs.changes import settings
from apps.runs.changes.metrics import COLUMNS, FIGURES, Measured, change_detail, samples
from apps.runs.models import Figures
from engine.formats.json_object import Json
from engine.judge.change_points import WINDOW, Sample, Shift, advance, suspect

BATCH = 500  # runs of one experiment that are compared at once
CONCLUSIVE = Q(verdict__in=("held", "violated"))
COUNTED = CONCLUSIVE & Q(run__archived=False) & ~Q(run__trigger__startswith="search ")
COSMETIC = ("name", "expect", "abort_when")  # keys of an experiment whose edit leaves its figures comparable


class LastingChange(TypedDict):
    """The latest shift of one figure."""

    shift: tuple[int, float, float, bool]
    found_in: int  # the run
    at: str
    version: str  # of the service, if it changed too
    settings: NotRequired[str]  # a clause about those that changed with it
    detail: NotRequired[str]  # follows the sentence


class Comparison(TypedDict, total=False):
    """Empty for a run that does not count."""

    earlier: int
    figures: dict[str, LastingChange]
    suspected: tuple[str, float, float]  # a figure that rose, before and after, where more runs must tell


class Row(NamedTuple):
    run: int
    at: datetime
    version: int
    target_version: str
    comparison: Comparison | None
    measured: Measured


def reset_comparisons(runs: Sequence[int]) -> None:
    """Clears the comparisons of these runs and of their experiments' later runs, so that they are made again."""
    experiments = Figures.objects.filter(run__in=runs).values("experiment")
    later = Figures.objects.filter(experiment__in=experiments, run__gte=min(runs, default=0))
    later.filter(comparison__isnull=False).update(comparison=None)


def compare_pending(seconds: float = math.inf) -> None:
    """Compares the runs that have no comparison yet, such as those of an earlier release, for up to `seconds`."""
    deadline = time.monotonic() + seconds
    pending = Figures.objects.filter(comparison__isnull=True).order_by("-run_id")
    while time.monotonic() < deadline and (pk := pending.values_list("experiment", flat=True).first()):
        compare(pk)


def compare(experiment: int) -> None:
    """Compares the oldest runs of the experiment that have no comparison."""
    with everything(), transaction.atomic():
        own = Figures.objects.filter(experiment=experiment).order_by("run_id")
        pending = list(own.filter(comparison__isnull=True).values_list("run_id", flat=True)[:BATCH])
        if not pending:
            return
        counted = own.filter(COUNTED).values_list("run_id", *Row._fields[1:-1], *COLUMNS)
        earlier = list(counted.filter(run__lt=pending[0]).reverse()[:WINDOW])[::-1]
        later = counted.filter(run__gte=pending[0], run__lte=pending[-1])
        rows = [Row._make((*row[:5], Measured(*row[5:]))) for row in (*earlier, *later)]
        versions = ExperimentVersion.objects.filter(
            experiment=experiment, number__in={row.version for row in rows}
        )
        found = dict(_comparisons(rows, {v.number: v.document_without_names for v in versions.defer("text")}))
        changed = [Figures(run_id=pk, comparison=found.get(pk, {})) for pk in pending]
        Figures.objects.bulk_update(changed, ["comparison"])


def _comparisons(rows: Sequence[Row], documents: dict[int, Json]) -> Iterator[tuple[int, Comparison]]:
    """Yields each new run's comparison with the runs before it. `documents` has the experiment's versions."""
    by_run = {row.run: row for row in rows}
    series: dict[str, deque[Sample]] = defaultdict(lambda: deque(maxlen=WINDOW + 1))
    lasting: dict[str, LastingChange] = {}
    kept_down: deque[float] = deque(maxlen=WINDOW)
    previous: Json = {}
    for row in rows:
        document = documents.get(row.version, {})
        if "recovery" in (names := incomparable_figures(previous, document)):
            kept_down.clear()
        for name in names:
            series.pop(name, None)
            lasting.pop(name, None)
        previous, values = document, samples(row.run, row.measured, median(kept_down) if kept_down else None)
        if row.measured.kept_down is not None:
            kept_down.append(row.measured.kept_down)
        for name, sample in values.items():
            series[name].append(sample)
        if row.comparison:
            lasting = dict(row.comparison["figures"])
            continue
        for name in values:
            old = Shift(*lasting[name]["shift"]) if name in lasting else None
            if (new := advance(old, list(series[name]), FIGURES[name].floor)) is None:
                lasting.pop(name, None)
            elif new != old:
                lasting[name] = _describe_shift(name, new, series[name], by_run)
        comparison = Comparison(earlier=max(map(len, series.values())) - 1, figures=dict(lasting))
        worse = {name for name, found in lasting.items() if Shift(*found["shift"]).worse}
        judged = series if row.measured.doubt else values  # a run in doubt clears no suspicion
        for name in (name for name in FIGURES if name in judged and name not in worse):
            if rise := suspect(list(series[name]), FIGURES[name].floor):
                comparison["suspected"] = name, rise.before, rise.after
                break
        yield row.run, comparison


def shift_in_recovery_times(times: Sequence[float]) -> Shift | None:
    """Returns the change that the last of these recovery times makes certain, or None.

    Their margins of error are unknown, so they are judged as cautiously as failovers.
    """
    series = [Sample(i, value, is_failover=True) for i, value in enumerate(times[-WINDOW - 1 :])]
    before = shift = None
    for end in range(1, len(series) + 1):
        before, shift = shift, advance(shift, series[:end], FIGURES["recovery"].floor)
    return None if shift == before else shift


def _describe_shift(
    figure: str, shift: Shift, series: Sequence[Sample], rows: dict[int, Row]
) -> LastingChange:
    """Returns a figure's confirmed shift, with the version and the settings that changed at the same time."""
    earlier = [sample for sample in series if sample.run < shift.run]
    later = [sample for sample in series if sample.run >= shift.run]
    previous, first = rows[earlier[-1].run], rows[shift.run]
    old = min(reversed(earlier), key=lambda sample: abs(sample.value - shift.before))
    new = min(later, key=lambda sample: abs(sample.value - shift.after))
    is_new_version = previous.target_version not in ("", first.target_version)
    return LastingChange(
        shift=shift,
        found_in=later[-1].run,
        at=first.at.isoformat(),
        version=first.target_version if is_new_version else "",
        settings=settings.describe_target_changes(previous.measured.settings, first.measured.settings),
        detail=change_detail(figure, rows[old.run].measured, rows[new.run].measured),
    )


def incomparable_figures(before: Json, after: Json) -> Sequence[str]:
    """Returns the figures that an edit of the experiment makes incomparable."""
    before, after = without_waits(before), without_waits(after)
    edited = {key for key in {*before, *after} if before.get(key) != after.get(key)}
    if edited.difference(COSMETIC):
        return tuple(FIGURES)
    return ("verdict",) if edited - {"name"} else ()
