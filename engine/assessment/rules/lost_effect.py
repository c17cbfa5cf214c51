from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds
from engine.assessment.observations import Observation
from engine.assessment.rules import DATA, History, NotMeasured, Outcome, Rule, _effects, _losses
from engine.assessment.rules._losses import Cause
from engine.judge.journey_result import LOST


class LostEffect(Rule):
    """Acknowledged passes lack an effect that a caller or a worker has dropped."""

    title = "Lost effect"
    harm = 80
    fix = (
        "Keep each job until it is done, as with an outbox or a late acknowledgment, and report a failed write. "
        "Pub/sub keeps nothing for a subscriber that is away."
    )
    identity = ("service",)
    category = DATA
    chart = kinds.MARKS

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        losses = _losses.of(observation, history)
        if wrong := _effects.without_fault(observation, LOST):
            usual = _losses.Loss(Cause.DROPPED, wrong[0].journey.service, wrong)
            found = _effects.found(
                usual.service, f"{usual.text} without any fault, although acknowledged", wrong
            )
            yield replace(found, dependency="", directness=2)
        if loss := losses.get(Cause.WAITING):
            reason = (
                f"Lost effects: {loss.service} had not resumed its work, so the missing jobs may still wait"
            )
            yield NotMeasured(
                reason, "See why it was idle, or raise the effect's `within`.", is_inconclusive=True
            )
        if loss := losses.get(Cause.DROPPED):
            found = _effects.found(
                loss.service, f"{loss.text} {observation.circumstance}, although acknowledged", loss.wrong
            )
            yield replace(found, directness=observation.dependency == loss.service)
        else:
            yield from _losses.cleared(observation, losses)
