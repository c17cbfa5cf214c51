"""The key figures of a run on a cluster: how long writes stopped, who took over, and whether reads were correct."""

from engine.formats import text
from engine.judge.availability.workload_recovery import PAUSED
from engine.judge.clusters.cluster_limits import FAILOVER, NEW_LEADER
from engine.judge.result import Result
from engine.judge.result_parts.cluster_result import Cluster
from engine.judge.users.limits import IMPACT, RECOVER
from engine.judge.users.outage_end import lasted_as_the_fault
from engine.judge.users.tile import (
    NOT_MEASURED,
    UNCERTAIN,
    Tile,
    fit_notes,
    limit_in_words,
    limit_of,
    tone_of,
)
from engine.records.verdict import Verdict

WRITES, LEADER, READS = "Writes unavailable", "New leader after", "Reads"


def writes(result: Result, cluster: Cluster, last: str) -> Tile:
    """Returns the tile on how long writes stopped. `last` is the previous run's recovery time in words."""
    limit, pause = limit_of(result, RECOVER, PAUSED, "recovers", IMPACT), cluster.pause
    if not result.faults:
        return Tile(WRITES, NOT_MEASURED, "unknown", ["no fault was recorded"])
    if pause is None:
        failed = cluster.failed_writes
        return Tile(WRITES, "No pause", "ok", [f"{text.count(failed, 'write')} failed"] if failed else [])
    took = text.seconds(pause.duration)
    if pause.in_doubt:
        return Tile(WRITES, f"≤ {took}" if pause.resumed else "Can't tell", "unknown", [UNCERTAIN])
    if not pause.resumed:
        tone = "bad" if result.verdict is Verdict.VIOLATED else "warn"
        return Tile(WRITES, f"> {took}", tone, ["until the end of the run"])
    cause = "as long as the fault lasted" if lasted_as_the_fault(result) else ""
    if waited := result.user_recovery.own_wait:
        cause = f"includes {text.seconds(waited)} waiting for a restart"
    notes = fit_notes(cause, limit_in_words(limit), last and f"last run: {text.uncapitalize(last)}")
    return Tile(WRITES, took, tone_of(limit, affected=True), notes)


def leader(result: Result, cluster: Cluster) -> Tile:
    """Returns the tile on whether another node became the leader, and how soon."""
    if cluster.leader is None:
        took_writes = f"{len(cluster.write_nodes)} of {len(cluster.nodes)}"
        if not cluster.write_nodes:
            return Tile("Leader", NOT_MEASURED, "unknown")
        return Tile("Nodes that took writes", took_writes, "plain", ["no single leader was found"])
    limit = limit_of(result, NEW_LEADER, FAILOVER)
    setting = [cluster.failover_setting] if cluster.failover_setting else []
    elections = text.count(cluster.elections or 0, "election")
    if replaced := [takeover for takeover in cluster.takeovers if takeover.to]:
        slowest = max(replaced, key=lambda takeover: takeover.after or 0.0)
        tone = "bad" if limit and limit.verdict is Verdict.VIOLATED else "plain"
        late = " after the fault" if slowest.is_late else ""
        repeated = elections if (cluster.elections or 0) > len(replaced) else ""
        notes = fit_notes(f"{slowest.from_} → {slowest.to}{late}", repeated, limit_in_words(limit), *setting)
        return Tile(LEADER, text.seconds(slowest.after), tone, notes)
    if cluster.takeovers:
        lasted = text.seconds(max(takeover.fault_lasted for takeover in cluster.takeovers))
        why = ["no failover manager recognized"] if cluster.failover_timeout == 0 else setting
        return Tile("New leader", "None", tone_of(limit, affected=True), fit_notes(f"within {lasted}", *why))
    if changes := [change for change in result.leader_changes if change.to]:
        return Tile("Leader changes", f"{len(changes):,}", "plain", [f"{cluster.leader} → {changes[-1].to}"])
    note = f"again after {elections}" if cluster.elections else "no other node took over"
    return Tile("Leader", cluster.leader, "plain", [note])


def reads(result: Result, cluster: Cluster) -> Tile:
    """Returns the tile on whether reads were consistent, or without reads on whether the replicas agree."""
    wrong = [
        check
        for check in result.checks
        if check.verdict is Verdict.VIOLATED and {finding["kind"] for finding in check.findings} != {"lost"}
    ]
    tone = "bad" if any(check.counted for check in wrong) else "warn"
    if cluster.stale_for:
        where = f", on {text.join(cluster.stale_on)}" if cluster.stale_on else ""
        return Tile(READS, "Stale", tone, [f"up to {text.seconds(cluster.stale_for)}{where}"])
    if wrong:
        return Tile(READS, "Inconsistent", tone, ["see the Data tab"])
    if not cluster.reads or any(replica.state == "differs" for replica in cluster.replicas):
        return _replicas(cluster)
    if not result.checks or result.checks[0].verdict is not Verdict.HELD:
        return _replicas(cluster)
    where = f"{'only ' if cluster.unused_nodes else ''}on {text.join(cluster.read_nodes)}"
    return Tile(READS, "Consistent", "ok", [where] if cluster.read_nodes else [])


def _replicas(cluster: Cluster) -> Tile:
    same, differing = cluster.replicas_that("same"), cluster.replicas_that("differs")
    if differing:
        return Tile("Replicas", "Differ", "bad", [f"on {text.join(differing)}"])
    unread = [replica.node for replica in cluster.replicas if replica.node not in same]
    if len(same) < 2:
        return Tile("Replicas", NOT_MEASURED, "unknown", [f"{text.join(unread)} not read"] if unread else [])
    if unread:
        agreeing = f"{len(same)} of {len(cluster.replicas)} agree"
        return Tile("Replicas", agreeing, "plain", [f"{text.join(unread)} not read"])
    return Tile("Replicas", "Agree", "ok", [f"read on all {len(same)} nodes"])
