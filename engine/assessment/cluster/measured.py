"""What one run under a workload shows about writes, reads and nodes."""

from typing import NamedTuple

from engine.assessment import questions
from engine.faults import FaultTrait
from engine.judge.availability import workload_recovery
from engine.judge.availability.node_recovery import NAME as NODES
from engine.judge.availability.node_recovery import OTHERS
from engine.judge.clusters import catch_up, single_leader, timeline
from engine.judge.histories.anomalies import is_stale_read
from engine.judge.result import Result
from engine.judge.result_parts.cluster_result import CatchUp
from engine.records.verdict import Finding, Verdict

CORRECT, STALE, UNCOMMITTED, WRONG = "correct", "stale", "uncommitted", "wrong"
OF_RECOVERY = (NODES, OTHERS, single_leader.AS_BEFORE, workload_recovery.RECOVERED, catch_up.NAME)


class Pause(NamedTuple):
    """The longest time without an acknowledged write."""

    duration: float
    resumed: bool
    in_doubt: bool
    after_rollback: float | None  # None unless it lasted until the fault was rolled back
    restart_wait: float = 0.0  # seconds of it in which a supervisor delayed the restart of a node


class Reads(NamedTuple):
    state: str = ""  # CORRECT, STALE, UNCOMMITTED or WRONG; empty if no read was checked
    anomalies: tuple[Finding, ...] = ()
    stale_for: float = 0.0


def longest_write_pause(result: Result) -> Pause | None:
    """Returns the longest time without writes. For a single server, that is its clients' outage."""
    recovery = result.user_recovery
    if result.cluster:
        if not (own := result.cluster.pause):
            return None
        start, duration, resumed, in_doubt = own.start, own.duration, own.resumed, own.in_doubt
    elif outages := recovery.outages:
        last = outages[-1]
        start, resumed, in_doubt = outages[0].start, last.end is not None, recovery.in_doubt
        duration = (last.end or result.duration or start) - start
    else:
        return None
    end = start + duration
    undone = (
        fault for fault in result.faults if not fault.has(FaultTrait.FAILS_OVER | FaultTrait.HANDS_OVER)
    )
    rollbacks = (fault.healing_at + fault.own_wait for fault in undone if fault.healing_at)
    after = next((end - at for at in rollbacks if start < at < end), None)
    waits = (
        min(end, fault.healing_at + fault.own_wait) - max(start, fault.healing_at)
        for fault in result.faults
        if fault.healing_at
    )
    return Pause(duration, resumed, in_doubt, after, max([0.0, *waits]))


def name_rollback(question: str) -> str:
    """Names the rollback of a question's fault, to follow the word "after"."""
    traits = questions.get_question(question).traits
    if questions.Trait.ENDS_NODE in traits:
        return "the restart"
    if questions.Trait.FREEZES_NODE in traits:
        return "the freeze ended"
    if questions.Trait.STALLS_DISK in traits:
        return "the stall ended"
    return "the partition ended" if questions.Trait.ISOLATES in traits else "the failure ended"


def two_leader_seconds(result: Result) -> float:
    """Returns the seconds of the longest period with two leaders on the run's timeline, or 0."""
    periods = timeline.two_leaders(result, result.duration or 0.0)
    return round(max((period.end - period.start for period in periods), default=0.0), 6)


def successive_leaders(result: Result) -> tuple[str, ...]:
    """Returns the run's leaders in order. A successor that took writes counts even without a majority."""
    if not (result.cluster and (first := result.cluster.leader)):
        return ()
    if changes := [change.to for change in result.leader_changes if change.to]:
        return first, *changes
    successors = [each.to for each in result.cluster.takeovers if each.to and each.took_writes]
    return (first, *successors, first) if successors else (first,)


def count_lost_writes(result: Result) -> int | None:
    """Returns the number of lost writes, or None if the data was not read at the end."""
    return result.operations.lost if result.operations and result.operations.acknowledged else None


def classify_reads(result: Result) -> Reads:
    """Returns whether reads were correct, stale, uncommitted or wrong. Lost writes have their own figure, so a read that
    lacks only those is correct.
    """
    if result.locks:
        return Reads()
    violated = (check for check in result.checks if check.verdict is Verdict.VIOLATED)
    anomalies = tuple(each for check in violated for each in check.findings if each["kind"] != "lost")
    stale_for = result.cluster.stale_for if result.cluster else 0.0
    stale = tuple(filter(is_stale_read, anomalies))
    if stale or stale_for:
        return Reads(STALE, stale, stale_for)
    if wrong := tuple(each for each in anomalies if each["kind"] != "vanished"):
        return Reads(WRONG, wrong)
    if anomalies:
        return Reads(UNCOMMITTED, anomalies)
    return Reads(CORRECT if result.checks and result.checks[0].verdict is not Verdict.UNKNOWN else "")


def why_not_recovered(result: Result) -> str:
    """Returns "" if writes, nodes and leaders were as before at the end."""
    failed = (each for each in result.expectations if each.verdict is Verdict.VIOLATED)
    broken = (
        each for each in result.evidence if each.name == "recovery" and each.verdict is Verdict.VIOLATED
    )
    why = next((each for each in failed if each.name in OF_RECOVERY), None) or next(broken, None)
    return why.headline.rstrip(".") if why else ""


def nodes_behind(result: Result) -> list[CatchUp]:
    return [each for each in result.catch_ups if each.at is None]


def nodes_back_after(result: Result) -> float | None:
    """Returns the seconds from the start of the rollback until the slowest node worked, and had caught up."""
    rollbacks = [fault.healing_at + fault.own_wait for fault in result.faults if fault.healing_at]
    ends = [*(node.recovered_at for node in result.nodes), *(each.at for each in result.catch_ups)]
    times = [end - max(rollbacks) for end in ends if end and rollbacks]
    if nodes_behind(result):
        return None
    return max(times) if times and max(times) > 0 and not why_not_recovered(result) else None


def compares_clients(question: str) -> bool:
    """Returns whether the write pauses of kept and of new connections are comparable under this question.

    They are if they have the same cause, and there is a leader to find.
    """
    traits = questions.get_question(question).traits
    is_hidden = traits == questions.Trait.HITS_COORDINATOR
    return not (is_hidden or questions.Trait.REPEATS_FAILOVER in traits)


def may_block_only_new(question: str) -> bool:
    """Returns whether the store itself may keep new connections from writing, while open ones can."""
    return (
        not compares_clients(question)
        or questions.Trait.STALLS_DISK in questions.get_question(question).traits
    )


def is_alone(result: Result, nodes: int) -> bool:
    """Returns whether a fault ended all nodes, so that none could take over."""
    own = (fault for fault in result.faults if not fault.service)
    return any(fault.has(FaultTrait.ENDS_NODE) and len(fault.nodes) >= nodes for fault in own)
