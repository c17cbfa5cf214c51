"""Reads the facts of a cluster from the recording of a run."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from engine.checkers import REGISTRY as CHECKERS
from engine.faults import FaultTrait
from engine.formats.json_object import Json
from engine.history import Op
from engine.judge.availability.workload_flow import direct_writes_beside, without_unplaced_kept
from engine.judge.clusters.analysis.shards import read_shards
from engine.judge.clusters.leadership import elections, leaders
from engine.judge.recording import Recording
from engine.judge.result import Fault, LeaderView, Operations, Result
from engine.judge.result_parts.cluster_result import Cluster, Replica, Takeover, WritePause
from engine.judge.users import breaks_one_link, is_graceful, victims
from engine.parameters import build
from engine.records.samples import DIRECT, WRITE, Outcome, Samples
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS

IN_FLIGHT = NS // 2  # after an injection, answers of the old leader may still arrive


def read_cluster(
    run: Recording, views: Sequence[LeaderView], checks: Sequence[Judgement], operations: Operations | None
) -> Cluster | None:
    """Returns a cluster's facts that don't depend on health checks. None without a workload or replicas."""
    is_single = len(run.target.nodes) < 2 and not run.dataset.get("shards")
    if is_single or not (run.experiment.workload and operations and run.usual_operations):
        return None
    answered = run.operation_samples[run.operation_samples["status"] == Outcome.OK]
    writes, reads = answered[answered["node"] >= WRITE], answered[answered["node"] < WRITE]
    # Test clients go where their library sends them, so no node is missed.
    used = () if run.experiment.workload[1].connects_as_application else _nodes_of(run, answered)
    lost = run.experiment.workload[1].lost_writes(run.history) if operations.lost and run.history else []
    takeovers = tuple(_takeovers(run, views, without_unplaced_kept(writes)))
    facts = {event.data["name"]: event.data.get("value") for event in run.events if event.kind == "fact"}
    failover = facts.get("failover") or {}
    since_fault = run.operations["writes"].between(run.first_injection, run.end)
    began = _began(run, run.faults[0]) if run.faults else run.at(run.end)
    leader = _leader(views, began)
    cluster = Cluster(
        nodes=tuple(node.name for node in run.target.nodes),
        leader=leader,
        takeovers=takeovers,
        failover_timeout=failover.get("seconds"),
        failover_setting=failover.get("setting", ""),
        failed_writes=int((~since_fault.good).sum()),
        lost_on=tuple(sorted({op.node for op in lost if op.node})),
        replicas=tuple(_replica(run, state) for state in run.dataset.get("replicas", ())),
        reads=len(reads),
        read_nodes=_nodes_of(run, reads),
        write_nodes=_nodes_of(run, writes),
        unused_nodes=tuple(node for node in run.dataset.get("serving", ()) if used and node not in used),
        explanation=_explanation(run, lost, takeovers) or _explain_second_leader(run, lost, takeovers, views),
        lost_after_crash=_are_after_crash(run, lost, run.faults_on()),
        elections=elections(views, began if run.faults else 0.0) if leader else None,
        shards=read_shards(run),
        why_no_shards=run.dataset.get("why_no_shards", ""),
    )
    return _with_staleness(run, cluster, checks)


def with_pause(run: Recording, cluster: Cluster | None, met: Result, doubt: str) -> Cluster | None:
    """Returns the cluster with its longest pause in writes, and marks what host overload may explain."""
    if cluster and doubt:
        cluster = replace(cluster, elections_in_doubt=bool(cluster.elections), on_busy_host=True)
    if cluster is None or not run.write_pauses:
        return cluster
    start, end = max(run.write_pauses, key=lambda pause: (pause[1] == run.end, pause[1] - pause[0]))
    pause = WritePause(
        run.at(start), round((end - start) / NS, 6), end != run.end, met.user_recovery.in_doubt
    )
    return replace(cluster, pause=pause)


def _replica(run: Recording, state: Json) -> Replica:
    ns = state.get("caught_up_ns")
    return Replica.from_dict({**state, "caught_up_at": ns and run.at(ns)})


def _nodes_of(run: Recording, ops: Samples) -> tuple[str, ...]:
    numbers = np.unique(ops["probe"])
    return tuple(node.name for number, node in enumerate(run.target.nodes, 1) if number in numbers)


def _with_staleness(run: Recording, cluster: Cluster, checks: Sequence[Judgement]) -> Cluster:
    """Returns the cluster with how stale reads were, and where. It reruns the checker to list them all."""
    is_measured = any(check.name == "staleness" and check.verdict is not Verdict.UNKNOWN for check in checks)
    if is_measured and run.experiment.workload and run.history:
        checker = build(CHECKERS.get("staleness"), {"spec": run.experiment.workload[1].keeps, "versions": 0})
        stale = checker.check(run.history).findings
    else:
        stale = [finding for check in checks for finding in check.findings if "stale_for" in finding]
    return replace(
        cluster,
        stale_for=max((float(read["stale_for"]) for read in stale), default=0.0),
        stale_on=tuple(sorted({read["node"] for read in stale if "node" in read})),
    )


def _began(run: Recording, fault: Fault) -> float:
    """Returns when a fault's injection began, before that could change what the nodes answer."""
    own = (event for event in run.events if event.kind == "fault" and event.data["id"] == fault.id)
    return min(event.at for event in own if event.data["state"] != "planned")


