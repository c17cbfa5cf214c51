"""What the outgoing calls of a fault show, for rules and the matrix."""

from collections.abc import Iterable

from engine import kinds
from engine.assessment import paths
from engine.assessment.signs.observations import Observation, Seen
from engine.formats import text
from engine.judge.result_parts.call_result import CallsOfJourney

NO_TIMEOUT = 30.0  # seconds that a call must have waited
LATE = 2.0  # seconds by which a call may outlast its timeout on a busy machine
AGREEING = 0.1  # share by which the figures of two runs may differ
WHOLE = 0.1  # share by which counted calls may miss a whole number, since passes overlap the period's ends
FIRST_CALL = 1.0  # seconds of a fault before the first call meets it, beyond the time between two passes


def read_timeout(observation: Observation) -> float | None:
    """Returns the caller's measured read timeout in seconds, or None. Format 3 has only a combined timeout."""
    if not (calls := observation.calls):
        return None
    return calls.read_timeout or (None if calls.connect_timeout else calls.gave_up_after)


def unfinished_wait(observation: Observation) -> float | None:
    """Returns the longest wait that the caller did not give up: the rollback ended it, or the death of its process."""
    calls = observation.calls
    return max(filter(None, (calls.waiting_for, calls.died_after)), default=None) if calls else None


def polling_journeys(seen: Observation) -> list[str]:
    """Returns the journeys whose passes last longer and make more calls by themselves while they wait."""
    return [journey.name for journey in seen.plan.journeys if journey.polls]


def is_within_timeout(observation: Observation, waited: float) -> bool:
    """Returns whether the caller was seen to give up calls after about `waited` seconds or more."""
    calls = observation.calls
    timeouts = (calls.gave_up_after, calls.read_timeout, calls.connect_timeout) if calls else ()
    return any(timeout and waited <= timeout + LATE for timeout in timeouts)


def endless_wait(seen: Observation) -> float | None:
    """Returns the seconds that a call, or else a pass, had waited at the rollback, if that is too long."""
    calls = seen.calls
    if (waited := unfinished_wait(seen) or 0.0) >= NO_TIMEOUT and not is_within_timeout(seen, waited):
        return waited
    # A broker's client may give up a connection, and send again on the next one while the user goes on waiting.
    may_resend = kinds.facts_of(paths.service(seen.plan, seen.dependency).kind).is_broker
    if calls and (calls.longest_shared_wait or 0.0) < NO_TIMEOUT and not may_resend:
        return None
    rates = {journey.name: journey.rate for journey in seen.plan.journeys}
    waits = [
        journey.under.longest
        for journey in seen.journeys
        if journey.under.longest is not None
        and seen.chain(journey)
        and (journey.under.timed_out or journey.name not in polling_journeys(seen))
        # A pass that began later may only have queued behind passes that did give up.
        and journey.under.longest
        >= max(NO_TIMEOUT, seen.duration - FIRST_CALL - 1 / rates.get(journey.name, 1))
    ]
    return max(waits, default=None)


def why_no_wait_is_known(seen: Observation) -> str:
    """Returns why a hang showed neither a timeout nor its lack, or "" if the caller was seen to give up."""
    calls = seen.calls
    longest = max((journey.under.longest or 0.0 for journey in seen.journeys), default=0.0)
    waited = (calls and calls.waiting_for) or 0.0
    if calls and calls.gave_up and (waited < NO_TIMEOUT or is_within_timeout(seen, waited)):
        return (
            ""
            if read_timeout(seen)
            else f"Calls to {seen.dependency} gave up connecting, so none waited for an answer"
        )
    if not calls:
        return f"Calls to {seen.dependency} were not seen, since the fault was on its own nodes"
    if calls.died:
        return f"A process of {seen.step.service} ended after its call had waited {text.seconds(calls.died_after)}"
    if calls.longest_shared_wait:
        return (
            f"Calls to {seen.dependency} share a connection, and users waited up to {text.seconds(longest)}"
        )
    if waited >= NO_TIMEOUT and not seen.plan.journeys:
        return f"Calls to {seen.dependency} stayed open. Add a journey that shows whether users wait for them"
    if waited >= NO_TIMEOUT:
        return f"Calls to {seen.dependency} stayed open, but users waited at most {text.seconds(longest)}"
    if calls.canceled:
        return (
            f"Calls to {seen.dependency} ended when the health check closed its connection. "
            f"Add a journey that needs {seen.dependency}"
        )
    if calls.waiting_for:
        return f"The fault ended after a wait of {text.seconds(calls.waiting_for)}"
    return f"No call to {seen.dependency} waited for an answer"


def calls_of(seen: Observation, journey: Seen) -> CallsOfJourney | None:
    """Returns the journey's calls to the dependency, or None if the journey does not wait for the caller."""
    if not seen.calls or seen.chain(journey) is None or paths.in_background(seen.plan, seen.step.service):
        return None
    return next((own for own in seen.calls.journeys if own.journey == journey.name), None)


def round_if_nearly_whole(calls: float | None) -> float | None:
    return float(round(calls)) if calls and abs(calls - round(calls)) <= WHOLE * calls else calls


def range_if_disagreeing(figures: Iterable[float | None]) -> list[float]:
    """Returns the lowest and the highest figure, or nothing where they agree."""
    known = sorted(figure for figure in figures if figure is not None)
    return [known[0], known[-1]] if known and known[-1] - known[0] > AGREEING * known[-1] else []
