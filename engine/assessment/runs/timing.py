"""Which findings of an ordinary run depend on timing, and how its experiment recreates their situation."""

from dataclasses import replace

from engine.assessment.plan_parts import Trial
from engine.assessment.result import Finding
from engine.assessment.rules import About
from engine.assessment.runs import failures
from engine.assessment.runs.record import RunRecord
from engine.assessment.signs.proof import roles, situations
from engine.experiment import Experiment, Step
from engine.faults import FaultTrait
from engine.journeys.passes import burst_log
from engine.judge.headline import rank_of
from engine.judge.result import Fault, Result
from engine.judge.users import AFTER_ROLLBACK, RECOVER
from engine.target import WORKER

ANY_NODE = ["one"]
ON_ERRORS = (
    "impact",
    "availability",
    "availability during faults",
)  # limits that one failed request can break
MAX_OPEN = 5  # requests of a journey that one node may have open by chance
BRIEF = 0.5  # seconds of a workload's writes, which may all have been in progress at once
NARROW_PASS, NARROW_MISS = 0.75, 2.0  # times a limit; unchanged, one failover took from 7.6 to 12.7 s


def situation_of(finding: Finding, record: RunRecord) -> str:
    if moment := _moment_of(finding, record):
        return moment
    return situations.MARGIN if not finding.step and _is_close_to_limit(finding, record) else ""


def _is_close_to_limit(finding: Finding, record: RunRecord) -> bool:
    """Returns whether the users' recovery time was so near the finding's limit that chance may decide."""
    expect, recovery = record.experiment.expect, record.result.user_recovery
    times = {
        RECOVER: (recovery.time_to_recover_from_injected, record.experiment.limits.rto),
        AFTER_ROLLBACK: (recovery.time_to_recover_from_healed, expect.users_recover_after_rollback),
    }
    names = (each.name for each in record.result.expectations if failures.limit_of(each) == finding.limit)
    took, limit = times.get(next(names, ""), (None, None))
    return bool(took and limit and NARROW_PASS * limit < took < NARROW_MISS * limit)


def _moment_of(finding: Finding, record: RunRecord) -> str:
    """Returns what the fault must meet to show the finding, such as a write or a failover, or ""."""
    result = record.result
    if finding.effect or finding.is_risk:
        return finding.situation or ""
    has_failed_over = any(situations.has_failed_over(result, fault) for fault in result.faults)
    is_sudden = any(fault.has(FaultTrait.ENDS_NODE) for fault in result.faults)
    if is_sudden and finding.is_about(About.STORE) and _lost_few(result):
        return situations.BUSY_FAILOVER if has_failed_over else situations.WRITE
    if has_failed_over and any(map(_may_stop_leader, record.experiment.faults)):
        return situations.FAILOVER
    if not is_sudden or not finding.is_about(About.LIMIT):
        return ""
    if _has_wrong_data(result) and not finding.limit:
        if any(_spoiled_new_writes(record, fault) for fault in result.faults):
            return ""
        return situations.JOB if any(each.kind == WORKER for each in record.services) else situations.WRITE
    return situations.REQUEST if _cut_off_requests(record) else ""


def _has_wrong_data(result: Result) -> bool:
    return any(effect.wrong for journey in result.journeys for effect in journey.effects)


def _spoiled_new_writes(record: RunRecord, fault: Fault) -> bool:
    """Returns whether several writes went wrong that began while a store was down, which rules out luck."""
    failed = record.service(fault.service)
    if failed.kind == WORKER or failed.depends_on:  # it may have met their jobs only after its restart
        return False
    start, end = fault.injected_at + situations.MOMENT, fault.healed_at or fault.injected_at
    effects = (effect for journey in record.result.journeys for effect in journey.effects)
    return any(sum(start < mark.at < end for mark in each.marks) >= situations.SEVERAL for each in effects)


def _lost_few(result: Result) -> bool:
    if not (result.operations and result.duration):
        return False
    rate = (result.operations.acknowledged or 0) / result.duration
    return (result.operations.lost or 0) < BRIEF * rate


def _may_stop_leader(step: Step) -> bool:
    """Returns whether chance picks the fault's node, and a leader with this fault must be replaced."""
    return step.fault.nodes == ANY_NODE and FaultTrait.NO_ANSWER in step.fault.traits


def _cut_off_requests(record: RunRecord) -> bool:
    """Returns whether so few requests failed that they may just have been open when a node ended."""
    users = record.result.users
    if not (users and users.failed and users.source == "journeys"):
        return False
    if any(rank_of(missed) not in ON_ERRORS for missed in failures.missed_by_service(record.result)[:1]):
        return False
    nodes = sum(len(fault.nodes) for fault in record.result.faults)
    return record.experiment.burst == burst_log.REQUESTS or users.failed <= MAX_OPEN * nodes


def recreate_situation(experiment: Experiment, finding: Finding, *, may_move: bool) -> Experiment:
    """Returns the experiment that brings the finding's situation about, on the node that has its role now.

    Only with `may_move` does it hit a node that the original could not hit.
    """
    situation = situations.get_situation(situations.situation_needed(finding))

    def aim_step(number: int, step: Step) -> Step:
        nodes = list(step.fault.nodes)
        if situation.hits_leader and _may_stop_leader(step):
            nodes = [roles.LEADER]
        elif finding.fault.partition(".")[0] == f"f{number}" and (may_move or nodes == ANY_NODE):
            nodes = roles.aim_at_role(nodes, finding.role, finding.node)
        return (
            step if nodes == list(step.fault.nodes) else replace(step, fault=replace(step.fault, nodes=nodes))
        )

    faults = tuple(aim_step(number, step) for number, step in enumerate(experiment.faults))
    return replace(experiment, faults=faults, burst=situation.burst or experiment.burst)


def passed_trial(record: RunRecord, finding: Finding) -> Trial:
    """Counts how often a run that did not show the finding met the timing that the finding depends on."""
    result = record.result
    if finding.situation == situations.MARGIN:
        return Trial(record.run, met=int(not _is_close_to_limit(finding, record)))
    same = [each.fault for each in record.observations if each.again.startswith(finding.step)]
    faults = same if finding.step else [f for f in result.faults if f.name in finding.fault_kinds]
    met = situations.situations_met(result, faults, finding.journey, finding.effect).count(
        situations.situation_needed(finding)
    )
    return Trial(record.run, met=met, has_burst=bool(result.open_work))


def has_same_loss(record: RunRecord, finding: Finding) -> bool:
    """Returns whether the run lost the same data again, even if another service is now blamed for it."""
    if finding.is_about(About.LIMIT):  # no rule could judge the first run, as after a stall
        is_of_data = finding.situation in (situations.JOB, situations.WRITE)
        return is_of_data and finding.experiment == record.experiment_id and _has_wrong_data(record.result)
    if finding.experiment != record.experiment_id and not any(
        each.again == finding.step for each in record.observations
    ):
        return False
    effects = (
        e for journey in record.result.journeys if journey.name == finding.journey for e in journey.effects
    )
    return finding.is_about(About.LOSSES) and any(e.lost for e in effects if e.name == finding.effect)
