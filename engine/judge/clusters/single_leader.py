"""Did a service have two leaders at once, and are its leaders and followers at the end as before the faults?"""

from collections.abc import Sequence

from engine import kinds, managers
from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.clusters.leadership import leaders, strays
from engine.judge.recording import Recording
from engine.judge.result import Fault, LeaderView, SplitBrain
from engine.probes import leadership_of
from engine.records.samples import WRITE, Outcome
from engine.records.verdict import Judgement, Verdict
from engine.workloads import Workload

AT_ONCE, AS_BEFORE = "one leader", "leaders"
SETTLING = 0.5  # seconds by which a node's view may be later than its role
MAX_STEP_DOWN = 15.0  # seconds in which a manager notices that its node is no longer the leader


def judge_single_leader(
    run: Recording, views: Sequence[LeaderView], splits: Sequence[SplitBrain]
) -> list[Judgement]:
    """Judges whether there were two leaders at once. It needs exactly one at first, unlike a Redis Cluster."""
    if len(leaders(views, run.at(run.first_injection))) != 1:
        return []
    expected = "one leader at a time"
    splits = [split for split in splits if _is_harmful(run, split)]
    if not splits:
        return [Judgement(AT_ONCE, Verdict.HELD, "Never two leaders at once", expected, "1 leader")]
    split = max(splits, key=lambda each: (not _is_detail(run, each, views), _split_duration(run, each)))
    lasted = text.seconds(_split_duration(run, split))
    why, verdict = f"Two leaders for {lasted}: {text.join(split.nodes)}", Verdict.VIOLATED
    if _is_usual_return(run, split):
        why, verdict = (
            f"{why}, until the {managers.usual(run.target.kind).coordinator} demoted one",
            Verdict.HELD,
        )
    elif _is_detail(run, split, views):
        why, verdict = f"{why}, until the former leader stepped down", Verdict.HELD
    return [Judgement(AT_ONCE, verdict, why, expected, f"2 leaders for {lasted}")]


def why_demoted(faults: Sequence[Fault], kind: str) -> str:
    """Returns a sentence if a manager left a second leader, so that the rollback had to demote it."""
    if not (nodes := sorted({node for fault in faults for node in fault.demoted})):
        return ""
    return f"The {managers.usual(kind).coordinator} did not demote {text.join(nodes)} after a restart, so chaosboard did"


def _is_detail(run: Recording, split: SplitBrain, views: Sequence[LeaderView]) -> bool:
    """Returns whether two leaders were harmless: the old one had not yet learned of the failover, and took no write.

    Without a workload, the writes are unknown. Then only a short overlap after the node's return is harmless.
    """
    if _is_usual_return(run, split):
        return True
    earlier = [fault for fault in run.faults_on() if fault.injected_at <= split.from_]
    if not earlier or split.to is None or split.sure:
        return False
    last = max(earlier, key=lambda fault: fault.injected_at)
    former = set(leaders(views, last.injected_at - SETTLING)) & set(split.nodes) & set(last.nodes)
    if len(former) != 1:
        return False
    if not run.experiment.workload:
        has_returned = last.healing_at is not None and last.healing_at <= split.from_
        return has_returned and _split_duration(run, split) < MAX_STEP_DOWN
    return not _took_writes(run, run.experiment.workload[1], former.pop(), split.from_, split.to)


def _took_writes(run: Recording, workload: Workload, node: str, start: float, end: float) -> bool:
    """Returns whether the node acknowledged a write in that time, or left one unanswered, which it may have applied.

    A balancer hides which node answered, so a lost write of that time counts as well.
    """
    ops, number = run.operation_samples, [each.name for each in run.target.nodes].index(node) + 1
    writes = ops[(ops["node"] >= WRITE) & (ops["probe"] == number)]
    ended = writes["scheduled"] + writes["latency"]
    lost = [op.completed or 0 for op in workload.lost_writes(run.history)] if run.history else []
    acknowledged = map(run.at, [*ended[writes["status"] == Outcome.OK].tolist(), *lost])
    given_up = map(run.at, ended[writes["status"] == Outcome.INFO].tolist())
    return any(start - SETTLING < at < end for at in acknowledged) or any(
        start + SETTLING < at < end for at in given_up
    )


def _is_usual_return(run: Recording, split: SplitBrain) -> bool:
    """Returns whether a restarted node was the second leader, for no longer than its manager needs."""
    earlier = [fault for fault in run.faults_on() if fault.injected_at <= split.from_]
    if (
        not earlier
        or split.to is None
        or _split_duration(run, split) >= managers.usual(run.target.kind).demotes_within
    ):
        return False
    last = max(earlier, key=lambda fault: fault.injected_at)
    return last.has(FaultTrait.ENDS_NODE) and not last.demoted and not set(last.nodes).isdisjoint(split.nodes)


def _split_duration(run: Recording, split: SplitBrain) -> float:
    return (max(run.at(run.end), split.from_) if split.to is None else split.to) - split.from_


def _is_harmful(run: Recording, split: SplitBrain) -> bool:
    """Returns whether two leaders' overlap counts. A deposed leader that needs a quorum acknowledges nothing.

    So its claim only counts within one term.
    """
    leadership = leadership_of(run.target)
    if leadership and _split_duration(run, split) < leadership.overlap:
        return split.sure
    return not any(
        fault.name in kinds.facts_of(run.target.kind).promoting_faults
        and fault.injected_at <= split.from_ <= (fault.healed_at or split.from_)
        for fault in run.faults_on()
    )


def judge_leaders_restored(run: Recording, views: Sequence[LeaderView]) -> list[Judgement]:
    """Judges whether leaders and followers are as before the faults, if a leader was known then."""
    before, now = leaders(views, run.at(run.first_injection)), leaders(views, run.at(run.end))
    if not before:
        return []
    expected = text.count(len(before), "leader")
    if why := why_demoted(run.faults_on(), run.target.kind):
        return [Judgement(AS_BEFORE, Verdict.VIOLATED, why, expected, "2 leaders")]
    early, late = ([v for v in views if v.at <= run.at(ns)] for ns in (run.first_injection, run.end))
    alone = strays(early, late)
    if run.recovered or (len(now) == len(before) and not alone):
        return [Judgement(AS_BEFORE, Verdict.HELD, f"{expected}, as before", expected, expected)]
    if len(now) == len(before):
        why = f"{text.join(alone)} followed a leader before, but not after"
        return [Judgement(AS_BEFORE, Verdict.VIOLATED, why, expected, f"{len(alone)} not following")]
    found = f"{text.count(len(now), 'leader')} ({text.join(now)})" if now else "no leader"
    why = f"{text.capitalize(found)} after the run, {len(before)} before"
    return [Judgement(AS_BEFORE, Verdict.VIOLATED, why, expected, found)]
