"""The findings of an ordinary run, and whether a later run clears one."""

from dataclasses import replace

from engine.assessment import kinds, rules
from engine.assessment.advice.outage import OF_APPLICATION, split_failover_outage
from engine.assessment.diagnosis import rule_checks
from engine.assessment.finding_evidence import recorded_evidence
from engine.assessment.plan_parts import PART, SLOW
from engine.assessment.plans.plan_scope import RECOVERY_TIMEOUT
from engine.assessment.progress.question_answers import why_leaked
from engine.assessment.result import Finding
from engine.assessment.rules import About
from engine.assessment.runs import alerts, failover, failures, sameness, timing
from engine.assessment.runs.record import RunRecord
from engine.assessment.signs import reading
from engine.formats import text
from engine.judge.result_parts import power_result
from engine.records.verdict import Verdict


def findings_of(record: RunRecord) -> list[Finding]:
    """Returns a run's findings, the most harmful first. A failed run has some, unless chaosboard is to blame.

    A passed run has only the defects that a busy host can't cause.
    """
    if record.result.verdict is Verdict.UNKNOWN:
        return []
    # A node that got older files has lost writes because of chaosboard, so no rule applies.
    observations = [] if power_result.restored_nodes(record.result.faults) else record.observations
    certain, likely = reading.derive_findings(observations)
    if not record.observations and not power_result.restored_nodes(record.result.faults):
        observations = record.observations_despite_stalls
        certain = [each for each in reading.derive_findings(observations)[0] if each.is_about(About.LOSSES)]
    certain = [each for each in certain if not _is_premature(each, record)]
    parts, outage = split_failover_outage(record.result), failover.find_outage_cause(record)
    limit = failures.find_missed_limit(
        record,
        failover.merge_loss_findings(record, certain),
        lambda rank: bool(
            parts and (failover.explains_limit(parts, rank) or failover.is_part_of_loss(record, rank))
        ),
    )
    shown = [*certain, *likely] if failures.missed_by_service(record.result) else certain
    if parts and parts.is_over:
        shown = [each for each in shown if not each.is_about(About.FAILED_CALLS)]
    found = [
        recorded_evidence.add_evidence(each, observations)
        for each in shown
        if limit or not each.is_risk  # else the limits allow the risk
    ]
    found = [replace(each, limit=limit.limit) if limit and each.is_risk else each for each in found]
    if not any(map(_explains_outage, found)):
        found += filter(None, [limit, outage])
    elif (
        outage and outage.label not in OF_APPLICATION
    ):  # no defect of the application explains the other parts
        found.append(outage)
    if (data := failures.find_wrong_data(record)) and all(_subject(each) != _subject(data) for each in found):
        found.append(data)
    found = failover.merge_loss_findings(record, found)
    found += filter(None, [alerts.find_alert_problem(record)])
    found.sort(key=lambda each: (each.is_risk, -each.harm))
    found = [sameness.add_faults_to_repeat(each, record) for each in found]
    return [
        replace(each, experiment=record.experiment_id, situation=timing.situation_of(each, record))
        for each in found
    ]


def _subject(finding: Finding) -> tuple[str, str]:
    return finding.kind, finding.service


def why_not_cleared(record: RunRecord, finding: Finding) -> str:
    """Returns why this later run doesn't close the finding of a run or an assessment, or "" if it does."""
    if why := why_leaked(record.result) or sameness.why_different(record, finding):
        return why
    return next(filter(None, (_why_case_stays(record, case) for case in finding.split_by_case())), "")


def _why_case_stays(record: RunRecord, finding: Finding) -> str:
    """Returns why this run doesn't close the finding for one of the faults that showed it, or "" if it does."""
    is_repeat = finding.experiment == record.experiment_id
    if is_repeat and finding.kind in alerts.KINDS:
        return alerts.why_not_gone(record, finding)
    if failover.is_gone(record, finding):
        return ""
    if not finding.step:
        return (
            failures.why_not_gone(record, finding) if is_repeat else "The run belongs to another experiment."
        )
    if finding.is_risk and is_repeat:  # it was a finding only because of the missed limit
        return failures.why_not_gone(record, replace(finding, kind=kinds.MISSED_LIMIT))
    checks = rule_checks.check_all(record.observations)
    if any(
        reading.may_be_same(sign.finding.key, finding.key) for checked in checks for sign in checked.signs
    ):
        return failures.STILL_THERE
    if timing.has_same_loss(record, finding):
        return "The run lost the same data again."
    if not record.observations and (record.result.doubt or record.result.unmeasured):
        return "This host was too busy during the fault to show that the problem is gone."
    steps = finding.step, finding.step + PART + finding.question
    checks = [checked for checked in checks if checked.observation.again in steps]
    if not checks or (finding.question == SLOW and not is_repeat):  # another experiment may add less delay
        return failures.OTHER_FAULT
    if all(checked.observation.is_cut_before(finding.fault_duration) for checked in checks):
        return failures.SHORTER_FAULT
    checks = [checked for checked in checks if finding.role in ("", *checked.observation.roles)]
    if not checks:
        return sameness.describe_other_role(record, finding)
    is_same_test = is_repeat and finding.ends_early is not False
    if not (is_same_test or finding.is_about(About.TIMEOUT)) and all(
        checked.observation.needed < finding.fault_duration for checked in checks
    ):
        return failures.SHORTER_FAULT
    for observation, _, cleared, _ in checks:
        if any(each.closes(replace(finding, step=each.step), is_same_test=is_same_test) for each in cleared):
            return ""
        if is_repeat and failures.no_longer_waits(observation, finding):  # as when no calls can be seen
            return ""
    if is_repeat and record.result.verdict is Verdict.HELD and finding.journey and not finding.effect:
        seen = [(checked.observation, each) for checked in checks for each in checked.observation.journeys]
        if any(each.name == finding.journey and not fault.is_lasting(each) for fault, each in seen):
            return ""
    return "The run did not measure what this finding is about."


def not_measured(record: RunRecord) -> list[rules.NotMeasured]:
    """Returns why the rules could not tell more about the faults of this run."""
    if (parts := split_failover_outage(record.result)) and parts.is_over:
        return []  # its parts explain the outage
    checks = rule_checks.check_all(record.observations)
    gaps = [gap for checked in checks for gap in checked.gaps if not gap.place]
    if any(_is_premature(sign.finding, record) for checked in checks for sign in checked.signs):
        waited = text.limit(record.experiment.recovery.timeout, "duration")
        reason = f"Reconnect: the run waited only {waited} for the recovery"
        gaps.append(rules.NotMeasured(reason, f"Set its recovery timeout to {RECOVERY_TIMEOUT:g} s."))
    if not checks and len(record.experiment.faults) > 1:
        gaps.append(rules.NotMeasured("Cause: the run had several faults", "Run one fault at a time."))
    return list(dict.fromkeys(gaps))


def _explains_outage(finding: Finding) -> bool:
    return rules.get_rule(finding.kind).category != rules.DATA and not finding.is_about(About.SIDE_EFFECT)


def _is_premature(finding: Finding, record: RunRecord) -> bool:
    """Returns whether the run waited too briefly for this finding: the service may only be slow to recover."""
    return finding.is_about(About.NO_RECOVERY) and record.experiment.recovery.timeout < RECOVERY_TIMEOUT
