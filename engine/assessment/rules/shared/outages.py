"""What the rules about failing journeys share."""

from collections.abc import Sequence

from engine.assessment import paths
from engine.assessment.diagnosis import breakers
from engine.assessment.signs.observations import Observation, Seen
from engine.assessment.signs.outage_signs import back_at, is_back
from engine.assessment.signs.sign import name_journeys, worst_first
from engine.formats import text


def optional_call(observation: Observation, journey: Seen) -> paths.Call | None:
    """Returns the first optional call between the journey and the fault, or None if all are required."""
    return paths.first_optional(observation.plan, observation.chain(journey) or [])


def unrecovered_journeys(observation: Observation) -> list[Seen]:
    """Returns the journeys that still failed at the end of the run, although the dependency was back."""
    return (
        worst_first([j for j in observation.journeys if not j.under.recovered])
        if is_back(observation)
        else []
    )


def held_back_journeys(observation: Observation, history: Sequence[Observation]) -> list[Seen]:
    """Returns the unrecovered journeys, if a circuit breaker or a cached error keeps all of them from calling."""
    journeys = unrecovered_journeys(observation)
    return (
        journeys
        if all(breakers.is_held_back_by_breaker(observation, each, history) for each in journeys)
        else []
    )


def was_overloaded(observation: Observation) -> bool:
    """Returns whether a backlog kept the application busy: passes timed out, and the pause between runs cured it."""
    return observation.healed_idle and any(
        journey.under.timed_out for journey in unrecovered_journeys(observation)
    )


def time_after_rollback(observation: Observation) -> str:
    return text.seconds(observation.last_pass - back_at(observation))


def describe_lasting_failure(observation: Observation) -> str:
    who = text.capitalize(name_journeys(unrecovered_journeys(observation)))
    return f"{who} still failed {time_after_rollback(observation)} {observation.afterwards}"
