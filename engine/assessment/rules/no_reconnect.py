from collections.abc import Iterator

from engine.assessment import kinds
from engine.assessment.observations import Observation
from engine.assessment.outage_signs import is_back
from engine.assessment.questions import Trait
from engine.assessment.rules import (
    RECOVERY,
    Clear,
    Found,
    History,
    NotMeasured,
    Outcome,
    Rule,
    _effects,
    _losses,
)
from engine.assessment.rules._outages import (
    still_failed,
    unrecovered,
    was_overloaded,
)
from engine.judge.journey_result import LOST

AFTER_OWN_RESTART = "Keep sessions and other state of {} outside its processes, or rebuild them at its start."


class NoReconnect(Rule):
    """A journey still fails 60 s after the dependency is back, or a worker does no more work."""

    title = "No reconnect"
    harm = 70
    fix = "Make {service} discard broken connections to {dependency} and open new ones."
    category = RECOVERY

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        name = observation.dependency
        if found := _losses.blamed(observation, kinds.NO_RECONNECT):
            yield found
        if not is_back(observation) and not observation.has(Trait.ENDS_NODE):
            yield NotMeasured(f"Reconnect: {name} did not come back", f"Start {name}.")
        elif (journeys := unrecovered(observation)) and not was_overloaded(observation):
            caller = observation.caller(journeys[0])
            fix = AFTER_OWN_RESTART.format(caller) if caller == name else ""
            yield Found(caller, still_failed(observation), journeys, share=1.0, fix=fix, is_certain=True)
        elif observation.has_recovered and not found:
            yield Clear()
            yield from _effects.counted(observation, LOST)
