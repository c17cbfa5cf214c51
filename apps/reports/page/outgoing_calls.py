"""Outgoing calls as findings count them: for each pass of the journeys that make such calls. Pure.

Only the analysis finds out which journeys those are. So the events of a run have the mean of all journeys,
which is 8 where one of two journeys makes 16 calls.
"""

from collections import deque
from collections.abc import Iterable, Iterator

from engine.judge.result import Result
from engine.records.events import Interval
from engine.run.live_figures.live_calls import AVERAGED
from engine.runtime.clock import NS


def rescale_calls_per_pass(intervals: Iterable[Interval], result: Result) -> Iterator[Interval]:
    """Yields the intervals with `per_pass` counted only over the journeys that call each destination."""
    counted = [(calls.to, own) for calls in result.calls for own in calls.journeys]
    callers = {(to, own.journey) for to, own in counted if own.calls or own.usual}
    called = {to for to, _ in callers}
    others = {
        (to, own.journey) for to, own in counted if to in called and 0 in (own.calls, own.usual)
    } - callers
    recent: deque[Interval] = deque()
    for interval in intervals:
        recent.append(interval)
        while round((interval["t"] - recent[0]["t"]) * NS) >= AVERAGED:
            recent.popleft()
        passes = [item for each in recent for item in each.get("passes", {}).items()]
        rows = [row.copy() for row in interval.get("calls", ())]
        for row in rows:
            calling = sum(count for journey, count in passes if (row["to"], journey) not in others)
            if row["per_pass"] and calling:
                row["per_pass"] = round(row["per_pass"] * sum(count for _, count in passes) / calling, 2)
        yield {**interval, "calls": rows} if rows else interval
