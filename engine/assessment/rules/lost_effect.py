from collections.abc import Iterator
from dataclasses import replace

from engine import text
from engine.assessment import kinds, paths
from engine.assessment.effect_signs import CHECK_THE_EFFECT
from engine.assessment.observations import Observation
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, About, Found, History, NotMeasured, Outcome, Rule, _losses
from engine.assessment.rules._losses import Cause
from engine.assessment.rules._shared import effect_rules
from engine.judge.journey_result import LOST

OF_KILLED_WORKER = (
    "Acknowledge each job only when it is done. If the broker still has these jobs, shorten the time after which "
    "it delivers them again, or raise the effect's `within`."
)


class LostEffect(Rule):
    """The user got a confirmation, but a caller or a worker has dropped the work, so its effect is missing.

    Jobs that are still queued are no finding, and neither are losses that also happen without a fault.

    Cause: A worker acknowledges a job before it has done it, or a caller ignores a failed write.

    Example: A worker takes a job from the queue and is killed before it sends the mail. The job is gone, and the mail
    never arrives.
    """

    title = "Lost effect"
    harm = 80
    fix = (
        "Keep each job until it is done: use an outbox, or acknowledge it last. Return an error if a write fails. "
        "Pub/sub keeps nothing for a subscriber that is away."
    )
    identity = ("service",)
    category = DATA
    chart = kinds.MARKS
    provoked_by = (
        Trait.UNAVAILABLE | Trait.ENDS_NODE | Trait.LOSES_RESPONSES | Trait.DEPLOYS | Trait.INTERRUPTS_JOBS
    )
    needs = "a journey with an effect"
    about = About.LOSSES

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        losses = _losses.of(observation, history)
        if wrong := effect_rules.without_fault(observation, LOST):
            yield NotMeasured(wrong[0].words.lost_without_fault(), CHECK_THE_EFFECT, is_inconclusive=True)
        if loss := losses.get(Cause.CRASHED):
            yield NotMeasured(f"Lost effects: {loss.service} had exited, so the missing jobs may still wait")
        if loss := losses.get(Cause.WAITING):
            reason = (
                f"Lost effects: {loss.service} had not resumed its work, so the missing jobs may still wait"
            )
            yield NotMeasured(
                reason, "See why it was idle, or raise the effect's `within`.", is_inconclusive=True
            )
        if loss := losses.get(Cause.UNDECIDED):
            yield _of_queue_or_worker(observation, loss)
        if loss := losses.get(Cause.DROPPED):
            found = effect_rules.found(
                loss.service, f"{loss.text} {observation.circumstance}, although acknowledged", loss.wrong
            )
            is_killed = observation.dependency == loss.service
            is_worker = paths.in_background(observation.plan, loss.service)
            # A consumer that drops failed jobs loses them before this kill too, so other questions tell more.
            is_interrupted = observation.has(Trait.INTERRUPTS_JOBS)
            fix = OF_KILLED_WORKER if is_interrupted or (is_killed and is_worker) else ""
            yield replace(found, fix=fix, directness=is_killed - is_interrupted)
        else:
            yield from _losses.cleared(observation, losses)


def _of_queue_or_worker(observation: Observation, loss: _losses.Loss) -> Found:
    workers = text.join(
        [name for name in observation.step.callers if paths.in_background(observation.plan, name)]
    )
    sentence = (
        f"{loss.text} {observation.circumstance}, although acknowledged. "
        f"The run can't tell whether the loss was in {loss.service} or in {workers}"
    )
    fix = f"Make {loss.service} save each job before it acknowledges it, and make {workers} remove a job only when it is done."
    return replace(effect_rules.found(loss.service, sentence, loss.wrong), fix=fix)
