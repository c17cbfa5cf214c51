"""A fixed finding, before and after."""

from dataclasses import replace
from typing import NamedTuple

from apps.assessments import queries
from apps.assessments.models import Finding
from apps.assessments.page_parts import pages_charts
from apps.runs.models import Run
from apps.runs.results import result_of
from engine.assessment import rules
from engine.assessment.reports import formats
from engine.assessment.result import Finding as Found
from engine.assessment.result import Report
from engine.formats import text
from engine.judge.calls.call_table import circumstance
from engine.judge.journey_outcomes.journey_words import Words
from engine.judge.users import tiles

PASSED = "The same fault no longer shows this"


class Side(NamedTuple):
    """The state before or after a fix. `run` is None once deleted. A figure is a name, value and tone."""

    name: str
    text: str
    run: Run | None
    figures: list[tuple[str, str, str]]
    drawing: pages_charts.Drawing | None


def before_and_after(row: Finding) -> list[Side]:
    if row.state != Finding.State.CLOSED or row.is_withdrawn:
        return []
    runs = Run.objects.in_bulk([row.run_id, row.closed_by_id])
    old, new = runs.get(row.run_id), runs.get(row.closed_by_id)
    return [_build_side("Before", row.shown, old), _build_side("After", _finding_after_fix(row, new), new)]


def _finding_after_fix(row: Finding, run: Run | None) -> Found:
    """Returns the finding with the run, the fault and the measurement that closed it."""
    sentence = _describe_improvement(row.shown, run) if run else PASSED
    found = replace(row.shown, run=str(row.closed_by_id or ""), text=f"{sentence}.")
    report = queries.report_of(row.closed_in) if row.closed_in else Report("")
    for call in (call for call in report.calls if call.dependency == found.dependency):
        for result in (each for each in call.results if call.entry(each.fault) in found.shown_by[:1]):
            return replace(found, text=f"{result.label} {circumstance(call, result)}.")
    for cell in report.matrix:
        for answer in cell.answers:
            if not found.effect and (answer.run, answer.question, cell.journey) == (
                found.run,
                found.question,
                found.journey,
            ):
                measured = ", ".join(formats.cell_figures(cell)) or f"journey {cell.journey} {answer.impact}"
                return replace(found, fault=answer.fault, text=f"{text.capitalize(measured)}.")
    return found


def _describe_improvement(finding: Found, run: Run) -> str:
    """Returns a sentence on what works in the run that closed the finding.

    The headline of a failed run is not used, since it is about something else.
    """
    result = result_of(run)
    journeys = (journey for journey in result.journeys if journey.name == finding.journey)
    for effect in (e for journey in journeys for e in journey.effects if e.name == finding.effect):
        words = Words(finding.journey, effect.name, names_journey=False)
        if finding.is_about(rules.About.DUPLICATES) and effect.duplicated is not None:
            return words.duplicated(effect.duplicated, effect.acknowledged, 2)
        if finding.is_about(rules.About.LOSSES) and effect.lost is not None:
            return (words.stalled if effect.stalled else words.lost)(effect.lost, effect.acknowledged)
    rule = rules.get_rule(finding.kind)
    if sentence := rule.when_fixed(finding.service, result):
        return sentence
    is_about_users = rule.category != rules.DATA
    return str(run.headline) if is_about_users and run.verdict == "held" and not run.assessment_id else PASSED


def _build_side(name: str, found: Found, run: Run | None) -> Side:
    """Builds one side of the comparison. An assessment's run gets no figures, as it has other faults too."""
    shown = tiles(result_of(run), "") if run and not run.assessment_id else {}
    figures = [(tile.name, tile.value, tile.tone) for tile in shown.values() if tile.tone != "unknown"]
    return Side(name, found.text, run, figures, pages_charts.drawings([found]).get(found.key))
