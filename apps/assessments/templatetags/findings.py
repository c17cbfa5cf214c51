"""Stored findings on the pages of runs and services."""

from typing import Any

from django import template

from apps.accounts.visibility import everything
from apps.assessments import finding_list, findings, queries
from apps.assessments.models import Finding
from apps.runs.models import Run
from apps.targets.models import Target
from engine.assessment import result

register = template.Library()
MAX_LISTED = 5  # findings, on the page of a service


@register.simple_tag
def stored_finding(run: Run, finding: result.Finding) -> Finding | None:
    """Returns the stored row of a run's finding, also after later runs or a rename of its service."""
    if run.is_public:
        return None
    then = findings.names_by_key(run.involved or ()) or {run.target_id: run.target_document.get("name", "")}
    if run.assessment_id:
        rows = list(Finding.objects.filter(target__assessments=run.assessment_id))
    else:
        rows = list(Finding.objects.filter(sources__experiment__versions=run.version_id))
    with everything():
        keys = [findings.with_service_names(row, then).key for row in rows]
    return next((row for row, key in zip(rows, keys, strict=True) if run.veil.text(key) == finding.key), None)


@register.simple_tag
def findings_of_service(target: Target) -> dict[str, Any]:
    """Returns the open findings that the service must fix, and those of others that involve it."""
    rows = list(
        queries.open_findings()
        .filter(finding_list.involves_service(target))
        .annotate(is_own=finding_list.owned_by(target))
    )
    own, others = (
        finding_list.group_by_habit(row for row in rows if row.is_own == is_own) for is_own in (True, False)
    )
    return {"own": own[:MAX_LISTED], "total": len(own), "others": others[:MAX_LISTED]}


@register.simple_tag
def was_tested(target: Target) -> bool:
    return any(at for key, at in finding_list.times_tested([target.pk]) if key == target.pk)
