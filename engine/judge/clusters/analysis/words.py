"""What happened to the writes, the leader and the replicas of a cluster, in sentences."""

from engine.formats import text
from engine.judge import users
from engine.judge.clusters.analysis.shards import describe_shards
from engine.judge.recording import Recording
from engine.judge.result import Operations, Result
from engine.judge.result_parts import power_result
from engine.judge.result_parts.clients_result import ApplicationClients
from engine.judge.result_parts.cluster_result import Cluster, Replica


def when(run: Recording, cluster: Cluster) -> str:
    """Words the run's faults as a clause, such as `when the leader n3 was killed`."""
    hit_leaders = {takeover.fault: (takeover.from_,) for takeover in cluster.takeovers}
    clauses = set()
    for fault in run.faults:
        nodes, words = users.victims(run, fault), users.words_of(run, fault)
        subject = ""
        if nodes == hit_leaders.get(fault.id) or (len(run.faults) == 1 and nodes == (cluster.leader,)):
            subject = f"the leader {nodes[0]}" if len(run.faults) == 1 else "the leader"
        elif len(nodes) == len(run.faults) == 1 and cluster.leader:
            subject = f"the follower {nodes[0]}"
        if subject and not fault.service and words.subject == nodes[0]:
            words = users.fault_words(
                users.kind_of(run, fault), run.target.name, [subject], len(cluster.nodes)
            )
        clauses.add(words.clause)
    return clauses.pop() if len(clauses) == 1 else f"during {len(run.faults)} faults"


def losses(run: Recording, cluster: Cluster | None, operations: Operations) -> list[str]:
    """Returns versions of the headline for lost writes, with ever fewer details."""
    lost, total = operations.lost or 0, text.count(operations.acknowledged or 0, "acknowledged write")
    if operations.gone:
        return [f"The {operations.gone} is gone, and all {total} were lost"]
    line = f"{lost:,} of {total} {'was' if lost == 1 else 'were'} lost"
    return [f"{line} {when(run, cluster)}", line] if cluster and run.faults else [line]


def sentences(run: Recording, cluster: Cluster, operations: Operations | None) -> list[str]:
    """Returns versions of the headline about writes and the leader, with ever fewer details."""
    writes, data = _describe_writes(cluster), _describe_losses(operations)
    rollback = max(fault.healing_at or run.at(run.end) for fault in run.faults)
    is_later = cluster.pause and cluster.pause.start > rollback
    first = f"{writes} {'after the rollback' if is_later else when(run, cluster)}"
    both = (
        ", and ".join(filter(None, [leader, data]))
        if (leader := _describe_takeover(cluster))
        else text.capitalize(data)
    )
    details = ((first, both), (first, text.capitalize(data)), (writes, text.capitalize(data)))
    return [". ".join(filter(None, parts)) for parts in details]


def _describe_writes(cluster: Cluster) -> str:
    if (pause := cluster.pause) is None:
        failed = cluster.failed_writes
        return f"Writes continued with {text.count(failed, 'failure')}" if failed else "Writes continued"
    if not pause.resumed:
        return "Writes stopped and did not resume"
    return f"Writes stopped for {'up to ' if pause.in_doubt else ''}{text.seconds(pause.duration)}"


def _describe_takeover(cluster: Cluster) -> str:
    successors = [takeover.to for takeover in cluster.takeovers if takeover.to]
    if len(successors) > 1:
        return f"Another node took over {len(successors)} times"
    if successors:
        is_late = any(takeover.is_late for takeover in cluster.takeovers)
        return f"{successors[0]} took over{' only after the fault' if is_late else ''}"
    if cluster.takeovers:
        return "No other node took over"
    return f"The cluster had {text.count(cluster.elections, 'election')}" if cluster.elections else ""


def _describe_losses(operations: Operations | None) -> str:
    if not operations or not operations.acknowledged or operations.lost is None:
        return ""
    if operations.lost:
        return f"{text.count(operations.lost, 'write')} {'was' if operations.lost == 1 else 'were'} lost"
    return "each key has its last write" if operations.overwritten else "nothing was lost"


def describe_replica(replica: Replica) -> str:
    """Returns a sentence on a replica that differs or was not compared."""
    if replica.state == "differs" and replica.missing:
        return f"Replica {replica.node} lacks {text.count(replica.missing, 'acknowledged write')}"
    if replica.state == "differs":
        return f"Replica {replica.node} has different data than the leader"
    if replica.state == "behind":
        return f"Replica {replica.node} was still catching up, so it was not compared"
    return f"Replica {replica.node} was not read: {replica.why.rstrip('.')}"


def claims(result: Result) -> list[str]:
    """Returns sentences on how far the data was checked: which replicas were read, and which nodes were used."""
    if (cluster := result.cluster) is None:
        return []
    lines = _describe_test_clients(result.application_clients) if result.application_clients else []
    lines += describe_shards(cluster, has_faults=bool(result.faults))
    if len(same := cluster.replicas_that("same")) > 1:
        lines.append(f"Replicas {text.join(same)} were each read at the end, and have the same data")
    unsupported = [replica for replica in cluster.replicas if replica.state == "unsupported"]
    lines += [describe_replica(own) for own in cluster.replicas if own.state not in ("same", "unsupported")]
    if unsupported:
        names = text.join([replica.node for replica in unsupported])
        lines.append(f"The data on {names} was not compared: {unsupported[0].why.rstrip('.')}")
    if cluster.unused_nodes:
        used = [node for node in cluster.nodes if node in (*cluster.read_nodes, *cluster.write_nodes)]
        lines.append(
            f"Operations went only to {text.join(used)}. "
            f"To test {text.join(cluster.unused_nodes)} too, use more clients or placement: rotate"
        )
    return [f"{line}." for line in lines]


def _describe_test_clients(clients: ApplicationClients) -> list[str]:
    """Returns sentences on the test clients. A shared link has no `words`, since they name addresses."""
    lines = [f"Test clients wrote with {clients.words}"] if clients.words else []
    for who, pause in (("New connections", clients.new.pause), ("Open connections", clients.kept.pause)):
        if pause:
            broken = "" if pause.resumed else ", and stayed broken"
            lines.append(f"{who} could not write for {text.seconds(pause.duration)}{broken}")
    return lines


def how_lost(result: Result) -> str:
    """Explains the lost writes in a sentence or two; empty if the cause was not seen."""
    return (result.cluster.explanation if result.cluster else "") or power_result.explanation(result)


def summary_lines(result: Result) -> list[str]:
    """Returns, for the terminal, what a report shows about the cluster beside its tiles."""
    if (cluster := result.cluster) is None:
        return []
    lines = [f"{cluster.leader} was the leader at first."] if cluster.leader else []
    for change in result.leader_changes:
        if change.to:
            lines.append(f"{change.to} replaced {change.from_} at {text.seconds(change.elected_at)}.")
    if cluster.elections and cluster.elections > sum(bool(change.to) for change in result.leader_changes):
        lines.append(f"The cluster had {text.count(cluster.elections, 'election')}.")
    for split in result.split_brain:
        until = "the end" if split.to is None else text.seconds(split.to)
        lines.append(
            f"{text.join(split.nodes)} both claimed to be the leader from {text.seconds(split.from_)} to {until}."
        )
    return [*lines, *filter(None, [cluster.explanation]), *claims(result)]
