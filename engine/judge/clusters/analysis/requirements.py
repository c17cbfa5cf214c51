"""What a pass requires of a cluster: the leader was really hit, another node took over, and the replicas agree."""

from collections.abc import Iterator, Sequence
from operator import attrgetter

from engine import faults
from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.availability.during_faults import steps
from engine.judge.clusters.analysis.shards import judge_shards
from engine.judge.clusters.analysis.words import describe_replica
from engine.judge.clusters.cluster_limits import FAILOVER
from engine.judge.expectations import not_tested
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.judge.result_parts.cluster_result import Cluster, Takeover
from engine.judge.users import fault_of, victims
from engine.records.verdict import Judgement, Verdict
from engine.target import blast_radius
from engine.target.topology import CLIENTS

REPLICAS = "replicas"
TAKES_WRITES = "another node takes writes during the fault"
MIN_ABSENCE = 4.9  # seconds; a kill or pause of less than 5 s tests the leader's return, not a failover


def judge_cluster(run: Recording, cluster: Cluster | None, ending: str, doubt: str) -> list[Judgement]:
    """Judges a cluster's replicas, shards and failover. `doubt` says why this host may have delayed that."""
    if cluster is None:
        return []
    judgements = [*_judge_replicas(run, cluster), *judge_shards(run, cluster.shards)]
    # Earlier releases did not record whether the service has a failover at all.
    if ending == "finished" and ("serving" in run.dataset or cluster.failover_timeout is not None):
        of_steps = filter(
            None, (_judge_step_failover(run, cluster, step, doubt) for step in steps(run.faults_on()))
        )
        judgements += sorted(of_steps, key=attrgetter("verdict"))[-1:]
    return judgements


def _judge_replicas(run: Recording, cluster: Cluster) -> Iterator[Judgement]:
    """Fails replicas that differ. An unread one is inconclusive only if a fault may have damaged its files."""
    expected = "each replica has the leader's data"
    if differing := [replica for replica in cluster.replicas if replica.state == "differs"]:
        line = describe_replica(max(differing, key=attrgetter("missing")))
        yield Judgement(REPLICAS, Verdict.VIOLATED, line, expected, f"{len(differing)} different")
        return
    damaged = {node for f in run.faults_on() if f.has(FaultTrait.DAMAGES_DATA) for node in f.nodes}
    if unread := [own for own in cluster.replicas if own.state != "same" and own.node in damaged]:
        yield Judgement(REPLICAS, Verdict.UNKNOWN, describe_replica(unread[0]), expected, "not tested")


def _judge_step_failover(
    run: Recording, cluster: Cluster, step: Sequence[Fault], doubt: str
) -> Judgement | None:
    """Judges the failover under a step's faults by the best of them. None if the step tests no failover."""
    planned = fault_of(run, step[0])
    if planned is None or not planned.needs_leader() or run.experiment.expect.leader_changes == 0:
        return None
    if _missed_leader(run, cluster, planned, step[0]):
        why = f"the fault hit {text.join(step[0].nodes)}, but {cluster.leader} was the leader"
        return not_tested(FAILOVER, why, TAKES_WRITES)
    takeovers = {takeover.fault: takeover for takeover in cluster.takeovers}
    judgements = [
        _judge_failover(run, cluster, fault, takeovers[fault.id], doubt)
        for fault in step
        if fault.id in takeovers and _tests_failover(run, cluster, fault, takeovers[fault.id])
    ]
    return min(judgements, key=attrgetter("verdict"), default=None)


def _missed_leader(run: Recording, cluster: Cluster, planned: faults.Fault, fault: Fault) -> bool:
    is_first_on_leader = fault.id == run.faults[0].id and planned.nodes == ["leader"]
    return is_first_on_leader and cluster.leader not in (None, *fault.nodes)


def _tests_failover(run: Recording, cluster: Cluster, fault: Fault, takeover: Takeover) -> bool:
    ended = fault.injected_at + takeover.fault_lasted
    beside = (f for f in run.faults if f.injected_at < ended and (f.healing_at or ended) > fault.injected_at)
    hit = {
        (other.service, node)
        for other in beside
        if not _is_of_host(run, other)
        for node in victims(run, other)
    }
    if fault.untested or hit != {("", takeover.from_)}:
        return False  # the other nodes may lack a majority
    if links := run.blocked_links(fault):
        return all((to, source) in links for source, to in links)  # a leader may outlast a one-way partition
    is_away = takeover.fault_lasted >= MIN_ABSENCE or _awaits_new_leader(run, fault)
    return fault.has(FaultTrait.ABSENT) and is_away and cluster.failover_timeout != 0


def _awaits_new_leader(run: Recording, fault: Fault) -> bool:
    """Returns whether the experiment asks for a failover, however soon a supervisor restarts the leader."""
    planned = fault_of(run, fault)
    return any(
        step.fault is planned and step.until and step.until.new_leader for step in run.experiment.faults
    )


def _is_of_host(run: Recording, fault: Fault) -> bool:
    """Returns whether the fault hit other nodes on the leader's host, which a failover must survive."""
    planned = fault_of(run, fault)
    return bool(planned and blast_radius.most_beside_leader(planned.nodes))


def _judge_failover(
    run: Recording, cluster: Cluster, fault: Fault, takeover: Takeover, doubt: str
) -> Judgement:
    if why := _why_not_cut_off(run, fault, takeover.from_):
        return not_tested(FAILOVER, f"{why}. Use topology: leader-alone", TAKES_WRITES)
    if takeover.took_writes:
        line = f"{takeover.to} took over after {text.seconds(takeover.after)}"
        return Judgement(FAILOVER, Verdict.HELD, line, TAKES_WRITES, line)
    if takeover.after is not None and takeover.after < takeover.fault_lasted:
        return not_tested(
            FAILOVER, f"the new leader {takeover.to} took no write during the fault", TAKES_WRITES
        )
    line, timeout = f"No failover within {text.seconds(takeover.fault_lasted)}", cluster.failover_timeout
    if takeover.is_late:
        line += f" ({takeover.to} became the leader only after the fault)"
    if fault.started_by_rollback is False and (timeout is None or timeout > takeover.fault_lasted):
        why = f"the supervisor of {takeover.from_} restarted it first. Cut the leader off to test a failover"
    elif timeout is None:
        why = "the cluster's timeout is unknown. Try a longer fault"
    elif timeout == 0:
        why = "no failover manager was recognized"
    elif timeout > takeover.fault_lasted:
        why = f"the cluster may need {text.seconds(timeout)}. Make the fault longer"
    elif doubt:
        why = doubt
    else:
        return Judgement(FAILOVER, Verdict.VIOLATED, line, TAKES_WRITES, "no failover")
    return Judgement(FAILOVER, Verdict.UNKNOWN, f"{line}: {why}", TAKES_WRITES, "not tested")


def _why_not_cut_off(run: Recording, fault: Fault, leader: str) -> str:
    """Returns why a partition did not cut the leader off from its peers while clients reached it, or "".

    Only then can a leader accept writes that will be lost.
    """
    blocked = {to for source, to in run.blocked_links(fault) if source == leader}
    if blocked == {CLIENTS}:
        return f"{leader} still reached its peers"
    return f"no client could reach {leader}" if CLIENTS in blocked else ""
