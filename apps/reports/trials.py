"""The judged runs of services as trials for their score, and the areas in which they can be hurt."""

from collections.abc import Callable, Iterable
from datetime import datetime
from functools import lru_cache, reduce
from operator import or_
from typing import Any

from django.db.models import Max, OuterRef, Q, QuerySet, Subquery, prefetch_related_objects
from django.utils import timezone

from apps.reports.resilience import Score, Trial, score
from apps.runs.models import Figures, Outcome
from apps.runs.scoring import metrics
from apps.runs.scoring.outcomes import MAX_RUNS as MAX_RUNS
from engine import drivers
from engine.faults import REGISTRY as FAULTS
from engine.target.capabilities import ways_of

AREAS = {  # by the capability that a fault needs
    "processes": ("Kill", "Pause", "Restart", "Scale", "Evict", "Delete"),
    "network": ("Network", "Packets", "Filter", "Shaping", "Isolate"),
    "resources": ("Host", "Limit"),
    "clock and names": ("Wrap", "Family"),
    "roles and members": ("Lead", "Members", "Follow", "Cordon"),
}
JUDGED = Figures.objects.filter(verdict__in=("held", "violated"), shared=False)
COLUMNS = ("target", "run", "at", "verdict", "recover", "evidence")
Trials = dict[int, list[Trial]]  # by the key of the service
CORRECTIONS: list[Callable[[Trials], Trials]] = []  # findings and lists of tests add theirs


def scores(targets: Iterable[Any]) -> dict[int, Score]:
    """Returns the score of each target, by its key."""
    targets = list(targets)
    trials = _latest([target.pk for target in targets])
    for correct in CORRECTIONS:
        trials = correct(trials)
    tested = [target for target in targets if target.pk in trials]
    prefetch_related_objects(tested, "nodes")
    untested = dict.fromkeys((target.pk for target in targets), score([], area, ()))
    return untested | {t.pk: score(trials[t.pk], area, possible(t)) for t in tested}


def _latest(targets: list[int]) -> Trials:
    """Reads only the newest run of each version of an experiment, since its earlier runs had the same faults."""
    own = JUDGED.filter(target__in=targets).values("experiment", "version")
    shared = Outcome.objects.filter(target__in=targets).values("target", "run__version", "assessed")
    return _trials(
        JUDGED.filter(run__in=own.annotate(last=Max("run")).values("last")),
        Outcome.objects.filter(target__in=targets, run__in=shared.annotate(last=Max("run")).values("last")),
        timezone.now(),
    )


def oldest() -> Subquery:
    """For a query of targets: the oldest run that counts. The index finds it, however many runs there are."""
    newest = JUDGED.filter(target=OuterRef("pk")).order_by("-run_id").values("run")
    return Subquery(newest[MAX_RUNS - 1 : MAX_RUNS])


def trials_of(first: dict[int, int | None], now: datetime | None = None) -> dict[int, list[Trial]]:
    """The runs that count for each target, newest first, from run `first` on; from the very first where that is None."""
    if not first:
        return {}
    now = now or timezone.now()
    either = reduce(or_, (Q(target=pk, run__gte=run or 0) for pk, run in first.items()))
    return _trials(JUDGED.filter(either), Outcome.objects.filter(target__in=first), now)


def _trials(judged: QuerySet[Figures], shared: QuerySet[Outcome], now: datetime) -> Trials:
    rows: Any = judged.values_list(*COLUMNS).union(shared.values_list(*COLUMNS), all=True)
    if any(evidence is None for *_, evidence in rows):
        metrics.complete([row for row in judged if row.evidence is None])
        rows = [row for row in rows.all() if row[-1] is not None]
    trials: dict[int, list[Trial]] = {}
    for target, run, at, verdict, recover, evidence in sorted(rows, key=lambda row: -row[1]):
        evidence["faults"] = tuple(evidence["faults"])
        age = max((now - at).total_seconds() / 86400, 0.0)
        trial = Trial(run=run, held=verdict == "held", age=age, recovered_in=recover, **evidence)
        trials.setdefault(target, []).append(trial)
    return trials


@lru_cache
def area(fault: str) -> str:
    """Where a fault belongs; `others` where its capability stands alone, or is not known any more."""
    needs: Any = FAULTS.get(fault).needs if fault in FAULTS else ()
    name = next((capability.__name__ for capability in ways_of(needs)[0]), "")
    return next((area for area, names in AREAS.items() if name in names), "others")


def possible(target: Any) -> frozenset[str]:
    """The areas in which at least one of its nodes can be hurt; asked again when the service has changed."""
    return _possible(target, target.updated_at, int(timezone.now().timestamp() // 600))


@lru_cache(maxsize=500)
def _possible(target: Any, updated_at: datetime, now: int) -> frozenset[str]:
    nodes = [node.to_engine() for node in target.nodes.all()]
    by_need = {fault.needs: name for name, fault in FAULTS}  # many faults need the same
    areas = {"others"}
    for needs, name in by_need.items():
        if area(name) not in areas and any(not drivers.why_not_supported(n, needs) for n in nodes):
            areas.add(area(name))
    return frozenset(areas - {"others"})
