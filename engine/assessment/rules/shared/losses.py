"""Who lost an effect: a store that forgot it, a consumer that stopped, or a service that dropped it."""

from collections.abc import Iterator
from dataclasses import replace
from enum import Enum, auto
from typing import NamedTuple

from engine import kinds
from engine.assessment import paths, questions, quotes
from engine.assessment.advice import Store, diagnosis, has_failed_over
from engine.assessment.diagnosis.stopped_effects import fault_that_stopped, final_exits
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.questions import Trait
from engine.assessment.rules import Found, History, Outcome
from engine.assessment.rules.shared import effect_rules
from engine.assessment.rules.shared.effect_rules import Wrong
from engine.assessment.signs import objective_figures
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.outage_signs import is_back
from engine.formats import text
from engine.judge.result import Fault
from engine.judge.result_parts.journey_result import LOST, UNAFFECTED
from engine.target import WORKER

WITHIN_OBJECTIVES = 15  # harm
GAP = 1.5  # times the pause between two passes, within which they count as neighbors
KILL_TIME = 1.0  # seconds after the injection in which a node may still acknowledge a write


class Cause(Enum):
    FORGOTTEN = auto()
    STOPPED = auto()
    DROPPED = auto()
    WAITING = auto()  # the jobs may still be in their queue
    CRASHED = auto()  # the same, because their worker has exited
    UNDECIDED = auto()  # a killed queue forgot them, or its worker had taken them
    UNSEEN = auto()  # nothing shows that they ever reached the store, nor who dropped them


class Loss(NamedTuple):
    cause: Cause
    service: str
    wrong: list[Wrong]

    @property
    def text(self) -> str:
        """Returns words such as `3 of 60 orders were never mailed`."""
        worst = self.wrong[0]
        is_open = self.cause is not Cause.FORGOTTEN and worst.effect.stalled
        return (worst.words.stalled if is_open else worst.words.lost)(worst.number, worst.total)


def losses_by_cause(observation: Observation, history: History) -> dict[Cause, Loss]:
    """Groups the fault's losses by cause, since one fault can both stop a worker and make a store forget."""
    losses: dict[Cause, Loss] = {}
    for wrong in effect_rules.caused_by_fault(observation, LOST, history):
        cause, service = _blame(observation, wrong)
        losses.setdefault(cause, Loss(cause, service, [])).wrong.append(wrong)
    return losses


def clear_unblamed(observation: Observation, losses: dict[Cause, Loss]) -> Iterator[Outcome]:
    """Yields Clear for the effects whose losses, if any, another rule reports. Waiting jobs clear nothing."""
    is_explained = bool(losses) and losses.keys() <= {Cause.FORGOTTEN, Cause.DROPPED}
    return effect_rules.clear_counted_effects(observation, LOST, blamed_elsewhere=is_explained)


def compare_with_objectives(observation: Observation, found: Found) -> Found:
    """Turns the finding of a loss into a risk if the objectives allow that loss and no work is still queued."""
    loss, limits = objective_figures.loss_under([observation]), observation.plan.objectives
    has_queued = any(effect.stalled for journey in observation.journeys for effect in journey.whole.effects)
    if has_queued or not (loss.writes and limits.allows_loss(loss.writes, loss.seconds)):
        return found
    if limits.rpo is None:
        clause = f", which the objective of {limits.max_lost_writes:,} allows"
    else:
        lost_for, rpo = text.seconds(loss.seconds), text.limit(limits.rpo, "duration")
        clause = f". That is {lost_for} of data, which the RPO of {rpo} allows"
    return replace(found, text=found.text + clause, is_risk=True, harm=WITHIN_OBJECTIVES)


def may_forget(observation: Observation) -> bool:
    """Returns whether a store may have lost writes: a node ended, or another one replaced a frozen leader."""
    is_replaced = observation.has(Trait.HITS_LEADER) and has_failed_over(observation.result)
    return is_replaced or observation.has(Trait.ENDS_NODE)


