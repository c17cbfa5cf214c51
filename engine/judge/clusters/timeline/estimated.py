"""The timeline of a workload from the events of its run: while it is active, or where an earlier release analyzed it."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from engine.formats.json_object import Json
from engine.judge._client_calls import pauses
from engine.judge.availability.workload_flow import Flow, Usual
from engine.judge.clusters.leadership import leader_changes, split_brain
from engine.judge.clusters.timeline.summaries import bursts, sample, with_pauses
from engine.judge.result import Fault, LeaderView, Result
from engine.judge.result_parts.timeline_result import Period, WorkloadTimeline, WriteSample
from engine.records.events import Interval
from engine.runtime.clock import NS

OUTCOMES = {"ok": "acknowledged", "fail": "failed", "info": "unanswered"}


def result_so_far(
    summary: Json, faults: Sequence[Fault], views: Sequence[LeaderView], intervals: Sequence[Interval]
) -> Result:
    """Returns the parts of a result that the events of an active run already give."""
    result = Result(
        ending="",
        target=summary.get("target", ""),
        faults=tuple(faults),
        leadership=tuple(views),
        leader_changes=tuple(leader_changes(views)),
        split_brain=tuple(split_brain(views)),
    )
    has_workload = summary.get("workload") and len(summary.get("nodes", ())) > 1
    return replace(result, timeline=from_events(result, intervals)) if has_workload else result


def from_events(result: Result, intervals: Sequence[Interval]) -> WorkloadTimeline:
    """Estimates a workload's timeline from a run's events.

    Earlier releases did not tell writes from reads. Their `writes` has both, and there are no samples.
    """
    measured = [(interval, ops) for interval in intervals if (ops := interval.get("ops"))]
    if not measured:
        return WorkloadTimeline()
    intervals = [interval for interval, _ in measured]
    end = intervals[-1]["t"] + intervals[-1]["width"]
    injected = min([end, *(fault.injected_at for fault in result.faults)])
    samples = tuple(_samples(intervals, end))
    answered = [ops["ok"] for _, ops in measured]
    writes = [ops["writes"]["ok"] if "writes" in ops else 0 for _, ops in measured] if samples else answered
    reads = [total - own for total, own in zip(answered, writes, strict=True)]
    findings = (finding for check in result.checks for finding in check.findings)
    lost = [
        at for finding in findings if finding["kind"] == "lost" and (at := finding.get("acknowledged_at"))
    ]
    return WorkloadTimeline(
        writes=(*_flow("acknowledged", intervals, writes, injected), *bursts("lost", np.array(lost), end)),
        reads=tuple(_flow("answered", intervals, reads, injected)),
        samples=samples,
    )


def _flow(
    state: str, intervals: Sequence[Interval], good: Sequence[int], injected: float
) -> Iterator[Period]:
    """Yields the periods with and without successes. Pauses are lower bounds, as only intervals are known."""
    if not any(good):
        return
    edges = np.array([(interval["t"], interval["t"] + interval["width"]) for interval in intervals])
    counts, end = np.array(good), float(edges[-1, 1])
    ended = (edges[counts > 0].ravel() * NS).astype(np.int64)
    flow = Flow(ended, np.ones(len(ended), bool), np.zeros_like(ended))
    before = int(counts[edges[:, 0] < injected].sum())
    usual = Usual(before, 0, int(injected * NS) // max(before, 1))
    stopped = pauses(flow, usual, 0, int(injected * NS), int(end * NS) + 1)
    yield from with_pauses(state, ((start / NS, stop / NS) for start, stop in stopped), end)


def _samples(intervals: Sequence[Interval], end: float) -> Iterator[WriteSample]:
    for key, outcome in OUTCOMES.items():
        dots = [
            (interval["t"] + interval["width"] / 2, latency)
            for interval in intervals
            if (ops := interval["ops"]) and "writes" in ops
            for latency in ops["writes"]["latencies"].get(key, ())
        ]
        if dots:
            at, latency = np.array(dots).T
            yield replace(sample(outcome, at, latency, end), thinned=True)
