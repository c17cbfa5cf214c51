from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.observations import Observation
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, History, Outcome, Rule, _effects, _losses
from engine.assessment.rules._losses import Cause
from engine.target import WORKER


class LostWrites(Rule):
    """A store has forgotten acknowledged passes in a failover, or its latest ones when its only node ended."""

    title = "Lost writes"
    harm = 90
    fix = "Acknowledge a write only when {dependency} has it on disk or on a replica, and report a failed write."
    identity = ("dependency",)
    category = DATA
    chart = kinds.MARKS
    needs = "a journey with an effect, and a store that can be killed"

    def is_tested_by(self, observation: Observation) -> bool:
        kind = paths.service(observation.plan, observation.dependency).kind
        return observation.has(Trait.KILLS) and bool(observation.step.callers) and kind != WORKER

    def check(self, observation: Observation, history: History) -> Outcome | Iterator[Outcome] | None:
        if not observation.has(Trait.ENDS_NODE):
            return None
        losses = _losses.of(observation, history)
        if not (loss := losses.get(Cause.FORGOTTEN)):
            return _losses.cleared(observation, losses)
        found = _effects.found(
            loss.service, f"{loss.text} {observation.circumstance}, although acknowledged", loss.wrong
        )
        return replace(found, directness=observation.has(Trait.KILLS) + observation.has(Trait.HITS_LEADER))
