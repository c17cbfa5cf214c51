from engine.assessment import kinds
from engine.assessment.questions import Trait
from engine.assessment.rules import Clear, Found, History, Outcome, Rule
from engine.assessment.signs.call_signs import calls_of, read_timeout
from engine.assessment.signs.observations import Observation, Seen
from engine.formats import text
from engine.judge.result_parts.journey_result import FAILED

LONGER, MIN_EXCESS = 1.25, 0.2  # times as long as the request, and seconds more
STILL_OPEN = 0.25  # seconds before the end of a fault, from which on a pass may not have ended within it


class NestedTimeouts(Rule):
    """A user's request has already failed, but a service further down the chain is still waiting or retrying.

    chaosboard reports this as a risk rather than a defect. The service goes on working for a request that has
    ended, and a write may succeed after the user got an error.

    Cause: An inner call, with all its retries, can take longer than the outer timeout. The deadline is not passed
    on.

    Example: The front end gives the checkout 1 s, and the checkout gives the payment provider 3 s. The card can be
    charged 2 s after the customer saw an error.
    """

    title = "Nested timeouts"
    harm = 15
    fix = (
        "Make {service} pass the deadline of each request on to {dependency}. "
        "Otherwise, keep the total time of all attempts below the caller's timeout."
    )
    chart = kinds.WAIT
    is_habit = True
    needs = "a hang of calls with a timeout, from a service that another one calls"

    def check(self, observation: Observation, history: History) -> Outcome | None:
        timeout = read_timeout(observation)
        if not timeout or not observation.has(Trait.SILENT) or observation.has(Trait.BLOCKS_CONNECTS):
            return None
        journeys = [
            journey for journey in observation.journeys if _has_failed_behind_caller(observation, journey)
        ]
        for journey in journeys:
            attempts, took = _attempts_per_call(observation, journey), journey.under.longest or 0.0
            if attempts * timeout > LONGER * took + MIN_EXCESS:
                service, each = (
                    observation.step.service,
                    f" on each of {attempts:,} attempts" * (attempts > 1),
                )
                sentence = (
                    f"Requests of journey {journey.name} failed within {text.seconds(took)}, "
                    f"but {service} waited {text.seconds(timeout)} for {observation.dependency}{each}"
                )
                return Found(service, sentence, [journey], is_risk=True)
        return Clear(journeys) if journeys else None

    @classmethod
    def fits_deadline(cls, deadline: float | None) -> bool:
        return bool(deadline)


def _has_failed_behind_caller(observation: Observation, journey: Seen) -> bool:
    """Returns whether the journey's requests pass another service first, and each ended with an error."""
    under, chain = journey.under, observation.chain(journey) or []
    has_ended = under.longest is not None and under.longest < observation.duration - STILL_OPEN
    is_lasting = under.impact == FAILED and observation.is_lasting(journey)
    return len(chain) > 1 and is_lasting and has_ended and not under.timed_out


def _attempts_per_call(observation: Observation, journey: Seen) -> int:
    own = calls_of(observation, journey)
    return max(1, round(own.calls / own.usual)) if own and own.calls and own.usual else 1
