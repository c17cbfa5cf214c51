"""The status of probes and nodes over time. `static/js/runs/statuses.js` has the same rules for the live page."""

from collections.abc import Iterable, Iterator, Sequence
from math import inf
from statistics import median_high
from typing import NamedTuple

from engine.judge.users import slow_above
from engine.records.events import Interval

UP, PARTLY, DOWN = "up", "partly", "down"
MAX_USUAL = 200  # intervals from which the usual median is taken


class Span(NamedTuple):
    status: str
    start: float
    end: float


def spans_of_probes(intervals: Sequence[Interval], probes: Iterable[str], injected_at: float) -> list[Span]:
    """Returns a service's status over time. It is partly up while its probes disagree.

    `injected_at` is the time of the first fault.
    """
    each = zip(*(_statuses_of_probe(intervals, probe, injected_at) for probe in probes), strict=True)
    known = (set(statuses) - {""} for statuses in each)
    return _merge_into_spans(
        intervals, (PARTLY if len(statuses) > 1 else "".join(statuses) for statuses in known)
    )


def spans_of_node(intervals: Sequence[Interval], node: str) -> list[Span]:
    def status(interval: Interval) -> str:
        checks = interval.get("nodes", {}).get(node)
        if not checks or not checks["total"]:
            return ""
        answered = checks.get("there", checks["good"])
        if answered == checks["total"]:
            return UP
        return PARTLY if answered else DOWN

    return _merge_into_spans(intervals, map(status, intervals))


def _statuses_of_probe(intervals: Sequence[Interval], probe: str, injected_at: float) -> Iterator[str]:
    """Yields the probe's status in each interval. An outage lasts until the first good response arrives."""
    before = (each["probes"].get(probe) for each in intervals if each["t"] + each["width"] <= injected_at)
    usual = [checks["p50"] for checks in before if checks and checks["p50"] is not None][:MAX_USUAL]
    slow, down_until = slow_above(median_high(usual)) if usual else inf, 0.0
    for interval in intervals:
        checks, end = interval["probes"].get(probe), interval["t"] + interval["width"]
        if not checks or not checks["total"]:
            yield ""
            continue
        median = checks["p50"] or 0.0
        down_until = min(down_until, interval["t"] + median) if checks["good"] or median else inf
        is_slow = end > injected_at and median > slow
        if end <= down_until:
            yield DOWN
        elif checks["good"] < checks["total"] or is_slow:
            yield PARTLY
        else:
            yield UP


def _merge_into_spans(intervals: Sequence[Interval], statuses: Iterable[str]) -> list[Span]:
    spans: list[Span] = []
    for interval, status in zip(intervals, statuses, strict=False):
        start, width = interval["t"], interval["width"]
        if spans and spans[-1].status == status and start - spans[-1].end < width / 2:
            spans[-1] = spans[-1]._replace(end=start + width)
        elif status:
            spans.append(Span(status, start, start + width))
    return spans
