from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, About, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import effect_rules, losses
from engine.assessment.rules.shared.losses import Cause
from engine.assessment.signs.effect_signs import CHECK_THE_EFFECT
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.result_parts.journey_result import LOST
from engine.kinds import facts_of as kind_of

OF_KILLED_WORKER = (
    "Acknowledge each job only when it is done, so that it stays in its queue if the worker dies. "
    "If the queue still has these jobs, shorten its redelivery timeout."
)
_OF_FAILED_JOB = (
    "Make {worker} retry a job when its call to {dependency} fails, "
    "and remove the job from its queue only when it is done."
)
_OF_SUBSCRIBER = (
    " If it uses pub/sub, use a durable queue instead: a disconnected subscriber misses messages."
)


class LostEffect(Rule):
    """The user got a confirmation, but a caller or a worker has dropped the work, so its data is missing.

    Jobs that are still queued don't count as lost. Losses that also happen without a fault are not reported as this
    finding. A loss that the objectives allow is a risk rather than a defect.

    Work that is lost when the service itself ends, and work that it drops after a failed call, are separate findings.
    Their keys end in `:in-crash` and `:on-error`.

    Cause: A worker acknowledges a job before it has done it, or a caller ignores a failed write.

    Example: A worker takes a job from the queue and is killed before it sends the mail. The job is gone, and the mail
    never arrives.
    """

    title = "Lost job"
    harm = 80
    fix = (
        "Return an error if a write fails. "
        "If work continues after the response is sent, keep the job in an outbox until it is done."
    )
    identity = ("service",)
    category = DATA
    chart = kinds.MARKS
    provoked_by = (
        Trait.UNAVAILABLE
        | Trait.ENDS_NODE
        | Trait.LOSES_RESPONSES
        | Trait.DEPLOYS
        | Trait.INTERRUPTS_JOBS
        | Trait.LOSES_PLACE
    )
    needs = "a journey with a data check"
    about = About.LOSSES
    key_suffix = ":in-crash|:on-error"  # these need different fixes

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if place := observation.step.lost_place:
            yield from _check_lost_place(observation, history, place.kind)
            return
        by_cause = losses.losses_by_cause(observation, history)
        if wrong := effect_rules.without_fault(observation, LOST):
            yield NotMeasured(wrong[0].words.lost_without_fault(), CHECK_THE_EFFECT, is_inconclusive=True)
        if loss := by_cause.get(Cause.CRASHED):
            yield NotMeasured(f"Lost jobs: {loss.service} had exited, so the missing jobs may still wait")
        if loss := by_cause.get(Cause.WAITING):
            reason = f"Lost jobs: {loss.service} had not resumed its work, so the missing jobs may still wait"
            yield NotMeasured(
                reason,
                "Find out why the service was idle, or let the data check wait longer.",
                is_inconclusive=True,
            )
        if loss := by_cause.get(Cause.UNDECIDED):
            yield losses.compare_with_objectives(observation, _finding_for_queue_or_worker(observation, loss))
        if loss := by_cause.get(Cause.DROPPED):
            yield losses.compare_with_objectives(observation, _finding_for_dropped_work(observation, loss))
        elif loss := by_cause.get(Cause.UNSEEN):
            yield losses.compare_with_objectives(observation, _finding_for_loss_on_the_way(observation, loss))
        else:
            yield from losses.clear_unblamed(observation, by_cause)


def _check_lost_place(observation: Observation, history: History, kind: str) -> Iterator[Outcome]:
    """Judges losses when a zone or host was down. It can't tell which of the services there lost the data."""
    if wrong := effect_rules.without_fault(observation, LOST):
        yield NotMeasured(wrong[0].words.lost_without_fault(), CHECK_THE_EFFECT, is_inconclusive=True)
    if not (wrong := effect_rules.caused_by_fault(observation, LOST, history)):
        yield from effect_rules.clear_counted_effects(observation, LOST)
        return
    worst = wrong[0]
    words = worst.words.stalled if worst.effect.stalled else worst.words.lost
    sentence = f"{words(worst.number, worst.total)} {observation.circumstance}, although acknowledged"
    fix = (
        f"Confirm a write only when a node outside its {kind} has it. "
        "Make workers retry a failed job, and remove it from its queue only when it is done."
    )
    found = effect_rules.finding_from_marks(observation.dependency, sentence, wrong)
    yield losses.compare_with_objectives(observation, replace(found, fix=fix, directness=-1, is_between=True))


def _finding_for_dropped_work(observation: Observation, loss: losses.Loss) -> Found:
    is_killed = observation.dependency == loss.service
    is_worker = paths.in_background(observation.plan, loss.service)
    # A consumer that drops failed jobs loses them before this kill too, so other questions tell more.
    is_interrupted = observation.has(Trait.INTERRUPTS_JOBS)
    if is_interrupted or (is_killed and is_worker):
        fix = OF_KILLED_WORKER
    else:
        dependency = paths.service(observation.plan, observation.dependency)
        fix = (
            _OF_FAILED_JOB.format(worker=loss.service, dependency=dependency.name)
            if is_worker
            else LostEffect.fix
        )
        fix += _OF_SUBSCRIBER if kind_of(dependency.kind).has_pub_sub else ""
    sentence = f"{loss.text} {observation.circumstance}, although acknowledged"
    if is_killed and is_worker:
        sentence += f". When {loss.service} was back, it did not take up the missing work again"
    found = effect_rules.finding_from_marks(loss.service, sentence, loss.wrong)
    suffix = ":in-crash" if is_killed else ":on-error"
    if is_interrupted or observation.has(Trait.LOSES_RESPONSES):
        suffix = ""  # a kill during a failed call, or a job that is lost on its way, may show either weakness
    return replace(found, fix=fix, directness=is_killed - is_interrupted, suffix=suffix)


def _finding_for_loss_on_the_way(observation: Observation, loss: losses.Loss) -> Found:
    store = observation.dependency
    sentence = (
        f"{loss.text} {observation.circumstance}, although acknowledged. "
        f"The data was never seen in {store}, so it may have been lost on the way there"
    )
    writers = text.join(list(observation.step.callers) or [loss.service])
    fix = (
        f"Check that a failed write to {store} is retried or reported to the user. "
        f"Search the logs of {writers} for the lost test IDs."
    )
    return replace(
        effect_rules.finding_from_marks(loss.service, sentence, loss.wrong),
        fix=fix,
        directness=-1,
        is_between=True,
    )


def _finding_for_queue_or_worker(observation: Observation, loss: losses.Loss) -> Found:
    workers = text.join(
        [name for name in observation.step.callers if paths.in_background(observation.plan, name)]
    )
    sentence = (
        f"{loss.text} {observation.circumstance}, although acknowledged. "
        f"The run can't tell whether the loss was on the way to {loss.service}, in it, or in {workers}"
    )
    fix = (
        f"Make the sender wait until {loss.service} confirms that it has saved the job. "
        f"Make {workers} remove a job only when it is done."
    )
    return replace(effect_rules.finding_from_marks(loss.service, sentence, loss.wrong), fix=fix)
