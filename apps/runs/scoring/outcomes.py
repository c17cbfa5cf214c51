"""Whose resilience score a run counts for: the services whose users it measured, each by its own expectations."""

from collections.abc import Callable, Collection, Iterable, Sequence

from django.db.models import Func, OuterRef, Subquery
from django.db.models.functions import Coalesce, Greatest

from apps.accounts.visibility import everything
from apps.runs.models import Figures, Outcome, Run
from apps.targets.models import Target
from apps.targets.names import keys_in
from apps.targets.services import dependent_keys, needed_by
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.judge.journey_outcomes.journey_effects import is_of_effect
from engine.judge.result import Result
from engine.records.verdict import Judgement, Verdict, worst

MAX_RUNS = 60  # of a service that count, the newest
OF_THE_RUN = ("in effect", "measured")  # judgements without which no service has passed
ON_VERDICT: list[Callable[[int], None]] = []  # other apps add what follows from the result of a run
BEFORE_RUN: list[Callable[[Run, Experiment], Experiment]] = []  # and how they adjust its experiment


def announce_verdict(run_id: int) -> None:
    """Calls the hooks of ON_VERDICT. Call it in the transaction that stores or replaces the result."""
    for follow in ON_VERDICT:
        follow(run_id)


def last_tested(**conditions: object) -> Func:
    """Returns an SQL expression for when a service's newest matching run with a verdict began."""
    judged = {"target": OuterRef("pk"), "verdict__in": ("held", "violated"), **conditions}
    own, shared = (
        Subquery(model.objects.filter(**judged).order_by("-run_id").values("at")[:1])
        for model in (Figures, Outcome)
    )
    return Greatest(Coalesce(own, shared), Coalesce(shared, own))  # SQLite has no greatest of a time and null


def evidence(result: Result, service: str | None = None) -> Json:
    """Returns the run's faults, and whether the service recovered and kept its data.

    `service` is "" for the target, and None for all services.
    """
    own = _judgements(result, service)
    recovers = [judgement for judgement in own if judgement.name.rpartition(": ")[2] == "recovers"]
    data = [j.verdict for j in own if j in result.checks or j.name == "lost writes" or is_of_effect(j)]
    return {
        "faults": list(dict.fromkeys(fault.name for fault in result.faults)),
        "recovers": _verdict_to_bool(worst(judgement.verdict for judgement in recovers)),
        "data": False if Verdict.VIOLATED in data else True if Verdict.HELD in data else None,
        "promised": recovers[0].expected if recovers else "",
    }


def _verdict_to_bool(verdict: Verdict) -> bool | None:
    return {Verdict.HELD: True, Verdict.VIOLATED: False}.get(verdict)


def _judgements(result: Result, service: str | None) -> list[Judgement]:
    """Returns the run's counted judgements about one service ("" for the target), or about all for None."""
    owners = {figures.service: figures.service for figures in result.services}
    owners |= {journey.name: journey.service for journey in result.journeys}
    subjects = sorted(owners, key=len, reverse=True)

    def owner(judgement: Judgement) -> str:
        return next((owners[name] for name in subjects if judgement.name.startswith(f"{name}: ")), "")

    counted = (*result.expectations, *(check for check in result.checks if check.counted))
    return [judgement for judgement in counted if service in (None, owner(judgement))]


def _measured_services(result: Result) -> set[str]:
    return {figures.service for figures in result.services} | {journey.service for journey in result.journeys}


def is_shared(result: Result) -> bool:
    """Whether the run measured other services than its target."""
    return any(_measured_services(result))


def scored_services(result: Result, dependents: Collection[str]) -> list[str]:
    """Returns the services whose scores the run counts for, with "" for the target.

    These are the ones with journeys, and the watched `dependents`. A target that only got the fault is left out.
    """
    users = [journey.service for journey in result.journeys]
    watched = [figures.service for figures in result.services if figures.service in dependents]
    own = not users or result.operations is not None or bool(result.calls)
    return list(dict.fromkeys([*([""] if own else []), *users, *watched]))


def verdict_of_service(result: Result, service: str) -> Verdict:
    """Returns one service's verdict. It passes only if the run was complete and its faults had an effect."""
    own = worst(judgement.verdict for judgement in _judgements(result, service))
    complete = result.ending == "finished" and all(
        judgement.verdict is Verdict.HELD for judgement in result.expectations if judgement.name in OF_THE_RUN
    )
    if result.verdict is Verdict.UNKNOWN or (own is Verdict.HELD and not complete):
        return Verdict.UNKNOWN
    return own


@everything()  # type: ignore[untyped-decorator]  # its module is exempt from types
def store(run: Run, result: Result) -> None:
    """Writes or replaces each scored service's outcome, for a run that measured several services."""
    keys = {s["name"]: s["key"] for s in run.involved or ()}
    measured = _measured_services(result)
    keys |= keys_in(run.target.environment.name, measured - set(keys))
    existing = set(Target.objects.filter(pk__in=keys.values()).values_list("pk", flat=True))
    keys = {name: key for name, key in keys.items() if key in existing} | {"": run.target_id}
    callers = dependent_keys(run.target_id, needed_by())
    recovery = {figures.service: figures.time_to_recover_from_injected for figures in result.services}
    Outcome.objects.filter(run=run).delete()
    add(
        [
            Outcome(
                run=run,
                target_id=keys[service],
                at=run.started_at or run.created_at,
                verdict=verdict_of_service(result, service).value,
                recover=recovery.get(service),
                evidence=evidence(result, service),
            )
            for service in scored_services(result, [name for name, key in keys.items() if key in callers])
            if service in keys and verdict_of_service(result, service) is not Verdict.UNKNOWN
        ]
    )


def add(outcomes: Sequence[Outcome]) -> None:
    Outcome.objects.bulk_create(outcomes)
    _delete_old_outcomes({outcome.target_id for outcome in outcomes})


def _delete_old_outcomes(targets: Iterable[int]) -> None:
    for target in targets:
        old = (
            Outcome.objects.filter(target=target).order_by("-run_id").values_list("pk", flat=True)[MAX_RUNS:]
        )
        Outcome.objects.filter(pk__in=list(old)).delete()
