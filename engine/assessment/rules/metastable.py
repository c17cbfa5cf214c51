from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared.outages import (
    describe_lasting_failure,
    unrecovered_journeys,
    was_overloaded,
)
from engine.assessment.signs import tipping
from engine.assessment.signs.observations import Observation


class Metastable(Rule):
    """After a short stall, journeys keep failing until the load drops.

    This can happen at the usual load, or only at a higher load. `--tipping-point` searches for that load.

    Cause: The service works on queued requests whose callers have already given up, and retries add more. So the
    queue never shrinks.

    Example: The database stalls for 5 s at 15 orders a second. From then on, each request waits in the queue for longer
    than its timeout.
    """

    title = "Metastable failure"
    harm = 60
    fix = "Shed load: bound the queues of {service}, drop requests whose caller has disconnected, and limit retries."
    identity = ("service",)
    category = RECOVERY
    at_raised_load = True
    provoked_by = Trait.RAISES_LOAD
    needs = "the search for the tipping point"

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if observation.has(Trait.RAISES_LOAD):
            if not tipping.carries_load(observation, history):
                return NotMeasured("The application was not steady at this load", "Add capacity.")
            return tipping.find_tipping_point(observation, history) or Clear()
        if was_overloaded(observation):
            journeys = unrecovered_journeys(observation)
            sentence = f"{describe_lasting_failure(observation)}, and recovered only when the load stopped"
            return Found(observation.caller(journeys[0]), sentence, journeys, share=1.0)
        return Clear() if observation.has_recovered else None