def _blame(observation: Observation, wrong: Wrong) -> tuple[Cause, str]:
    """Returns the cause of one effect's loss, and the service that is to blame."""
    failed = paths.service(observation.plan, observation.dependency)
    if observation.has(Trait.FILLS_DISK) and not fault_that_stopped(wrong.effect, observation.result):
        return Cause.FORGOTTEN, failed.name
    is_store = not failed.depends_on and not failed.optional and failed.kind != WORKER
    is_store |= observation.has(Trait.HITS_LEADER)  # it may depend on a coordinator, such as etcd
    caller = observation.caller(wrong.journey) if is_store else observation.step.service
    workers = [name for name in observation.step.callers if paths.in_background(observation.plan, name)]
    is_worker = observation.on_nodes and paths.in_background(observation.plan, failed.name) and not is_store
    stop = fault_that_stopped(wrong.effect, observation.result)
    if stop and observation.step.question(stop.id) == observation.question:
        if observation.has(Trait.INTERRUPTS_JOBS):
            return Cause.WAITING, observation.step.service
        if exited := [row["service"] for row in final_exits(observation.result) if row["service"] in workers]:
            return Cause.CRASHED, exited[0]
        # chaosboard starts a node that it has killed, so the application is not to blame if that node stays idle.
        if is_worker or not is_back(observation) or (workers and observation.healed_idle):
            return Cause.WAITING, (*workers, failed.name)[0]
        if diagnosis.clears_consumers(observation.result, observation.fault):
            return Cause.WAITING, (*workers, caller)[0]
        if not observation.healed_idle:
            return Cause.STOPPED, (*workers, caller)[0]
    if wrong.effect.certainly_lost is None and wrong.effect.stalled > wrong.effect.missing_since:
        return Cause.WAITING, (*workers, caller)[0]  # later jobs have overtaken them, but a queue has them
    if not (is_store and observation.on_nodes):
        return Cause.DROPPED, caller
    return _blame_at_store(observation, wrong, workers)


def _blame_at_store(observation: Observation, wrong: Wrong, workers: list[str]) -> tuple[Cause, str]:
    """Returns the cause of a loss and the service to blame. The store is blamed only for writes that it had."""
    store, has_ended = observation.dependency, may_forget(observation)
    if has_ended and wrong.effect.vanished and wrong.effect.store in ("", store):
        return Cause.FORGOTTEN, store
    if worker := next((name for name in workers if _has_failed_jobs(observation, wrong, name)), None):
        return Cause.DROPPED, worker
    is_called = observation.chain(wrong.journey) is not None
    writer = observation.caller(wrong.journey) if is_called else (*workers, wrong.journey.service)[0]
    if not has_ended:
        return Cause.UNSEEN if workers and wrong.effect.store == store else Cause.DROPPED, writer
    operations = observation.result.operations
    lost_by_workload = operations.lost if operations and operations.acknowledged else None
    if _fits_forgetting(observation, wrong, is_queue=bool(workers)):
        if lost_by_workload or (is_called and _was_acknowledged(observation, wrong, workers)):
            return Cause.FORGOTTEN, store
        return Cause.UNSEEN, writer
    if workers and _may_have_been_queued(observation, wrong) and lost_by_workload != 0:
        return Cause.FORGOTTEN if lost_by_workload else Cause.UNDECIDED, store
    while_down = sum(observation.fault.injected_at <= mark.at < observation.end for mark in wrong.marks)
    is_swallowed = while_down > 1 and 2 * while_down >= wrong.journey.under.passes
    if is_swallowed or not workers or _is_cluster(observation):
        return Cause.DROPPED, writer
    return (Cause.UNSEEN, writer) if wrong.effect.store == store else (Cause.DROPPED, workers[0])


def _has_failed_jobs(observation: Observation, wrong: Wrong, worker: str) -> bool:
    """Returns whether the worker's errors match the loss: one names a lost test ID, or its writes failed.

    Errors alone are not enough, because any worker logs some while its queue is down.
    """
    subject = quotes.Subject.of(observation.plan, worker, observation.dependency)
    errors = quotes.keep_quotable(logged_errors.new_logs(observation, worker), subject)
    if any(mark.mark in error.row["text"] for error in errors for mark in wrong.marks):
        return True
    is_only_writer = observation.chain(wrong.journey) is None
    is_destination = wrong.effect.store == observation.dependency
    may_have_forgotten = _is_volatile(observation) and not wrong.effect.usual_delay
    are_enough = sum(error.row["count"] for error in errors) >= wrong.number
    return are_enough and (is_only_writer or (is_destination and not may_have_forgotten))


