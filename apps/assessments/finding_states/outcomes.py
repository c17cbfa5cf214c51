"""The outcome of an assessment that verifies a fix. It is about that finding alone, and no clean bill of health."""

from dataclasses import replace

from apps.assessments.models import Assessment, Finding, FindingEvent
from engine.assessment import Options
from engine.assessment.result import Report
from engine.assessment.signs.proof import clean_runs
from engine.records.verdict import Verdict

ONLY_THIS = "Only this finding was tested"


def describe_outcome(assessment: Assessment, row: Finding, report: Report) -> tuple[str, Verdict]:
    """Returns the outcome of a *Verify fix* in a few words, such as `Fixed`, and its verdict."""
    if assessment.state != Assessment.State.DONE:
        return "Verify fix", Verdict.VIOLATED if report.findings else Verdict.UNKNOWN
    if row.history.filter(kind=FindingEvent.Kind.FIXED, assessment=assessment).exists():
        return "Fixed", Verdict.VIOLATED if report.verdict is Verdict.VIOLATED else Verdict.HELD
    if report.findings:
        return "Found again" if any(
            f.kind == row.shown.kind for f in report.findings
        ) else "Not verified", Verdict.VIOLATED
    if row.sources.filter(cleared_by__attempt__assessment=assessment).exists():
        return "Passed one of its tests", Verdict.UNKNOWN
    verified = Options.from_dict(assessment.options).verifies
    proof = clean_runs.build_proof(
        replace(row.shown, trials=verified.trials if verified else ()), report.clean_runs
    )
    return proof.summary if proof.situation and proof.passes else "Not tested", Verdict.UNKNOWN


def with_verification_verdict(assessment: Assessment, report: Report) -> Report:
    """Returns the report of a verification with its own headline and verdict, and any other as it is."""
    if not (row := assessment.finding):
        return report
    words, verdict = describe_outcome(assessment, row, report)
    headline = f"{words}: {row.shown.title} {row.shown.place} · {ONLY_THIS}"
    return replace(report, verdict=verdict, headline=headline, complete=verdict is not Verdict.UNKNOWN)
