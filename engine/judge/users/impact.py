"""Classifies what one journey or probe met during a fault. Times are in ns unless a name says otherwise.

The thresholds ignore the noise of a busy host.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from engine.experiment.parts import IMPACTS
from engine.judge.availability.during_faults import Period, readings_during
from engine.judge.availability.readings import Integers, Readings
from engine.judge.availability.recovery import outages
from engine.judge.journey_outcomes.journeys import MIN_SLOWER, SLOWER_BY
from engine.runtime.clock import NS

UNAFFECTED, SLOWER, ERRORS, DOWN = IMPACTS
MIN_REQUESTS = 3  # that must be slow for `slower`, or fail for `down`; fewer are outliers
MIN_FOR_PERCENTILE = 20  # successful requests
DOWN_SHARE = 0.9  # of the requests, that must fail
DOWN_FOR = 5 * NS  # without one good answer, however long the fault lasts
DEVIATIONS = 3  # standard deviations by which failures must exceed those of the baseline
# The share of slow requests, and the seconds that each must have lost: the fewer they are, the slower they must be.
SLOW_LEVELS = ((0.5, MIN_SLOWER), (0.2, 0.1), (0.0, 1.0))


@dataclass(frozen=True)
class Experience:
    """Latencies are in seconds. `p99_wait` also counts slow failures, and needs no number of requests."""

    impact: str
    p99: float | None
    p99_wait: float | None
    usual_p99: float | None
    usual_p50: float | None
    slowdown: float | None
    slow_share: float
    slow: Sequence[Period]  # in each period, from the first slow request to the last slow answer


def slow_above(usual: float, margin: float = MIN_SLOWER) -> float:
    """Returns the latency above which a request is slow, where `usual` is normal. All are seconds."""
    return max(SLOWER_BY * usual, usual + margin)


def experience(before: Readings, readings: Readings, periods: Sequence[Period]) -> Experience | None:
    """Compares the requests in these periods with those `before` the first fault. None without a request."""
    met = readings_during(readings, periods)
    if not len(met.good):
        return None
    usual, answered = before.good_answers().latency, met.good_answers().latency
    slowdown, share, limit = _slowdown(usual, answered)
    if _has_errors(before, met):
        impact = DOWN if _is_down(readings, periods) else ERRORS
    else:
        impact = UNAFFECTED if slowdown is None else SLOWER
    waited = (met.completed - met.scheduled)[~met.good]
    slow_failures = waited[waited > slow_above(_p99(usual) or 0.0) * NS]  # a quick failure is no answer
    median = round(float(np.median(usual)) / NS, 6) if len(usual) else None
    slow = list(_slow_periods(readings, periods, limit))
    p99, usual_p99 = (_p99(own) if len(own) >= MIN_FOR_PERCENTILE else None for own in (answered, usual))
    p99_wait = _p99(np.concatenate((answered, slow_failures)))
    return Experience(impact, p99, p99_wait, usual_p99, median, slowdown, share, slow)


def error_periods(readings: Readings, stable: int) -> list[Period]:
    """Returns the times with errors. Each ends with a good answer after which none failed for `stable`."""
    spans = ((o.start_ns, o.end_ns or int(readings.completed.max())) for o in outages(readings))
    return merge_periods(list(spans), stable)


def merge_periods(periods: Sequence[Period], gap: int = 0) -> list[Period]:
    """Joins the periods that are at most `gap` apart."""
    joined: list[Period] = []
    for start, end in sorted(periods):
        if joined and start - joined[-1][1] <= gap:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        else:
            joined.append((start, end))
    return joined


def _has_errors(before: Readings, met: Readings) -> bool:
    """Returns whether clearly more requests failed than in the baseline. If none did there, one counts."""
    rate = float((~before.good).mean()) if before.good.any() else 0.0
    expected = rate * len(met.good)
    return int((~met.good).sum()) > expected + DEVIATIONS * math.sqrt(expected * (1 - rate))


def _is_down(readings: Readings, periods: Sequence[Period]) -> bool:
    failed = ~readings_during(readings, periods).good
    if failed.sum() < MIN_REQUESTS:
        return False
    return bool(failed.mean() >= DOWN_SHARE) or any(
        _longest_failure(readings_during(readings, [period])) >= DOWN_FOR for period in periods
    )


def _longest_failure(readings: Readings) -> int:
    """Returns the longest time from one failed request to another without a good one in between."""
    edges = np.diff(np.concatenate(([0], ~readings.good, [0])))
    first, last = np.flatnonzero(edges == 1), np.flatnonzero(edges == -1) - 1
    return int((readings.scheduled[last] - readings.scheduled[first]).max(initial=0))


def _slowdown(usual: Integers, answered: Integers) -> tuple[float | None, float, float]:
    """Returns how many times as long the slow requests took (None for noise), their share, and their threshold."""
    for share, margin in SLOW_LEVELS if len(usual) else ():
        limit = slow_above(float(np.quantile(usual, 1 - share)) / NS, margin) * NS
        slow = answered[answered > limit]
        if len(slow) >= MIN_REQUESTS and len(slow) > share * len(answered):
            factor = float(np.median(slow)) / max(float(np.median(usual)), 1)
            return round(factor, 2), len(slow) / len(answered), limit
    return None, 0.0, math.inf


def _slow_periods(readings: Readings, periods: Sequence[Period], limit: float) -> Iterator[Period]:
    for period in periods:
        scheduled, latency = readings_during(readings, [period]).good_answers()
        if (slow := latency > limit).any():
            end = int((scheduled + latency)[slow].max())
            yield int(scheduled[slow].min()), _end_of_backlog(readings, end, limit)


def _end_of_backlog(readings: Readings, end: int, limit: float) -> int:
    """Extends `end` for as long as the next slow request begins before the last one is answered."""
    scheduled, latency = readings.good_answers()
    slow = (latency > limit) & (scheduled + latency > end)
    for sent, took in sorted(zip(scheduled[slow].tolist(), latency[slow].tolist(), strict=True)):
        if sent <= end:
            end = max(end, sent + took)
    return end


def _p99(latencies: Integers) -> float | None:
    return round(float(np.percentile(latencies, 99)) / NS, 6) if len(latencies) else None
