"""How the shards with test writes of their own fared: whether they kept taking writes, and whether they lost any."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from engine.formats import text
from engine.judge.clusters.analysis.application_clients import longest_pause
from engine.judge.recording import Recording
from engine.judge.result import Operations
from engine.judge.result_parts.cluster_result import Cluster, Shard
from engine.judge.users import victims
from engine.records import samples
from engine.records.samples import SHARD_ERRORS, SHARD_OPERATIONS, Outcome
from engine.records.verdict import Judgement, Verdict
from engine.target import Target, normalize_address

BEHIND_ROUTER = "behind a router"  # instead of an address, which shared reports must not show


def read_shards(run: Recording) -> tuple[Shard, ...]:
    if not (states := run.dataset.get("shards")):
        return ()
    ops, errors = (
        samples.load(run.directory / SHARD_OPERATIONS),
        samples.strings(run.directory / SHARD_ERRORS),
    )
    shards = []
    for number, state in enumerate(states):
        writes = ops[ops["probe"] == number]
        is_good = writes["status"] == Outcome.OK
        is_early = writes["scheduled"] + writes["latency"] < run.first_injection
        had_worked = bool((is_good & is_early).any())
        failed = writes[~is_good & ~is_early] if had_worked else writes[~is_good]
        leader, was_hit = _identify_leader(run, state["leader"])
        shard = Shard(
            name=state["name"],
            leader=leader if had_worked else None,
            was_hit=was_hit,
            acknowledged=int(is_good.sum()),
            lost=state["lost"],
            failed_writes=len(failed),
            pause=longest_pause(run, writes) if had_worked else None,
            error=errors[int(np.bincount(failed["error"]).argmax())] if len(failed) else "",
        )
        shards.append(shard)
    return tuple(shards)


def _identify_leader(run: Recording, leader: str) -> tuple[str, bool | None]:
    """Returns the name of a shard's leader, given by name or address, and whether it had a fault, if known."""
    if not leader or any(node.name == leader for node in run.target.nodes):
        return leader, any(leader in victims(run, fault) for fault in run.faults_on())
    stores = [service for service in run.watched if service.kind == run.target.kind]
    for service in stores:
        if name := _name_at(service, leader):
            return name, any(name in fault.nodes for fault in run.faults_on(service.name))
    leaders = [state["leader"] for state in run.dataset["shards"]]
    unplaced = [service for service in stores if not any(_name_at(service, each) for each in leaders)]
    return BEHIND_ROUTER, None if any(run.faults_on(service.name) for service in unplaced) else False


def _name_at(service: Target, address: str) -> str:
    """Returns the name of the node that has this address, or ""."""
    for node in service.nodes:
        if address and normalize_address(address) in map(
            normalize_address, (node.address, node.own_address, *node.aliases)
        ):
            return node.name
    return ""


def add_shard_losses(operations: Operations, shards: Sequence[Shard]) -> Operations:
    """Counts the writes of each shard that has lost any among those of the workload."""
    losing = [shard for shard in shards if shard.lost]
    if not losing or operations.gone:
        return operations
    written, lost = sum(shard.acknowledged for shard in losing), sum(shard.lost or 0 for shard in losing)
    return replace(
        operations,
        attempted=(operations.attempted or 0) + written,
        acknowledged=(operations.acknowledged or 0) + written,
        checked=None if operations.checked is None else operations.checked + written,
        read_back=None if operations.read_back is None else operations.read_back + written - lost,
        lost=(operations.lost or 0) + lost,
        lost_span=None,  # the times of these writes are not recorded
    )


def judge_shards(run: Recording, shards: Sequence[Shard]) -> list[Judgement]:
    """Fails the run if a shard lost writes, which no checker sees, unless a limit on losses judges that."""
    if run.experiment.limits.limits_loss or not (lost := sum(each.lost or 0 for each in shards)):
        return []
    losing = text.count(sum(bool(each.lost) for each in shards), "shard")
    line = f"{text.count(lost, 'acknowledged write')} lost on {losing}"
    return [Judgement("shards", Verdict.VIOLATED, line, "no shard loses a write", f"{lost:,} lost")]


def summarize_healthy_shards(shards: Sequence[Shard]) -> str:
    """Returns a clause about the shards whose leader had no fault, or "" if there is none."""
    if not (healthy := [shard for shard in shards if _is_healthy(shard)]):
        return ""
    pauses = [shard.pause for shard in healthy if shard.pause]
    subject = text.count(len(pauses) or len(healthy), "healthy shard")
    if any(not pause.resumed for pause in pauses):
        return f"writes to {subject} stopped, and did not resume"
    if pauses:
        return f"writes to {subject} stopped for {text.seconds(max(pause.duration for pause in pauses))}"
    if failed := sum(shard.failed_writes for shard in healthy):
        return f"{text.count(failed, 'write')} to healthy shards failed"
    return f"{subject} kept working"


def describe_shards(cluster: Cluster, *, has_faults: bool) -> list[str]:
    """Returns sentences, without their periods, on how the shards with test writes fared."""
    if cluster.why_no_shards:
        return [f"No shard got test writes beside the workload{_error_suffix(cluster.why_no_shards)}"]
    if not (shards := cluster.shards):
        return []
    lines = [
        f"{text.count(sum(bool(each.leader) for each in shards), 'shard')} got test writes beside the workload"
    ]
    if has_faults and (summary := summarize_healthy_shards(shards)):
        error = next((each.error for each in shards if _is_healthy(each) and each.error), "")
        lines.append(text.capitalize(summary) + _error_suffix(error))
    for shard in shards:
        if not shard.leader:
            lines.append(
                f"The shard with {shard.name} took no write before the fault{_error_suffix(shard.error)}"
            )
        elif shard.lost is None:
            lines.append(f"The shard with {shard.name} could not be read at the end")
        elif shard.lost:
            total = text.count(shard.acknowledged, "acknowledged write")
            lines.append(f"The shard with {shard.name} lost {shard.lost:,} of {total}")
        if shard.leader and shard.was_hit is None:
            fared = f"stopped for {text.seconds(shard.pause.duration)}" if shard.pause else "continued"
            lines.append(
                f"Writes to the shard with {shard.name} {fared}. "
                "It is unknown whether a fault hit that shard, since no node has the address of its leader"
            )
    return lines


def _is_healthy(shard: Shard) -> bool:
    return bool(shard.leader) and shard.was_hit is False


def _error_suffix(error: str) -> str:
    return f": “{error.rstrip('.')}”" if error else ""
