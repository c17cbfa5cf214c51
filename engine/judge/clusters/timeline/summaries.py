"""Reduces any number of operations to a bounded number of periods and dots. Times are seconds of the run."""

from collections.abc import Iterable, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from engine.judge.availability.readings import Integers
from engine.judge.result_parts.timeline_result import Period, WriteSample

Seconds = NDArray[np.float64]
MAX_PERIODS = 100  # of one state
MIN_GAP = 0.5  # seconds between two periods of one state
MAX_DOTS = 1000  # of one outcome
MOMENTS = 250  # parts of the run, each of which keeps its slowest write


def with_pauses(state: str, pauses: Iterable[tuple[float, float]], end: float) -> Iterator[Period]:
    """Yields periods that cover the whole run in that state, except for its longest pauses."""
    since = 0.0
    for start, stop in sorted(sorted(pauses, key=lambda pause: pause[0] - pause[1])[:MAX_PERIODS]):
        yield Period(state, since, start)
        yield Period("stopped", start, min(stop, end))
        since = stop
    if since < end:
        yield Period(state, since, end)


def bursts(
    state: str, times: Seconds, end: float, nodes: Integers | None = None, names: Sequence[str | None] = ()
) -> Iterator[Period]:
    """Yields a period for each series of operations close in time. `nodes` has each one's index in `names`."""
    if not len(times):
        return
    times = times.clip(0, end)
    order = np.argsort(times)
    gaps = np.flatnonzero(np.diff(times[order]) > max(MIN_GAP, end / MAX_PERIODS))
    for rows in np.split(order, gaps + 1):
        asked = () if nodes is None else filter(None, (names[index] for index in np.unique(nodes[rows])))
        first, last = times[rows[[0, -1]]].round(3).tolist()
        yield Period(state, first, last, tuple(sorted(asked)))


def sample(outcome: str, at: Seconds, latency: Seconds, end: float) -> WriteSample:
    """Returns at most MAX_DOTS writes to draw, evenly spread, and always with each moment's slowest."""
    at, rows = at.clip(0, end), np.arange(len(at))
    if len(rows) > MAX_DOTS:
        slowest_first = np.argsort(-latency)
        moments = (at[slowest_first] / end * (MOMENTS - 1)).astype(int)
        peaks = slowest_first[np.unique(moments, return_index=True)[1]]
        rows = np.union1d(peaks, np.linspace(0, len(at) - 1, MAX_DOTS - len(peaks), dtype=int))
    times, latencies = at[rows].round(2).tolist(), latency[rows].round(5).tolist()
    return WriteSample(outcome, tuple(times), tuple(latencies), thinned=len(rows) < len(at))
