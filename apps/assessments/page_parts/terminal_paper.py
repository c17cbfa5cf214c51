"""The PDF of an assessment that has run in a terminal. It is made from the files of the runs, without a database."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from apps.assessments.models import Assessment
from apps.assessments.page_parts import pages, pages_charts, paper
from apps.reports.page import outgoing_calls
from apps.targets.pages import colors
from engine.assessment import Plan, Try
from engine.assessment.commands.handover import Handover
from engine.assessment.progress import course
from engine.assessment.result import Report
from engine.records import events


def render_pdf(report: Report, given: Handover, tries: Sequence[Try], runs: Path) -> bytes:
    """Returns the PDF of a terminal's assessment from the folders in `runs`. Raises Refused if it can't."""
    states = list(course.progress(given.plan, tries).values())
    unsaved = Assessment(
        plan=given.plan.to_dict(),
        options=given.origin.options.to_dict() | ({} if given.plan.full else {"only": []}),
        state=Assessment.State.DONE if given.is_done else Assessment.State.STOPPED,
        verdict=report.verdict.value,
        steps=len(states),
        steps_done=states.count(course.DONE),
        created_by=given.origin.by,
        created_at=datetime.fromtimestamp(given.origin.began, UTC),
    )
    drawn = dict(_draw_findings(report, given.plan, tries, runs))
    cards = pages.make_cards([(finding, None) for finding in report.findings], drawn)
    shown = paper.describe_results(unsaved, report, cards) | {
        "target": None,
        "environment": given.environment,
    }
    return paper.fit_into_pdf(shown | ({"summary": report.headline} if given.plan.verifies else {}))


def _draw_findings(
    report: Report, plan: Plan, tries: Sequence[Try], runs: Path
) -> Iterator[tuple[str, pages_charts.Drawing]]:
    """Yields the key and the chart of each of the worst findings."""
    results = {one.run: one.result for one in tries if one.run}
    tones = {service.name: colors.tone(number) for number, service in enumerate(plan.services)}
    charted = [each for each in report.findings if each.run in results and pages_charts.has_chart(each)]
    for finding in charted[: paper.MOST_CHARTS]:
        result, recorded = results[finding.run], events.read(runs / finding.run / "events.jsonl")
        measured: list[Any] = [event.data for event in recorded if event.kind == "interval"]
        intervals = list(outgoing_calls.rescale_calls_per_pass(measured, result))
        if drawing := pages_charts.draw_finding(finding, result, intervals, tones):
            yield finding.key, drawing
