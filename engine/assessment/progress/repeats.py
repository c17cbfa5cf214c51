"""Decides whether an assessment that verifies a fix needs another run."""

from collections.abc import Sequence
from contextlib import suppress

from engine.assessment.diagnosis.rule_checks import Checked, check_all
from engine.assessment.plan_parts import Plan, Step, Verified
from engine.assessment.progress.course_record import MAX_FAILURES, Record
from engine.assessment.result import Finding
from engine.assessment.signs.observations import list_observations
from engine.assessment.signs.proof import clean_runs


def next_repeat(plan: Plan, record: Record) -> tuple[Step, str] | None:
    """Returns the step to run again, with the reason. A run that shows the finding ends the verification."""
    if not (verified := plan.verifies):
        return None
    checks = check_all(list_observations(plan, record.tries))
    if any(sign.finding.kind == verified.kind for checked in checks for sign in checked.signs):
        return None
    for case in verified.cases:
        own = [checked for checked in checks if checked.observation.again == case.step]
        why = _why_inconclusive(own) or (_why_unproven(verified, own) if case == verified.cases[0] else "")
        with suppress(KeyError):  # the plan may lack one of the faults by now
            if why and record.may_repeat(step := plan.step(case.step)) and not record.breaks(step):
                return step, why
    return None


def _inconclusive_runs(checks: Sequence[Checked]) -> set[str]:
    return {checked.observation.run for checked in checks if checked.observation.is_inconclusive}


def _why_inconclusive(checks: Sequence[Checked]) -> str:
    runs = _inconclusive_runs(checks)
    is_worth_repeating = checks and checks[-1].observation.run in runs and len(runs) < MAX_FAILURES
    return "Repeats the test, since its run was inconclusive." if is_worth_repeating else ""


def _why_unproven(verified: Verified, checks: Sequence[Checked]) -> str:
    """Returns a reason to run again if the latest run passed but luck is not yet ruled out, or else ""."""
    if not (verified.situation and checks):
        return ""
    case = vars(verified.cases[0])
    finding = Finding(verified.kind, "", situation=verified.situation, trials=verified.trials, **case)
    proof = clean_runs.build_proof(finding, clean_runs.list_clean_runs(checks))
    runs = list(dict.fromkeys(checked.observation.run for checked in checks))
    if proof.needs_run(len(runs)) and proof.passes[0].run == runs[-1]:
        return f"{proof.summary}. Repeats the test to rule out luck."
    return ""
