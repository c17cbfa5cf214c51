"""Judges whether the nodes have caught up with their leader after the faults, and whether those hit had test data."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.clusters.leadership import leaders
from engine.judge.recording import Recording
from engine.judge.result import Fault, LeaderView
from engine.judge.result_parts.cluster_result import CatchUp, Cluster
from engine.judge.users import fault_of
from engine.records.catch_up import FILE, NodeState, latest_states
from engine.records.causes import Cause
from engine.records.samples import LineTail
from engine.records.verdict import Judgement, Verdict
from engine.target import blast_radius

NAME = "nodes caught up"
EXPECTED = "each node catches up with its leader"


def measure(run: Recording, cluster: Cluster | None, views: Sequence[LeaderView]) -> tuple[CatchUp, ...]:
    """Returns when each node that fell behind its leader after the faults caught up, if it did."""
    if not run.faults_on():
        return ()
    lines, began = _lines(run), _end_of_baseline(run)
    before = {view.node: view.sees for view in views if view.at <= run.at(began)}
    was_behind = {node for node, state in latest_states(lines, began).items() if state["behind"]}
    # Without a single leader, as in Galera, each node counts.
    members = {node for node, sees in before.items() if sees or not any(before.values())} - was_behind
    found = {each.node: each for each in _seen_in_run(run, lines, views)}
    for replica in cluster.replicas if cluster else ():  # these were read after the writes had ended
        if replica.state == "behind":
            found[replica.node] = CatchUp(replica.node, None, replica.why)
        elif replica.caught_up_at is not None and (replica.node not in found or found[replica.node].at):
            found[replica.node] = CatchUp(replica.node, replica.caught_up_at)
    unwanted = {node for service, node in run.unwanted if service == run.target.name}
    return tuple(found[node] for node in sorted(found.keys() & members - unwanted))


def _seen_in_run(
    run: Recording, lines: Sequence[NodeState], views: Sequence[LeaderView]
) -> Iterator[CatchUp]:
    """Yields each node's catch-up as the run saw it. Without a leader at the end, no node counts as behind."""
    rollback = max(run.ns(fault.healing_at or fault.injected_at) for fault in run.faults_on())
    for node, last in latest_states(lines, run.end).items():
        own = [line for line in lines if line["node"] == node and line["time"] <= run.end]
        if last["behind"] and not run.recovered and leaders(views, run.at(run.end)):
            yield CatchUp(node, None, last["behind"])
        elif last["behind"] == "" and last["time"] > rollback and own[1:] and own[-2]["behind"]:
            yield CatchUp(node, run.at(last["time"]))


def judge_catch_ups(catch_ups: Sequence[CatchUp], cluster: Cluster | None, doubt: str) -> list[Judgement]:
    """Returns a judgement if a node is still behind. `doubt` says why this host may have slowed it down.

    A busy host is no excuse for a replica that stayed behind after the test writes had ended, too.
    """
    if not (nodes := [each.node for each in catch_ups if each.at is None]):
        return []
    line = f"{text.join(nodes)} did not catch up with the leader"
    if doubt and not (cluster and set(nodes) & set(cluster.replicas_that("behind"))):
        return [Judgement(NAME, Verdict.UNKNOWN, f"{line}, but {doubt}", EXPECTED, "not tested")]
    return [Judgement(NAME, Verdict.VIOLATED, line, EXPECTED, f"{len(nodes)} behind")]


def mark_without_test_data(run: Recording, faults: Sequence[Fault]) -> tuple[Fault, ...]:
    """Marks the faults as not tested if they were to crash followers, and only hit nodes without the test data."""
    if not run.experiment.workload or not all(_crashes_followers(run, fault) for fault in faults):
        return tuple(faults)
    states = latest_states(_lines(run), _end_of_baseline(run))
    if any(node not in states or states[node]["has_copy"] for fault in faults for node in fault.nodes):
        return tuple(faults)
    return tuple(
        replace(
            fault,
            untested=f"{text.join(fault.nodes)} had no copy of the test data",
            untested_cause=Cause.OTHER.value,
        )
        for fault in faults
    )


def _crashes_followers(run: Recording, fault: Fault) -> bool:
    planned = fault_of(run, fault)
    if fault.service or not (planned and planned.nodes and fault.nodes and fault.has(FaultTrait.ENDS_NODE)):
        return False
    return all(map(blast_radius.spares_leader, planned.nodes))


def _lines(run: Recording) -> list[NodeState]:
    return list(LineTail(run.directory / FILE).read())


def _end_of_baseline(run: Recording) -> int:
    phases = (event for event in run.events if event.kind == "phase" and event.data["phase"] == "fault")
    return next((run.ns(event.at) for event in phases), run.first_injection)
