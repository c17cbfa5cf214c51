"""What the rules found in a run, for the pages of that run.

The verdict of a run is only about its expectations. A run that passes them can still show a defect.
"""

from dataclasses import replace
from typing import Any, NamedTuple

from django import template

from apps.assessments import _private, veiled
from apps.assessments.models import Assessment
from apps.runs.models import Run
from apps.runs.results import record_of
from engine.assessment.result import Finding
from engine.assessment.runs import findings_of
from engine.formats import text
from engine.runtime.crash import log_wording_errors

register = template.Library()


class RunFindings(NamedTuple):
    """The findings of an assessment's run. `word` and `pill`, if set, are shown in place of its verdict."""

    findings: list[Finding]
    word: str = ""
    pill: str = ""
    run: str = ""

    @property
    def explains_verdict(self) -> bool:
        return bool(self.findings and self.word)

    @property
    def headline(self) -> str:
        """Quotes the worst finding. It is empty if that finding has the figures of another run."""
        if not self.findings or (worst := self.findings[0]).run != self.run:
            return ""
        return f"{worst.title}: {worst.text.removesuffix('.')}"


@register.simple_tag(takes_context=True)
def assessed(context: template.Context, run: Run) -> RunFindings | None:
    """Returns the run's findings with the label for its verdict, or None if it is in no assessment."""
    if not getattr(run, "assessment_id", None):
        return None
    is_judged, known = _load_assessment_findings(context, run)
    own = [f for f in known if str(run.pk) in (f.run, *f.runs)]
    own.sort(key=lambda f: (f.is_risk, f.run != str(run.pk)))  # the text of the first is the headline
    findings = [veiled.public_finding(f) if run.is_public else f for f in own]
    defects = sum(not finding.is_risk for finding in findings)
    if run.verdict not in ("", "held"):
        return RunFindings(findings, run=str(run.pk))
    if defects:
        return RunFindings(findings, text.count(defects, "defect"), "bad", str(run.pk))
    if findings:
        return RunFindings(findings, text.count(len(findings), "risk"), "warn", str(run.pk))
    return RunFindings([]) if is_judged else RunFindings([], "Completed", "unknown")


@register.simple_tag
def findings_in(run: Run) -> list[Finding]:
    """Returns the findings of an ordinary run, as the present reader may see them.

    They are computed anew, since a stored finding has only its latest run.
    """
    with log_wording_errors("the findings"):
        return _compute_findings(run)
    return []


def _compute_findings(run: Run) -> list[Finding]:
    if run.assessment_id or not (record := record_of(run)):
        return []
    seen = {service.name for service in record.services} - run.veil.names.keys()
    own = [
        _private.redact_finding(finding.to_dict(), seen, sees_all=not run.veil)
        for finding in findings_of(record)
    ]
    if record.result.alerting and run.veil.alerts.hidden_labels:
        own = [_private.without_alerts(finding) for finding in own]
    shown = [Finding.from_dict(data) for data in veiled.redact_value(own, run.involved or [], list[Finding])]
    if run.is_public:  # a missed limit may quote a response
        return [
            veiled.public_finding(replace(finding, text=run.veil.text(finding.text))) for finding in shown
        ]
    return shown


def _load_assessment_findings(context: template.Context, run: Run) -> tuple[bool, list[Finding]]:
    """Returns whether the run's assessment is done, and its findings. One query serves a whole page."""
    page: dict[Any, Any] = context.render_context.dicts[0]
    known: dict[int | None, tuple[bool, list[Finding]]] = page.setdefault(__name__, {})
    if run.assessment_id not in known:
        listed = context.get("runs")
        runs = [run, *listed] if isinstance(listed, list) else [run]
        keys = {getattr(other, "assessment_id", None) for other in runs}
        known |= {key: (False, []) for key in keys}
        for row in Assessment.objects.filter(pk__in=keys).only("state", "report", "involved"):
            findings = [Finding.from_dict(data) for data in row.report.get("findings", ())]
            known[row.pk] = row.state == Assessment.State.DONE, findings
    return known[run.assessment_id]
