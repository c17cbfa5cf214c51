"""The single calls of an assessment, and the findings that they showed."""

import shlex
from collections.abc import Iterable
from typing import NamedTuple

from apps.assessments.models import Assessment, Finding
from apps.reports.templatetags.traced_calls import cells_of
from apps.runs.models import Run
from engine.assessment import result
from engine.assessment.plan_parts import EACH_CALL
from engine.judge.result_parts import traced_calls


class CallFinding(NamedTuple):
    """A finding that a single failed call has shown. `row` is None until the assessment ends or waits."""

    finding: result.Finding
    row: Finding | None
    anchor: str
    command: str


def call_findings(entry: str, found: Iterable[tuple[result.Finding, Finding | None]]) -> list[CallFinding]:
    return [
        CallFinding(finding, row, f"call-finding-{n}", verify_command(entry, row.key if row else finding.key))
        for n, (finding, row) in enumerate(found, 1)
        if finding.shown_by
    ]


def verify_command(entry: str, key: str) -> str:
    return shlex.join(["chaosboard", "assess", entry, "--verify", key])


def call_links(found: Iterable[CallFinding]) -> dict[tuple[str, str], str]:
    """Returns the link from each cell of the table of calls to its first finding."""
    return {
        cell: each.row.get_absolute_url() if each.row else f"#{each.anchor}"
        for each in reversed(list(found))
        for cell in cells_of(each.finding)
    }


def tracing_run(assessment: Assessment) -> Run | None:
    """Returns the assessment's active run if it is the one that fails each call in turn, or else None."""
    runs = Run.objects.filter(attempt__assessment=assessment, attempt__step=EACH_CALL, state__in=Run.ACTIVE)
    run: Run | None = runs.first() if assessment.active else None
    return run


def last_change(run: Run) -> int:
    """Returns the number of the last event that changed the run's table."""
    return run.events.filter(kind="fact", data__name="calls").values_list("n", flat=True).last() or 0


def calls_so_far(run: Run) -> list[traced_calls.TracedCall]:
    events = run.shown_events(kind="fact", data__name="calls")
    rows = {row["id"]: row for event in events for row in event["data"]["value"]}
    return [traced_calls.TracedCall.from_dict(row) for row in rows.values()]
