from collections import Counter

from engine.assessment.cluster import words as store_words
from engine.assessment.result import Report
from engine.assessment.wording.habits import group_findings
from engine.formats import text
from engine.records.verdict import Verdict


def summary(report: Report) -> str:
    """Returns the report's headline: the tests passed, what a store survives, or the numbers of findings."""
    if report.is_list:
        return _tests_passed(report)
    slow = sum(test.misses_rto for test in report.tests)
    over_rto = f"RTO exceeded in {text.count(slow, 'test')}" if slow else ""
    if not report.store:
        return " · ".join(filter(None, [_count_findings(report), over_rto]))
    unchecked = "" if report.store.has_checked_data else ", and no data was checked"
    outcome = store_words.store_headline(report) or _count_findings(report) + unchecked
    return " · ".join(filter(None, [outcome, over_rto, store_words.share_tested(report.store)]))


def _tests_passed(report: Report) -> str:
    """Returns words such as `5 of 8 tests passed, 1 failed, 2 without a result`."""
    verdicts = Counter(test.verdict for test in report.tests)
    others = {"failed": verdicts[Verdict.VIOLATED], "without a result": verdicts[Verdict.UNKNOWN]}
    passed = f"{verdicts[Verdict.HELD]:,} of {text.count(len(report.tests), 'test')} passed"
    return ", ".join([passed, *(f"{number:,} {words}" for words, number in others.items() if number)])


def _count_findings(report: Report) -> str:
    """Returns words such as `7 defects (4 critical), 2 risks`. Findings of a baseline are counted apart."""
    findings = [first for first, *_ in group_findings(report.findings)]
    defects, risks = (
        [f for f in findings if f.new is not False and f.is_risk == is_risk] for is_risk in (False, True)
    )
    known = len(findings) - len(defects) - len(risks)
    new = "new " if known or any(finding.new for finding in report.findings) else ""
    nothing = f"no {new}{'defects' if risks else 'findings'}"
    if defects:
        headline, worst = text.count(len(defects), f"{new}defect"), defects[0].severity
        if (most := sum(finding.severity == worst for finding in defects)) < len(defects):
            headline += f" ({most:,} {worst})"
    else:
        headline = text.capitalize(nothing) if report.complete else f"Incomplete, with {nothing} so far"
    headline += f", {text.count(len(risks), f'{new}risk')}" if risks else ""
    return f"{headline} · {known:,} known" if known else headline
