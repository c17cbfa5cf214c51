"""Which journey made the outgoing calls: one whose pass was the only one open when they began."""

import numpy as np

from engine.judge.availability.recovery import Times
from engine.judge.calls.call_log import Calls
from engine.records.samples import Samples

CLOCK_ERROR = 2_000_000  # ns by which a meter's times may be late
MIN_PASSES = 3  # of a journey that overlap with no other journey's


def calls_per_lone_pass(calls: Calls, passes: Samples, start: int, end: int) -> dict[int, list[float]]:
    """Returns, by journey number, the calls of each pass that overlapped with no other journey's.

    Passes of one journey that overlap share their calls evenly.
    """
    if not len(passes):
        return {}
    passes = np.sort(passes, order="scheduled")
    starts, journeys = passes["scheduled"], passes["probe"]
    reach: Times = np.maximum.accumulate(starts + passes["latency"] + CLOCK_ERROR)
    first = np.flatnonzero(np.r_[True, starts[1:] > reach[:-1]])
    sizes = np.diff(np.r_[first, len(passes)])
    since, until = starts[first], reach[first + sizes - 1]
    began = np.sort(calls["began"])
    each = (np.searchsorted(began, until) - np.searchsorted(began, since)) / sizes
    alone = np.minimum.reduceat(journeys, first) == np.maximum.reduceat(journeys, first)
    kept = np.repeat(alone & (since >= start) & (until < end), sizes)
    counts = {int(i): np.repeat(each, sizes)[kept & (journeys == i)] for i in np.unique(journeys)}
    return {i: own.tolist() for i, own in counts.items() if len(own) >= MIN_PASSES}


def between_ends(calls: Calls, passes: Samples, start: int, end: int) -> float | None:
    """Returns the usual number of calls between the ends of two passes, or None unless most counts agree.

    That is exact where passes queue, while the average counts passes that have not made their calls yet.
    """
    passes = np.sort(passes[passes["scheduled"] >= start], order="scheduled")
    ends = passes["scheduled"] + passes["latency"]
    ends = np.sort(ends[np.maximum.accumulate(ends) < end])  # up to the first that outlasts the period
    counts = np.diff(np.searchsorted(np.sort(calls["began"]), ends))
    usual = typical(counts.tolist())
    agreeing = int((counts == usual).sum())
    return usual if usual and agreeing >= MIN_PASSES and 2 * agreeing > len(counts) else None


def typical(counts: list[float], *, calling: bool = False) -> float:
    """Returns the median count, which ignores calls of health checks. With `calling`, passes without calls don't count."""
    chosen = [count for count in counts if count or not calling]
    return round(float(np.quantile(chosen, 0.5, method="lower")), 1) if chosen else 0.0
