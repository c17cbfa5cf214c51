"""What the page of an assessment shows."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from hashlib import blake2b
from typing import NamedTuple

import orjson

from apps.assessments import page, services, veiled
from apps.assessments.course import has_answered
from apps.assessments.finding_states import outcomes
from apps.assessments.models import Assessment, Finding
from apps.assessments.page_parts import pages_charts, pages_matrix, pages_plan
from apps.assessments.page_parts.pages_charts import Drawing
from apps.runs.models import Run
from engine.assessment import result, wording
from engine.assessment.commands import estimates
from engine.assessment.plan_parts import CALLS


class Card(NamedTuple):
    """A finding as one assessment saw it. `row` says what became of it."""

    finding: result.Finding
    row: Finding | None
    drawing: Drawing | None = None
    is_explained: bool = False  # an earlier card has the same reason for its missing location
    calls: Sequence["Card"] = ()  # of its habit, itself first; empty for a single one


def finding_cards(assessment: Assessment, charts: int = pages_charts.MAX_CHARTS) -> list[Card]:
    """Returns a card for each finding: the worst first, and open ones before accepted and closed ones."""
    found = sorted(services.findings_of(assessment), key=lambda pair: not is_open(pair[1]))
    drawn = pages_charts.drawings((finding for finding, _ in found), charts, is_public=assessment.is_public)
    return make_cards(found, drawn)


def make_cards(
    found: Sequence[tuple[result.Finding, Finding | None]], drawn: Mapping[str, Drawing]
) -> list[Card]:
    reasons = [finding.missing for finding, _ in found]
    return [
        Card(finding, row, drawn.get(finding.key), finding.missing in reasons[:i])
        for i, (finding, row) in enumerate(found)
    ]


def group_cards_by_habit(every: Sequence[Card]) -> list[Card]:
    """Returns one card for each group of findings with the same cause (a habit), with the others in it."""
    habits = wording.by_habit(every, lambda card: wording.habit_of(card.finding))
    return [own[0]._replace(calls=own) if len(own) > 1 else own[0] for own in habits]


def is_open(row: Finding | None) -> bool:
    return row is None or row.state == Finding.State.OPEN


def fixed_since(every: Sequence[Card]) -> dict[str, result.Report | None]:
    """Returns the key of each closed finding, with the report of the assessment that closed it, if any."""
    closed = {
        c.finding.key: c.row.closed_in_id for c in every if c.row and c.row.state == Finding.State.CLOSED
    }
    later = Assessment.objects.defer("plan").in_bulk(set(closed.values()))
    return {key: services.report_of(later[pk]) if pk in later else None for key, pk in closed.items()}


def progress_context(assessment: Assessment) -> dict[str, object]:
    """Returns the context of the page's live progress. `seen` is a hash that changes with the rest of the page."""
    steps, run = services.progress_of(assessment), services.current_run(assessment)
    state = [assessment.state, assessment.reason, assessment.report, run and run.pk]
    return {
        "assessment": assessment,
        "steps": [row for row in steps if row.runs or not pages_plan.is_tipping(row.step)],
        "run": run,
        "activity": run and page.activity.activity(run),
        "left": (left := page.estimate_seconds_left(assessment)) and estimates.format_estimate(left),
        "seen": blake2b(orjson.dumps(state), digest_size=8).hexdigest(),
    }


def live_calls(assessment: Assessment, run: Run) -> dict[str, object]:
    """Returns the context of the table that fills while a run fails each call."""
    return {
        "assessment": assessment,
        "tracing": True,
        "last_change": page.traced.last_change(run),  # first, so that no later event is skipped
        "traced": page.traced.calls_so_far(run),
    }


def _calls_context(assessment: Assessment, report: result.Report, every: Sequence[Card]) -> dict[str, object]:
    found = page.traced.call_findings(assessment.target.label, ((card.finding, card.row) for card in every))
    run = page.traced.tracing_run(assessment)
    return {
        "traced": [call for call in report.calls if call.results],
        "call_findings": found,
        "links": page.traced.call_links(found),
        "call_gaps": [gap for gap in report.not_tested if gap.question == CALLS and report.calls],
        "has_hidden_services": bool(veiled.veil_of(assessment)),
        **(live_calls(assessment, run) if run else {}),
    }


def _openable_runs(assessment: Assessment, every: Sequence[Card]) -> set[str]:
    """Returns the runs of the assessment and of its fixes that still exist and that the reader may see."""
    keys = [assessment.pk, *(card.row.closed_in_id for card in every if card.row)]
    return set(map(str, Run.objects.filter(attempt__assessment__in=keys).values_list("pk", flat=True)))


def page_context(assessment: Assessment) -> dict[str, object]:
    report, waits = services.report_of(assessment), assessment.state == Assessment.State.WAITING
    waits = waits and not has_answered(assessment, services.current_run(assessment))
    plan, every = services.plan_of(assessment), finding_cards(assessment)
    fixed, remaining = fixed_since(every), page.remaining_steps(assessment)
    ahead = tuple(remaining or page.open_steps(assessment))
    linked = _openable_runs(assessment, every)
    return {
        **progress_context(assessment),
        **pages_plan.plan_context(replace(plan, steps=ahead)),
        **page.failures(assessment, report, linked),
        **_calls_context(assessment, report, every),
        "span": page.duration_in_words(assessment, ahead),
        "is_selection": bool(remaining) and not plan.time_limit,
        "remaining": len(remaining),
        "summary": wording.summary(report),
        "fixed": len(fixed),
        "calls": page.calls(report),
        "target": assessment.target,
        "report": report,
        "untested": plan.not_tested if assessment.active else report.not_tested,
        "cards": group_cards_by_habit(every),
        "defects": group_cards_by_habit([card for card in every if not card.finding.is_risk]),
        "risks": [card for card in every if card.finding.is_risk],
        "matrix": pages_matrix.matrix_rows(report, fixed),
        "restarted": [step.service for step in plan.repairs if step.warning and not step.only_after],
        "linked": linked,
        "outcome": assessment.finding
        and outcomes.describe_outcome(assessment, assessment.finding, report)[0],
        "closed": assessment.closed_findings.all(),
        "restartable": services.restartable(assessment) if waits else (),
        "is_repeated": assessment.finding_id is None
        and assessment.target.assessments.filter(finding=None, pk__lt=assessment.pk).exists(),
    }