def _leader(views: Sequence[LeaderView], at: float) -> str | None:
    """Returns the node that claims to lead with the latest term at that time, or None without a single one."""
    terms = {view.node: view.term or 0 for view in views if view.at <= at}
    claiming = leaders(views, at)
    latest = [node for node in claiming if terms[node] == max(terms[other] for other in claiming)]
    return latest[0] if len(latest) == 1 else None


def _takeovers(run: Recording, views: Sequence[LeaderView], writes: Samples) -> Iterator[Takeover]:
    numbers = {node.name: number for number, node in enumerate(run.target.nodes, 1)}
    acknowledged = writes["scheduled"] + writes["latency"]
    for fault in run.faults_on():
        began = _began(run, fault)
        if (old := _leader(views, began)) is None or old not in victims(run, fault):
            continue
        ended = run.at(run.end) if fault.healing_at is None else fault.healing_at + fault.own_wait
        ended = min(ended, fault.ended_at or ended)
        following = min((f.injected_at for f in run.faults if f.injected_at > ended), default=run.at(run.end))
        takeover = Takeover(fault.id, old, round(ended - fault.injected_at, 6))
        claims = (view for view in views if began < view.at < following and view.sees == view.node != old)
        # Such a leader goes on with its work, also for writes that other nodes pass on to it.
        keeps_majority = breaks_one_link(run, fault) or fault.has(FaultTrait.ONLY_DELAYS)
        if new := next(claims, None):
            elsewhere = acknowledged[writes["probe"] != numbers[old]]
            since = max(run.ns(new.confirmed or new.at), run.ns(fault.injected_at) + IN_FLIGHT)
            took_writes = bool(((elsewhere > since) & (elsewhere < run.ns(ended))).any())
            after = round(max(new.at - fault.injected_at, 0.0), 6)
            direct = direct_writes_beside(run.side_writes(DIRECT), [numbers[old]], run.ns(fault.injected_at))
            if len(direct) and not keeps_majority and (first := run.at(int(direct.min()))) < ended:
                after, took_writes = min(after, round(first - fault.injected_at, 6)), True
            yield replace(takeover, to=new.node, after=after, took_writes=took_writes)
        elif fault.has(FaultTrait.NO_ANSWER | FaultTrait.ENDS_NODE) and not keeps_majority:
            yield takeover


def _are_after_crash(run: Recording, lost: Sequence[Op], faults: Sequence[Fault]) -> bool:
    """Returns whether most lost writes came after the last kill. False if a node may have ended otherwise.

    Other faults end nodes at unknown times.
    """
    endings = [fault for fault in faults if fault.has(FaultTrait.ENDS_NODE | FaultTrait.MAY_END_NODE)]
    if not endings or any(is_graceful(run, each) or not each.has(FaultTrait.LEAVES_DOWN) for each in endings):
        return False
    last = max(_last_unaffected_moment(run, fault) for fault in endings)
    return 2 * sum((op.completed or 0) > last for op in lost) > len(lost)


def _last_unaffected_moment(run: Recording, fault: Fault) -> int:
    """Returns the last moment at which a node may have answered as before the fault. An injection can be slow."""
    own = (event.data for event in run.events if event.kind == "fault" and event.data["id"] == fault.id)
    active_at = min((data["active_at"] for data in own if "active_at" in data), default=fault.injected_at)
    return run.ns(active_at) + IN_FLIGHT


def _explanation(run: Recording, lost: Sequence[Op], takeovers: Sequence[Takeover]) -> str:
    """Explains a loss if one leader had acknowledged all the lost writes, and one fault hit that leader."""
    own = [each for each in takeovers if {op.node for op in lost} == {each.from_}]
    if len(own) != 1:
        return ""
    old, new = own[0].from_, own[0].to
    fault = next(fault for fault in run.faults if fault.id == own[0].fault)
    if fault.has(FaultTrait.DROPS_UNSYNCED) and len(fault.nodes) == len(run.target.nodes):
        return ""  # see `power_result.explanation`
    are_older = max(op.completed or 0 for op in lost) < run.ns(fault.injected_at) + IN_FLIGHT
    if new and run.blocked_links(fault) and not are_older:
        return f"{old} kept accepting writes without its replicas, and {new} took over without these writes."
    if _are_after_crash(run, lost, [fault] if len(takeovers) > 1 else run.faults_on()):
        return (
            f"{old} acknowledged writes after its restart, and {new} replaced it without them." if new else ""
        )
    has_crashed = fault.has(FaultTrait.ENDS_NODE) and not is_graceful(run, fault)
    if has_crashed and len(fault.nodes) == len(run.target.nodes):
        if new:
            return f"After all nodes had crashed, {new} took over without writes that {old} had acknowledged."
        return f"The whole cluster restarted without writes that {old} had acknowledged."
    if new:
        return f"{new} took over without some writes that {old} had acknowledged."
    if are_older and fault.has(FaultTrait.ENDS_NODE):
        return f"{old} restarted without writes that it had acknowledged, and stayed the leader."
    return ""


def _explain_second_leader(
    run: Recording, lost: Sequence[Op], takeovers: Sequence[Takeover], views: Sequence[LeaderView]
) -> str:
    """Explains a loss behind a balancer, which hides the node, if most of it happened while there were two leaders."""
    if len(takeovers) != 1 or not (new := takeovers[0].to) or not run.target.entry:
        return ""
    old = takeovers[0].from_
    during = sum({old, new} <= set(leaders(views, run.at(op.completed or 0))) for op in lost)
    if 2 * during <= len(lost):
        return ""
    return (
        f"{old} acted as a leader after {new} had taken over, and the entry address still sent writes to it."
    )
