"""Tells the defects of an assessment while it runs."""

from collections.abc import Sequence

from engine.assessment import Plan, Try, wording
from engine.assessment._markup import one_line
from engine.assessment.diagnosis import key_suffixes, rule_checks
from engine.assessment.reports import baseline, reporting
from engine.assessment.result import Finding, Report
from engine.assessment.signs import reading
from engine.assessment.signs.observations import list_observations
from engine.formats import text


class NewFindings:
    """Tells each defect once, and again when a later run confirms or withdraws it. Risks wait for the report."""

    def __init__(self, plan: Plan, old: Report | None = None) -> None:
        self._plan, self._old = plan, old
        self._told: list[Finding] = []
        self._confirmed: list[Finding] = []
        self._keys: list[set[tuple[str, bool]]] = []

    def after(self, tries: Sequence[Try]) -> list[str]:
        """Returns a line for each defect that was found, suspected or withdrawn since the last call."""
        if not self._has_news(tries):
            return []
        report = reporting.build_report(self._plan, tries)
        report = baseline.compare_with_baseline(report, self._old) if self._old else report
        suspected = [finding for finding in report.unconfirmed if not finding.is_risk]
        present = [*report.defects, *suspected]
        lines = [
            *(
                _describe_withdrawn(finding, present, report.risks)
                for finding in _findings_not_among(self._told, present)
            ),
            *map(
                _describe_found, wording.group_findings(_findings_not_among(report.defects, self._confirmed))
            ),
            *map(_describe_suspected, _findings_not_among(suspected, self._told)),
        ]
        self._told, self._confirmed = present, report.defects
        return [one_line(line) for line in lines]

    def _has_news(self, tries: Sequence[Try]) -> bool:
        """Returns whether the findings' keys changed. This takes a third of the time of a whole report."""
        found = reading.derive_findings(rule_checks.FixedHistory(list_observations(self._plan, tries)))
        before, self._keys = self._keys, [{(each.key, each.is_risk) for each in part} for part in found]
        return self._keys != before


def _findings_not_among(findings: Sequence[Finding], among: Sequence[Finding]) -> list[Finding]:
    """Returns the findings that `among` lacks. Keys match loosely, since a traceback may refine them later."""
    return [
        one for one in findings if not any(key_suffixes.may_be_same(one.key, other.key) for other in among)
    ]


def _describe_suspected(finding: Finding) -> str:
    return f"Suspected {finding.kind}: {finding.text} It becomes a finding once a second run confirms it."


def _describe_found(habit: Sequence[Finding]) -> str:
    finding, *others = habit
    also = f" The same applies to {text.join([other.dependency for other in others])}." if others else ""
    state = f"known, {finding.severity}" if finding.new is False else finding.severity
    at = f" At {finding.location}." if finding.location else ""
    return f"Found {finding.kind} ({state}): {finding.text}{at}{also}"


def _describe_withdrawn(finding: Finding, present: Sequence[Finding], risks: Sequence[Finding]) -> str:
    if not _findings_not_among([finding], risks):
        return f"Lowered to a risk after later runs: {finding.kind} {finding.place}."
    cause = next((other for other in present if finding.key in other.covers), None)
    why = f"{cause.kind} {cause.place} explains it" if cause else "Later runs did not confirm it"
    return f"Withdrawn: {finding.kind} {finding.place}. {why}."
