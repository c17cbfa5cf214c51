"""The table of a store's assessment, with a link from each row to its run."""

from collections.abc import Collection
from typing import NamedTuple

from django.urls import reverse

from apps.assessments.models import Assessment
from apps.assessments.queries import current_run, plan_of
from engine.assessment.cluster import words
from engine.assessment.result import Report

RUNNING = words.Cell("Running", tone="go")


class Row(NamedTuple):
    failure: words.Cell
    figures: list[tuple[str, words.Cell]]  # with their columns; empty without a run
    result: words.Cell
    url: str
    reason: str
    is_repeat: bool
    group: str


def failures(assessment: Assessment, report: Report, linked: Collection[str] = ()) -> dict[str, object]:
    """Returns the context of a store's table of failures. `linked` are the runs that the reader can open."""
    if not report.store:
        return {}
    rows, (place, live_url) = [], _active_question(assessment)
    listed = ((group, *each) for group, own in words.group_rows(report.store) for each in own)
    for group, row, (failure, *figures, result) in listed:
        url = reverse("runs:report", args=[row.run]) if row.run in linked else ""
        if place == (row.question, bool(row.option)):
            url, result = live_url, RUNNING
        elif row.is_planned and not assessment.active:
            result = words.NOT_RUN
        shown = list(zip(words.COLUMNS[1:-1], figures, strict=True)) if row.run else []
        rows.append(Row(failure, shown, result, url, row.reason, bool(row.option), group))
    return {
        "failures": rows,
        "failure_columns": words.COLUMNS,
        "tested_with": words.describe_conditions(report.store),
        "is_only_store": plan_of(assessment).is_only_of_store,
    }


def _active_question(assessment: Assessment) -> tuple[tuple[str, bool] | None, str]:
    """Returns the question of the active run with whether it is a repeat, and the run's URL.

    The run of a stopped assessment does not count, because that page no longer updates itself.
    """
    if not (assessment.active and (run := current_run(assessment))):
        return None, ""
    try:
        step = plan_of(assessment).step(run.attempt.step)
    except KeyError:
        return None, ""
    return ((step.asked[0], step.is_repeat) if step.asked else None), run.get_absolute_url()
