"""Tells a caller that holds its calls back from one that can't connect again. Both may fail without any call."""

import re
from collections.abc import Sequence

from engine.assessment import paths
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.finding_evidence.logged_errors import Source
from engine.assessment.questions import SPEAKS_HTTP
from engine.assessment.signs.observations import Observation, Seen
from engine.judge.result_parts.call_result import CallsUnderFault

_BREAKER = re.compile(r"(?i)circuit.?(breaker|is.open|open)|breaker.is.open|CallNotPermitted|BrokenCircuit")


def is_held_back_by_breaker(
    observation: Observation, journey: Seen, history: Sequence[Observation] = ()
) -> bool:
    """Returns whether an open circuit breaker or a cached error keeps the journey failing.

    A caller whose only connection has broken makes no call either. So this one must have shown that it opens
    connections as it needs them, or its errors must name a breaker.
    """
    errors = _lasting_errors(observation, journey)
    # A breaker also opens in front of a connection that stays broken. Then its errors are not the only ones.
    names_breaker = bool(errors) and all(_BREAKER.search(log.row["text"]) for log in errors)
    if calls := _calls_under_fault(observation):
        # A client of a store may try to reconnect, and then give up for good. One of HTTP has no such state.
        has_reconnected = speaks_http(observation) and calls.connections > 0
        can_connect = calls.connects_per_pass or (has_reconnected and not any(log.trace for log in errors))
        return makes_no_call(observation, journey) and (can_connect or names_breaker)
    same_calls = (
        other
        for other in history
        if (other.step.service, other.dependency) == (observation.caller(journey), observation.dependency)
    )
    return names_breaker or (
        not errors
        and any(_calls_under_fault(other) and is_held_back_by_breaker(other, journey) for other in same_calls)
    )


def makes_no_call(observation: Observation, journey: Seen) -> bool:
    """Returns whether a journey that used to call the dependency failed without a call at the run's end."""
    calls = _calls_under_fault(observation)
    own = (each for each in (calls.journeys if calls else ()) if each.journey == journey.name)
    return any(each.usual != 0 and each.after == 0 for each in own)


def speaks_http(observation: Observation) -> bool:
    return paths.service(observation.plan, observation.dependency).kind in SPEAKS_HTTP


def describe_open_breaker(caller: str, dependency: str) -> str:
    return f"Requests to {caller} failed without a call to {dependency}, as with an open circuit breaker or a cached error"


def _calls_under_fault(observation: Observation) -> CallsUnderFault | None:
    fault = observation.part.arrow.fault if observation.part else observation.fault.id
    return next((calls for calls in observation.result.calls if calls.fault == fault), None)


def _lasting_errors(observation: Observation, journey: Seen) -> list[Source]:
    logs = logged_errors.lasting_logs(
        observation, logged_errors.new_logs(observation, observation.caller(journey))
    )
    return [log for log in logs if log.trace or log.row["level"] != "info"]