def _was_acknowledged(observation: Observation, wrong: Wrong, workers: list[str]) -> bool:
    """Returns whether a successful request implies that a volatile store had acknowledged the write."""
    is_destination = wrong.effect.store == observation.dependency
    may_follow = is_destination and bool(workers or wrong.effect.usual_delay)
    return _is_volatile(observation) and not may_follow


def _is_volatile(observation: Observation) -> bool:
    """Returns whether the dependency can lose acknowledged writes when a node ends. Clusters and brokers can."""
    service = paths.service(observation.plan, observation.dependency)
    kind, store = kinds.facts_of(service.kind), Store(observation.result, service.kind, service.name)
    settings = (setting for each in kind.safeguards if "crash" in each.against for setting in each.settings)
    are_safe = [setting.accepts(row.value) for setting in settings for row in store.values(setting.name)]
    is_durable = all(are_safe) if are_safe else kind.durable
    return _is_cluster(observation) or kind.is_broker or not is_durable


def _is_cluster(observation: Observation) -> bool:
    return paths.service(observation.plan, observation.dependency).nodes > 1


def _may_have_been_queued(observation: Observation, wrong: Wrong) -> bool:
    """Returns whether the journey writes to a store in memory, and lost only its last jobs before the kill."""
    is_volatile = _is_volatile(observation) and not _is_cluster(observation)
    since = observation.fault.injected_at - _last_moment(observation, wrong, is_queue=True)
    # A kill takes a moment. If passes fail without the store, it has taken each one that succeeded.
    until = observation.end if observation.is_lasting(wrong.journey) else observation.fault.injected_at
    is_last = all(since <= mark.at < until for mark in wrong.marks)
    return is_volatile and is_last and observation.chain(wrong.journey) is not None


def _seconds_between_passes(observation: Observation, wrong: Wrong) -> float:
    return observation.last_pass / max(wrong.journey.whole.passes, 1)


def _last_moment(observation: Observation, wrong: Wrong, *, is_queue: bool) -> float:
    """Returns the seconds before a kill in which the latest writes began."""
    return (wrong.journey.whole.usual_p50 or 0.0) + (GAP + is_queue) * _seconds_between_passes(
        observation, wrong
    )


def _fits_forgetting(observation: Observation, wrong: Wrong, *, is_queue: bool) -> bool:
    """Returns whether the times of the losses fit a store that forgot them.

    A store forgets its latest writes first, and none that it takes after its restart. Other losses were on their way
    to it or from it. The last job of a queue may have been on its way to a worker.

    A journey that does not notice the outage writes later, as in batches. If its losses go on across the end of the
    node, they never reached the store. For other journeys, that only shows a kill that took a moment.
    """
    if _is_cluster(observation):
        delays = [mark.at - observation.fault.injected_at for mark in wrong.marks]
        return min(delays) <= 0 or max(delays) < KILL_TIME
    times = [
        mark.at for mark in wrong.effect.marks if mark.kind == LOST and observation.step.question(mark.fault)
    ]
    pause = _seconds_between_passes(observation, wrong)

    def lost_latest(fault: Fault) -> bool:
        since = fault.injected_at - _last_moment(observation, wrong, is_queue=is_queue)
        return sum(since <= at < fault.injected_at for at in times) > is_queue

    def lost_next(fault: Fault) -> bool:
        ends_node = Trait.ENDS_NODE in questions.get_question(observation.step.question(fault.id)).traits
        return ends_node and any(0 <= at - fault.injected_at < GAP * pause for at in times)

    last = observation.result.faults[-1]
    goes_on = any(at > (last.healed_at or observation.last_pass) for at in times)
    after_losses = list(filter(lost_latest, observation.result.faults))
    never_reached = wrong.journey.under.impact == UNAFFECTED and any(map(lost_next, after_losses))
    return bool(after_losses) and not (goes_on or never_reached)
