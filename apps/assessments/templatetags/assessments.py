"""Assessments and findings in pages."""

import re

from django import template
from django.http import HttpRequest
from django.utils.html import format_html, format_html_join
from django.utils.safestring import SafeString

from apps.assessments import page, queries, services
from apps.assessments.models import Assessment, Finding
from apps.assessments.page import excerpts
from apps.assessments.page_parts.pages_matrix import fault_name
from apps.targets.models import Target
from engine.assessment import kinds, result, wording
from engine.assessment.reports import formats

register = template.Library()
register.filter("fault_name", fault_name)
register.filter("distinct", wording.distinct_excerpts)
register.simple_tag(excerpts.build_listing, name="listing")
register.filter("explained", page.explain_gaps)
register.filter(queries.progress_in_words)
register.simple_tag(page.remedies)
PILLS = {kinds.CRITICAL: "bad", kinds.HIGH: "bad", kinds.MEDIUM: "warn"}


@register.filter
def severity_pill(severity: str) -> str:
    return PILLS.get(severity, "unknown")


@register.filter
def grade(finding: result.Finding) -> str:
    """Returns the word on a finding's pill: its severity, or that it is a risk."""
    return finding.class_ if finding.is_risk else finding.severity


@register.filter
def with_code(text: str) -> SafeString:
    """Shows what stands between backticks as code. No other markup counts."""
    parts = enumerate(re.split(r"`([^`]+)`", text))
    return format_html_join(
        "", "{}", ([format_html("<code>{}</code>", part) if i % 2 else part] for i, part in parts)
    )


@register.filter
def cause(finding: result.Finding) -> str:
    """Returns the finding's cause, with its code location highlighted."""
    if not finding.location or finding.location not in finding.cause:
        return finding.cause
    return format_html('{}<code class="location">{}</code>{}', *finding.cause.rpartition(finding.location))


@register.simple_tag
def issue(request: HttpRequest, finding: result.Finding, row: Finding | None) -> str:
    """Returns the finding as the text of a ticket, with a link to its page."""
    return formats.issue(finding, request.build_absolute_uri(row.get_absolute_url()) if row else "")


@register.filter
def risk_line(report: result.Report) -> str:
    """Lists the report's risks, as in `Single point of failure: db, web · Blind health check: web`."""
    services: dict[str, list[str]] = {}
    for risk in report.risks:
        services.setdefault(risk.title, []).append(risk.service)
    return " · ".join(f"{title}: {', '.join(names)}" for title, names in services.items())


@register.simple_tag
def latest_assessment(target: Target) -> Assessment | None:
    return services.latest(target)
