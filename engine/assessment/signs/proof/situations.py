"""What must coincide with a fault for a finding to show, and whether a run had that."""

from collections.abc import Sequence
from typing import NamedTuple

from engine.assessment import paths, questions, rules
from engine.assessment.cluster import measured
from engine.assessment.questions import LIFECYCLE, Trait
from engine.assessment.result import Finding
from engine.assessment.signs.observations import Observation
from engine.journeys.passes import burst_log
from engine.judge.result import Fault, Result
from engine.target import WORKER


class Situation(NamedTuple):
    words: str  # complete `The fault must meet …`; empty if that is unknown
    times: int  # that it must occur: even a busy service is not in its critical section at every moment
    burst: str = ""  # of an experiment that brings it about
    hits_leader: bool = False
    doubt: str = ""  # why a pass may be luck, if there are no `words`
    success: str = ""  # what a run that met it has shown, if there are no `words`

    @property
    def clause(self) -> str:
        return self.doubt or f"the problem shows only if the fault coincides with {self.words}"


JOB, WRITE, REQUEST, FAILOVER, BUSY_FAILOVER = "job", "write", "request", "failover", "busy-failover"
CHANCE = "chance"  # the finding showed only in some runs, and no run can tell whether it met the cause
MARGIN = "margin"  # a limit was missed so narrowly that unchanged code may meet it
SITUATIONS = {
    CHANCE: Situation("", 1, doubt="the problem showed only in some runs"),
    MARGIN: Situation(
        "",
        1,
        doubt="the recovery time was close to its limit",
        success="Users recovered well within the limit",
    ),
    JOB: Situation("a job in progress", 3, burst_log.JOBS),
    WRITE: Situation("a write in progress", 3, burst_log.JOBS),
    REQUEST: Situation("open requests", 3, burst_log.REQUESTS),
    FAILOVER: Situation("the leader", 1, hits_leader=True),
    BUSY_FAILOVER: Situation("a leader with writes in progress", 5, burst_log.JOBS, hits_leader=True),
}
# These questions arrange their situation themselves, or hit many requests.
ARRANGED = LIFECYCLE | Trait.STOPS_REPLICATION | Trait.LOSES_RESPONSES | Trait.FILLS_DISK
MOMENT = 0.25  # seconds after an injection in which a request may still have come before the fault
SEVERAL = 3  # writes, from which on they were not merely in progress
MANY = 20  # the same for the operations of a workload, which has several clients


def get_situation(name: str) -> Situation:
    """Returns the situation with this name. An unknown name gets a placeholder that no run can meet."""
    return SITUATIONS.get(name, Situation("the same situation", 1))


def situation_needed(finding: Finding) -> str:
    """Returns what a fault must coincide with to show the finding, such as `write`, or ""."""
    if finding.situation is not None:
        return finding.situation
    traits = questions.get_question(finding.question).traits
    return WRITE if _is_of_data(finding) and Trait.ENDS_NODE in traits and not traits & ARRANGED else ""


def infer_situation(finding: Finding, observation: Observation) -> str:
    """Returns what the fault had to coincide with to show the finding, such as `job`, or ""."""
    if observation.step.writes_data:
        return _infer_for_store(finding, observation)
    if not _is_of_data(finding) or observation.traits & ARRANGED:
        return ""
    if not observation.result.open_work and _is_independent_of_timing(finding, observation):
        return ""
    if observation.has(Trait.HITS_LEADER) and finding.service == observation.dependency:
        return BUSY_FAILOVER
    return JOB if _may_be_of_worker(finding, observation) else WRITE


def _infer_for_store(finding: Finding, observation: Observation) -> str:
    """Returns the situation behind a few lost writes or wrong reads, which were in progress at the fault."""
    result = observation.result
    if rules.get_rule(finding.kind).category != rules.DATA or result.locks:  # a lock is always in use
        return ""
    is_loss = finding.is_about(rules.About.LOSSES)
    if (
        (measured.count_lost_writes(result) or 0)
        if is_loss
        else len(measured.classify_reads(result).anomalies)
    ) >= MANY:
        return ""
    is_of_failover = (
        is_loss and observation.has(Trait.NEEDS_FAILOVER) and has_failed_over(result, observation.fault)
    )
    return BUSY_FAILOVER if is_of_failover else WRITE


def _may_be_of_worker(finding: Finding, observation: Observation) -> bool:
    """Returns whether a worker that met the fault may have lost the data, and no store is known to have."""
    if finding.is_about(rules.About.STORE):
        return False
    callers = observation.step.callers if finding.is_about(rules.About.LOSSES) else ()
    suspects = (paths.service(observation.plan, name) for name in (finding.service, *callers))
    return any(
        each.kind == WORKER or (bool(each.depends_on) and paths.in_background(observation.plan, each.name))
        for each in suspects
    )


def _is_of_data(finding: Finding) -> bool:
    return bool(finding.effect) and not finding.call and rules.get_rule(finding.kind).category == rules.DATA


def _is_independent_of_timing(finding: Finding, observation: Observation) -> bool:
    """Returns whether the fault also spoiled writes that were complete before it, or began while it was active.

    Jobs that waited for a stopped worker don't count: the next pulse may have met them.
    """
    journeys = (journey.whole for journey in observation.journeys if journey.name == finding.journey)
    effects = [effect for journey in journeys for effect in journey.effects if effect.name == finding.effect]
    if any((effect.vanished or 0) >= SEVERAL for effect in effects):
        return True
    failed = paths.service(observation.plan, observation.dependency)
    is_own_loss = failed.kind == WORKER or failed.name == finding.service
    if (
        observation.has(Trait.ENDS_NODE)
        and is_own_loss
        and paths.in_background(observation.plan, failed.name)
    ):
        return False
    start = observation.fault.injected_at + MOMENT
    return sum(start < mark.at < observation.end for effect in effects for mark in effect.marks) >= SEVERAL


def situations_met(result: Result, faults: Sequence[Fault], journey: str, effect: str) -> tuple[str, ...]:
    """Returns each situation once for each fault that met it. An empty `journey` or `effect` stands for any."""
    return tuple(name for f in faults if not f.untested for name in _met_by(f, result, journey, effect))


def _met_by(fault: Fault, result: Result, journey: str, effect: str) -> list[str]:
    def has_effect(names: Sequence[str]) -> bool:
        return effect in names if effect else bool(names)

    work = [each for each in result.open_work if each.fault == fault.id and journey in ("", each.journey)]
    has_requests = any(each.has_requests for each in work)
    has_workload = not effect and bool(result.operations and result.operations.acknowledged)
    has_writes = has_workload or has_requests or any(has_effect(each.waiting) for each in work)
    occurred = {
        JOB: any(has_effect(each.in_progress) for each in work),
        WRITE: has_writes,
        # The extra requests dilute a share of errors, so a limit that was met proves too little.
        REQUEST: has_requests and not _has_failed_requests(result),
        FAILOVER: has_failed_over(result, fault),
        BUSY_FAILOVER: has_writes and has_failed_over(result, fault),
    }
    return [name for name, has_occurred in occurred.items() if has_occurred]


def _has_failed_requests(result: Result) -> bool:
    """Returns whether any request failed, including those that the figures on users leave out."""
    under_faults = (each for journey in result.journeys for each in journey.faults)
    return bool(result.users and result.users.failed) or any(each.first_failure for each in under_faults)


def has_failed_over(result: Result, fault: Fault) -> bool:
    return any(
        change.from_ in fault.nodes
        and change.to not in (None, change.from_)
        and (change.elected_at or 0.0) > fault.injected_at
        for change in result.leader_changes
    )
