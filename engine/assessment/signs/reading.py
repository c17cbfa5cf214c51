"""From the signs of all runs to findings: one for each cause, and only where a second run agrees or none is needed."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import dropwhile
from typing import NamedTuple

from engine.assessment import questions
from engine.assessment.coverage import observed
from engine.assessment.diagnosis import key_suffixes
from engine.assessment.diagnosis.key_suffixes import may_be_same as may_be_same
from engine.assessment.diagnosis.rule_checks import Checked, FixedHistory, check_all
from engine.assessment.plan_parts import Case, Plan, Trial, Try
from engine.assessment.questions import Trait
from engine.assessment.result import Finding
from engine.assessment.rules import About
from engine.assessment.signs.observations import Observation, list_observations
from engine.assessment.signs.proof import clean_runs, situations
from engine.assessment.signs.sign import Sign

AGREEING = 2  # runs that decide: with the sign, or without it
UNREPEATED = Trait.RAISES_LOAD | Trait.HOLDS_ONE_CALL | Trait.ONE_CALL  # no step asks only such a question


class Reading(NamedTuple):
    """Each is ranked by harm."""

    findings: list[Finding]
    unconfirmed: list[Finding]


def findings_of_try(plan: Plan, tried: Try) -> list[Finding]:
    """Returns what one run shows, whether or not it needs a second run to confirm it."""
    findings, unconfirmed = derive_findings(list_observations(plan, [tried]))
    return _rank_by_harm([*findings, *unconfirmed])


def steps_to_confirm(plan: Plan, tries: Sequence[Try]) -> list[str]:
    """Returns the keys of the steps to run again for the unconfirmed findings, each with one question."""
    return list(
        dict.fromkeys(finding.step for finding in derive_findings(list_observations(plan, tries)).unconfirmed)
    )


def is_finding_fixed(finding: Finding, plan: Plan, tries: Sequence[Try]) -> bool:
    """Returns whether the latest run that could show the finding did not, and no other question shows it.

    A finding that depends on timing also needs runs that rule out luck.
    """
    every = FixedHistory(list_observations(plan, tries))
    is_clear = observed.build_observed_table(every, derive_findings(every).unconfirmed).closes(finding)
    return is_clear and clean_runs.is_luck_ruled_out(finding, clean_runs.list_clean_runs(every.checks))


def derive_findings(every: Sequence[Observation]) -> Reading:
    """Joins the signs of all observations into confirmed and unconfirmed findings, one for each cause."""
    by_key: dict[str, list[Sign]] = {}
    checks = check_all(every)
    for checked in checks:
        for sign in checked.signs:
            by_key.setdefault(sign.finding.key, []).append(sign)
    standing = {key for key, own in by_key.items() if _is_confirmed(own) or not _is_refuted(own, checks)}
    causes, covered = _split_causes_from_symptoms(checks, standing)
    _join_crashes(causes, covered)
    reading = Reading([], [])
    for key, own in causes.items():
        found = _mark_if_by_chance(_merge_signs(own, covered.get(key, [])), checks)
        (reading.findings if _is_confirmed(own) else reading.unconfirmed).append(found)
    return Reading(_rank_by_harm(reading.findings), _rank_by_harm(reading.unconfirmed))


def _is_confirmed(own: Sequence[Sign]) -> bool:
    return any(sign.is_certain for sign in own) or len({sign.finding.run for sign in own}) >= AGREEING


def _is_refuted(own: Sequence[Sign], checks: Sequence[Checked]) -> bool:
    """Returns whether at least two other runs have ruled out what the signs of a single run show."""
    found = _most_direct(own).finding
    others = {checked.observation.run for checked in checks if _clears(checked, found)} - {found.run}
    return len(others) >= AGREEING


def _split_causes_from_symptoms(
    checks: Sequence[Checked], standing: Collection[str]
) -> tuple[dict[str, list[Sign]], dict[str, list[str]]]:
    """Returns the signs that no other finding explains, and for each finding the keys of those that it does.

    A finding explains a sign only if the same fault showed both.
    """
    signs = [
        (sign, _fault_identity(checked.observation))
        for checked in checks
        for sign in checked.signs
        if sign.finding.key in standing
    ]
    shown = {(sign.finding.key, fault) for sign, fault in signs}
    causes: dict[str, list[Sign]] = {}
    covered: dict[str, list[str]] = {}
    for sign, fault in signs:
        if cause := next((cause for cause in sign.symptom_of if (cause, fault) in shown), None):
            covered.setdefault(cause, []).append(sign.finding.key)
        else:
            causes.setdefault(sign.finding.key, []).append(sign)
    return causes, covered


def _join_crashes(causes: dict[str, list[Sign]], covered: dict[str, list[str]]) -> None:
    """Merges each finding with a vague key, such as a crash without a traceback, into a matching exact one."""
    for vague in [
        key for end in ("", key_suffixes.LIBRARY) for key in causes if key_suffixes.suffix_of_key(key) == end
    ]:
        if exact := next((key for key in causes if key != vague and may_be_same(key, vague)), None):
            causes[exact] += [
                sign._replace(finding=replace(sign.finding, key=exact), directness=-1)
                for sign in causes.pop(vague)
            ]
            covered.setdefault(exact, []).extend(covered.pop(vague, ()))


def _fault_identity(observation: Observation) -> tuple[str, str]:
    """Returns the step and question that identify the fault. All hangs of one step count as the same fault."""
    is_hang = observation.has(Trait.SILENT) or observation.has(Trait.SILENCES_OPEN)
    return observation.step.whole, "" if is_hang else observation.question


def _most_direct(own: Sequence[Sign]) -> Sign:
    """Returns the most direct sign; the latest wins a tie."""
    return max(reversed(own), key=lambda sign: sign.directness)


def _merge_signs(own: Sequence[Sign], covers: Sequence[str]) -> Finding:
    shown = _most_direct(own).finding
    every = [shown, *(sign.finding for sign in own)]
    return replace(
        shown,
        journeys=tuple(dict.fromkeys(name for found in every for name in found.journeys)),
        runs=tuple(dict.fromkeys(found.run for found in every)),
        shown_by=tuple(dict.fromkeys(entry for found in every for entry in found.shown_by if shown.call)),
        covers=tuple(dict.fromkeys(covers)),
        other_cases=other_cases(shown, every),
    )


def other_cases(shown: Finding, every: Sequence[Finding]) -> tuple[Case, ...]:
    """Returns the other faults with which these findings showed the same weakness. The last one of each step counts."""
    if not _has_own_case(shown):
        return ()
    cases = {case.step: case for found in filter(_has_own_case, every) for case in found.cases}
    return tuple(case for step, case in cases.items() if step != shown.step)


def _has_own_case(finding: Finding) -> bool:
    """Returns whether only the finding's own fault can close it, and not any fault of a similar kind."""
    question = questions.get_question(finding.question)
    if finding.call or finding.is_about(About.TIMEOUT) or (finding.is_risk and not question.of_cluster):
        return False
    return bool(finding.step) and not question.traits & UNREPEATED


def _mark_if_by_chance(finding: Finding, checks: Sequence[Checked]) -> Finding:
    """Marks a defect that its fault showed only in some runs, so that one more pass proves nothing."""
    if finding.situation or finding.is_risk or not _has_own_case(finding):
        return finding
    own = [checked for checked in checks if checked.observation.again == finding.step]
    tested = (c.observation.run for c in own if c.observation.run in finding.runs or _clears(c, finding))
    trials = (Trial(run, is_shown=run in finding.runs) for run in dict.fromkeys(tested))
    later = tuple(dropwhile(lambda trial: not trial.is_shown, trials))[1:]
    is_steady = all(trial.is_shown for trial in later)
    return finding if is_steady else replace(finding, situation=situations.CHANCE, trials=later)


def _rank_by_harm(findings: Sequence[Finding]) -> list[Finding]:
    return sorted(findings, key=lambda finding: (finding.is_risk, -finding.harm, finding.key))


def _clears(checked: Checked, finding: Finding) -> bool:
    return any(cleared.contradicts(finding) for cleared in checked.cleared)
