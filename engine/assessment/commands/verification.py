"""Verifies the fix of one finding: repeats only what showed it."""

from dataclasses import replace

from engine.assessment import questions, rules
from engine.assessment.diagnosis import key_suffixes
from engine.assessment.plan_parts import (
    DEFECTS,
    FINDINGS,
    PART,
    TIPPING_POINT,
    NotTested,
    Options,
    Plan,
    Verified,
)
from engine.assessment.plans import data_loss
from engine.assessment.reports import baseline
from engine.assessment.result import Finding, Report
from engine.assessment.signs.proof import clean_runs, situations
from engine.errors import BadInput, Problem, Refused, suggest
from engine.formats import text
from engine.judge.result_parts import traced_calls
from engine.records.verdict import Verdict


def finding_of(key: str, report: Report) -> Finding:
    """Returns the report's finding with this key. Raises BadInput if it is missing or names no step."""
    known = {finding.key: finding for finding in report.findings}
    if key not in known and len(same := [each for each in known if key_suffixes.may_be_same(key, each)]) == 1:
        key = same[0]
    if key not in known:
        hint = suggest(key, known) if known else "it has no findings"
        raise BadInput([Problem("--verify", f"The earlier assessment has no finding {key!r}; {hint}")])
    if not known[key].step:
        raise BadInput(
            [
                Problem(
                    "--verify",
                    f"In the baseline, finding {key} has no `step` field. Use the whole --json file.",
                )
            ]
        )
    return known[key]


def options_for(finding: Finding, chosen: Options = Options()) -> Options:  # noqa: B008 - it is frozen
    """Returns the options that repeat a finding's faults. Permissions and test data come from `chosen`."""
    kept = {name: getattr(chosen, name) for name in ("restart", "allow_data_loss", "stateless", "like")}
    traits = [questions.get_question(case.question).traits for case in finding.cases]
    command = chosen.failover_command if any(questions.Trait.HANDS_OVER in each for each in traits) else ""
    locks = any(questions.Trait.TAKES_LOCKS in each for each in traits)
    return replace(_options_selecting(finding), locks=locks, failover_command=command, **kept)


def refuse_without_consent(finding: Finding, plan: Plan) -> None:
    if gap := next((gap for gap in plan.not_tested if _needs_consent(gap, finding)), None):
        raise data_loss.NeedsConsent("Can't verify the fix.", gap)


def refuse_left_out(finding: Finding, plan: Plan) -> None:
    """Raises Refused if the plan has left out all faults of the finding, or one that needs consent."""
    refuse_without_consent(finding, plan)
    for gap in () if plan.steps else plan.not_tested:
        if gap.question == finding.question:
            raise Refused(f"Can't verify the fix. {gap.reason}", gap.remedy)


def _needs_consent(gap: NotTested, finding: Finding) -> bool:
    return gap.action == data_loss.ALLOW and any(gap.question == case.question for case in finding.cases)


def _options_selecting(finding: Finding) -> Options:
    """Returns the options that select only the steps or single calls that showed the finding."""
    fail_on = FINDINGS if finding.is_risk else DEFECTS
    if finding.shown_by:
        is_of_one = "dependency" in rules.get_rule(finding.kind).identity
        only = (finding.dependency,) if is_of_one else (finding.service, finding.dependency)
        return Options(only, fail_on=fail_on, calls=finding.shown_by)
    steps = tuple(f"{case.step}{PART}" for case in finding.cases)  # a key alone may be the name of a service
    if finding.question == TIPPING_POINT:
        return Options(steps, tipping_point=True, fail_on=fail_on)
    verified = Verified(
        finding.kind,
        finding.journey,
        finding.effect,
        situations.situation_needed(finding),
        finding.cases,
        finding.trials,
    )
    return Options(steps, fail_on=fail_on, verifies=verified)


def conclude_verification(finding: Finding, report: Report) -> Report:
    """Returns the report with a verdict and a headline that say whether this one finding is fixed."""
    report = baseline.compare_with_baseline(report, Report(report.entry, (finding,)))
    if report.fixed:
        return replace(report, verdict=Verdict.HELD, headline=f"{finding.key} is fixed")
    if report.still_open and not clean_runs.find_same_loss(finding, report):
        proof, outcome = clean_runs.build_proof(finding, report.clean_runs), "neither found nor ruled out"
        if proof.situation and proof.passes:
            outcome = f"{text.uncapitalize(proof.summary)}, and stays open"
        return replace(report, verdict=Verdict.UNKNOWN, headline=f"{finding.key} was {outcome}")
    headline = f"{finding.key} is not fixed"
    if passed := len(now_passing_faults(finding, report)):
        headline += f", but {passed:,} of its {len(finding.shown_by):,} faults no longer {'shows' if passed == 1 else 'show'} it"
    return replace(report, verdict=Verdict.VIOLATED, headline=headline)


def now_passing_faults(finding: Finding, report: Report) -> list[str]:
    """Returns the faults on single calls that showed the finding, and now have a sound result."""
    sound = {
        row.entry(each.fault)
        for row in report.calls
        for each in row.results
        if each.level == traced_calls.SOUND and row.dependency == finding.dependency
    }
    unsound = {
        row.entry(each.fault)
        for row in report.calls
        for each in row.results
        if each.level != traced_calls.SOUND
    }
    return [entry for entry in finding.shown_by if entry in sound - unsound]
