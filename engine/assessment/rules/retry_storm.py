from typing import NamedTuple

from engine.assessment import kinds, paths
from engine.assessment.plan_parts import DOWN
from engine.assessment.questions import RETRY_AFTER, Trait
from engine.assessment.rules import About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared.directness import directness_by
from engine.assessment.signs.call_signs import (
    calls_of,
    polling_journeys,
    range_if_disagreeing,
    round_if_nearly_whole,
)
from engine.assessment.signs.observations import Observation, Seen, latest_of
from engine.judge.result_parts.call_result import CallsUnderFault

MAX_ATTEMPTS, MAX_HASTY_ATTEMPTS = 5.5, 4.5  # times the usual calls of a pass, with backoff and without
QUICK_POLLS = 5  # of a step, beyond one a second
LOOP_FACTOR = 10  # times the usual calls, where no pass waits for them
LOOP_RATE, WORKER_LOOP_RATE = 50, 150  # calls per second; a worker retries all of its jobs side by side


class RetryStorm(Rule):
    """While a dependency fails, its caller sends it far more calls than usual.

    The threshold is 6 times the usual number of calls, or 5 times if the caller does not back off. Retries in a
    background loop count too.

    Cause: Retries have no limit or no pause, or several layers each retry.

    Example: The application makes 3 attempts, and its HTTP client sends each attempt 3 times. One request becomes 9
    calls.
    """

    title = "Retry storm"
    harm = 30
    is_habit = True
    fix = "Limit {service} to 2 or 3 attempts, with exponential backoff and jitter."
    chart = kinds.CALLS
    needs = "a journey, and failing calls that chaosboard can count"
    about = About.CALLS | About.SIDE_EFFECT

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if not observation.has(Trait.UNAVAILABLE) or observation.on_nodes:
            return None
        if not (calls := observation.calls) or calls.calls_per_pass is None:
            return _gap_for_uncounted_calls(observation, history)
        storms = _storms(observation)
        polled = [
            storm for storm in storms if _polls_explain(observation, storm.journey, storm.calls, storm.usual)
        ]
        storms = [storm for storm in storms if storm not in polled]
        if not storms and (polled or _is_loop_of_polls(observation, calls)):
            return NotMeasured("Retries: they can't be distinguished from the polls of a journey")
        if storms:
            first = storms[0]
            instead = f" instead of {first.usual:,g}" if first.usual else ""
            number = _format_call_count(observation, first, history)
            made = f"{number} calls{instead} for each request of journey {first.journey.name}"
        elif not (made := _describe_retry_loop(observation, calls)):
            return Clear()
        haste = ", without backoff" if calls.backs_off is False else ""
        if (
            observation.has(Trait.THROTTLES)
            and paths.service(observation.plan, observation.dependency).kind == "http"
        ):
            if not _ignores_retry_after(observation, calls, storms):
                return Clear()
            haste = ", ignoring Retry-After"
        return Found(
            observation.step.service,
            f"{observation.step.service} made {made} {observation.circumstance}{haste}",
            [storm.journey for storm in storms],
            share=calls.calls_per_pass / 50,
            # Refused connections show retries best, since no login counts as a call.
            directness=directness_by(observation.has(Trait.REFUSES), not observation.has(Trait.WAITS)),
        )


class _Storm(NamedTuple):
    journey: Seen
    calls: float  # of one pass
    usual: float | None


def _storms(observation: Observation) -> list[_Storm]:
    """Returns the journeys that made too many calls, the worst first."""
    most = MAX_HASTY_ATTEMPTS if observation.calls and observation.calls.backs_off is False else MAX_ATTEMPTS
    storms = [
        _Storm(journey, own.calls, own.usual)
        for journey in observation.journeys
        if (own := calls_of(observation, journey)) and own.calls and own.calls > most * max(own.usual or 0, 1)
    ]
    return sorted(storms, key=lambda storm: -storm.calls)


def _polls_explain(observation: Observation, journey: Seen, calls: float, usual: float | None) -> bool:
    """Returns whether the polls of the longest pass could have made that many calls without a retry."""
    if journey.name not in polling_journeys(observation):
        return False
    return calls <= (MAX_ATTEMPTS + (journey.under.longest or 0.0) + QUICK_POLLS) * max(usual or 0.0, 1.0)


def _is_loop_of_polls(observation: Observation, calls: CallsUnderFault) -> bool:
    return bool(_describe_retry_loop(observation, calls)) and any(
        _polls_explain(observation, journey, calls.calls_per_pass or 0.0, calls.usual_calls_per_pass)
        for journey in observation.journeys
    )


def _ignores_retry_after(observation: Observation, calls: CallsUnderFault, storms: list[_Storm]) -> bool:
    """Returns whether no pass lasted long enough to have waited as told before each of its retries."""
    made, usual = (
        (storms[0].calls, storms[0].usual) if storms else (calls.calls_per_pass, calls.usual_calls_per_pass)
    )
    longest = max(journey.under.longest or 0.0 for journey in observation.journeys)
    retries = (made or 0.0) / max(usual or 0.0, 1.0) - 1
    return 2 * longest < retries * RETRY_AFTER


def _format_call_count(observation: Observation, storm: _Storm, history: History) -> str:
    """Returns `16`, or `10 to 16` where the runs of this question disagree."""
    repeats = (other for other in history if other.again == observation.again)
    counts = [
        each.calls for other in repeats for each in _storms(other) if each.journey.name == storm.journey.name
    ]
    figures = range_if_disagreeing(map(round_if_nearly_whole, counts)) or [
        round_if_nearly_whole(storm.calls) or 0.0
    ]
    return " to ".join(f"{count:,g}" for count in figures)


def _gap_for_uncounted_calls(observation: Observation, history: History) -> NotMeasured | None:
    """Returns a gap for calls that could not be counted, or None if another fault has counted them."""
    call = observation.step.service, observation.dependency
    others = [
        o for o in latest_of(history) if (o.step.service, o.dependency) == call and o.has(Trait.UNAVAILABLE)
    ]
    if not observation.plan.journeys or any(o.calls and o.calls.calls_per_pass is not None for o in others):
        return None
    reason = "Retries: the calls for each request could not be counted"
    return NotMeasured(reason, f"{observation.more_passes}.", place=(*call, DOWN))


def _describe_retry_loop(observation: Observation, calls: CallsUnderFault) -> str:
    """Describes the retries that belong to no single pass, or returns "" if they are few."""
    now, usual = calls.calls_per_pass or 0.0, max(calls.usual_calls_per_pass or 0.0, 1.0)
    rate = calls.calls / max(observation.duration, 1.0)
    in_background = paths.in_background(observation.plan, observation.step.service)
    if not in_background and all(own.calls is None for own in calls.journeys) and now > MAX_ATTEMPTS * usual:
        return f"{now:,g} calls for each request"
    is_loop = now >= LOOP_FACTOR * usual and rate >= (WORKER_LOOP_RATE if in_background else LOOP_RATE)
    return f"{rate:,.0f} calls a second" if is_loop else ""
