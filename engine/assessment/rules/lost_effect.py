from collections.abc import Iterator

from engine.assessment import kinds
from engine.assessment.observations import Observation
from engine.assessment.rules import (
    DATA,
    History,
    Outcome,
    Rule,
    _effects,
    _losses,
)
from engine.judge.journey_result import LOST


class LostEffect(Rule):
    """Acknowledged passes lack an effect that a caller or a worker has dropped."""

    title = "Lost effect"
    harm = 80
    fix = "Keep each job until it is done, as with an outbox or a late acknowledgment, and report a failed write."
    identity = ("service",)
    category = DATA
    chart = kinds.MARKS

    def check(self, observation: Observation, history: History) -> Outcome | Iterator[Outcome]:
        return _losses.blamed(observation, kinds.LOST_EFFECT) or _effects.counted(observation, LOST)
