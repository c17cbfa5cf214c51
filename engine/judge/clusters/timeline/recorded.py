"""The timeline of a workload, from the files of its run."""

from collections.abc import Iterator

import numpy as np

from engine.judge._client_calls import pauses
from engine.judge.availability.readings import Flags, Integers
from engine.judge.availability.workload_flow import without_refusals
from engine.judge.clusters.timeline.summaries import Seconds, bursts, sample, with_pauses
from engine.judge.histories.consistency import stale_reads
from engine.judge.recording import Recording
from engine.judge.result import Operations
from engine.judge.result_parts.cluster_result import Cluster
from engine.judge.result_parts.timeline_result import Period, WorkloadTimeline
from engine.records.samples import WRITE, Outcome, Samples
from engine.runtime.clock import NS


def from_recording(
    run: Recording, cluster: Cluster | None, operations: Operations | None
) -> WorkloadTimeline | None:
    """Builds the workload's timeline. A lost write from before second 0 or after the end stands at that edge."""
    end = run.at(run.end)
    if cluster is None or operations is None or end <= 0:
        return None
    ops = without_refusals(run.operation_samples, run.operation_errors)
    writes = ops[ops["node"] >= WRITE]
    at, latency = _seconds(run, writes["scheduled"] + writes["latency"]), writes["latency"] / NS
    node, names = writes["probe"], ("", *cluster.nodes)
    lost, is_checked = _lost(run, writes, operations)
    others = ~lost & (at >= 0) & (at <= end)
    acknowledged = writes["status"] == Outcome.OK
    outcomes = {
        "kept" if is_checked else "acknowledged": others & acknowledged,
        "failed": others & (writes["status"] == Outcome.FAIL),
        "unanswered": others & (writes["status"] == Outcome.INFO),
        "lost": lost,
    }
    by_node = [] if cluster.leader else [acknowledged & (node == number) for number in range(1, len(names))]
    return WorkloadTimeline(
        writes=(*_flow(run, "writes", "acknowledged"), *bursts("lost", at[lost], end, node[lost], names)),
        reads=(*_flow(run, "reads", "answered"), *(_stale(run) if cluster.stale_for else ())),
        writable=tuple(one for own in by_node for one in bursts("writable", at[own], end, node[own], names)),
        samples=tuple(
            sample(name, at[own], latency[own], end) for name, own in outcomes.items() if own.any()
        ),
    )


def _seconds(run: Recording, ns: Integers) -> Seconds:
    return (ns - run.ns(0)) / NS


def _flow(run: Recording, kind: str, state: str) -> Iterator[Period]:
    flow, usual = run.operations[kind], run.usual_operations.get(kind)
    if usual and flow.between(run.ns(0), run.end).good.any():
        stopped = pauses(flow, usual, run.ns(0), run.first_injection, run.end)
        yield from with_pauses(state, ((run.at(a), run.at(b)) for a, b in stopped), run.at(run.end))


def _lost(run: Recording, writes: Samples, operations: Operations) -> tuple[Flags, bool]:
    """Returns which writes were lost, and whether all other acknowledged writes were read back."""
    acknowledged = writes["status"] == Outcome.OK
    if operations.gone:
        return acknowledged, True
    lost = []
    if operations.lost and run.experiment.workload and run.history:
        lost = run.experiment.workload[1].lost_writes(run.history)
    # The history and the samples have the same nanosecond for the end of an operation.
    is_lost = np.isin(writes["scheduled"] + writes["latency"], [op.completed or 0 for op in lost])
    is_checked = operations.lost == len(lost) and operations.checked == operations.acknowledged
    return acknowledged & is_lost, is_checked


def _stale(run: Recording) -> Iterator[Period]:
    if history := run.history:
        rows, columns = stale_reads(run.experiment, history), history.columns
        nodes = None if columns.node is None else columns.node[rows]
        at = _seconds(run, columns.completed[rows])
        yield from bursts("stale", at, run.at(run.end), nodes, columns.nodes.values)
