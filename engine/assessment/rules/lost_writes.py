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


class LostWrites(Rule):
    """Acknowledged passes lack an effect after a node of a store was killed or restarted."""

    title = "Lost writes"
    harm = 90
    fix = "Acknowledge a write only when {dependency} has it on disk or on a replica, and report a failed write."
    identity = ("dependency",)
    category = DATA
    chart = kinds.MARKS

    def check(self, observation: Observation, history: History) -> Outcome | Iterator[Outcome]:
        return _losses.blamed(observation, kinds.LOST_WRITES) or _effects.counted(observation, LOST)
