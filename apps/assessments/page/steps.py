"""What is still to run, and how long that takes."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from django.utils import timezone

from apps.assessments.models import Assessment
from apps.assessments.queries import plan_of, report_of
from engine.assessment import Plan, Step
from engine.assessment.commands import estimates
from engine.assessment.plans import continuation

ROUNDING = 5  # seconds


class _Attempt(NamedTuple):
    run: estimates.TimedRun
    is_read: bool


def open_steps(assessment: Assessment) -> list[Step]:
    return continuation.open_parts(plan_of(assessment), assessment.states, report_of(assessment).not_tested)


def remaining_steps(assessment: Assessment) -> list[Step]:
    """Returns the steps that *Continue* would run after a partial assessment."""
    plan = plan_of(assessment)
    if (
        assessment.state != Assessment.State.DONE
        or assessment.finding_id
        or plan.is_list
        or not (plan.full or plan.time_limit)
    ):
        return []
    return continuation.remaining_steps(plan, open_steps(assessment))


def estimate_seconds_left(assessment: Assessment) -> float | None:
    """Returns the seconds left at the pace so far: 0 if the last run is overdue, None unless running."""
    if assessment.state != Assessment.State.RUNNING:
        return None
    report = report_of(assessment)
    plan = continuation.plan_at_reported_load(plan_of(assessment), report)
    attempts, steps = (
        list(_timed_attempts(assessment, plan)),
        continuation.open_parts(plan, assessment.states, report.not_tested),
    )
    ahead, of_this_run = {step.whole: step.duration for step in steps}, 0.0
    for run in (attempt.run for attempt in attempts if not attempt.is_read):
        covered = min(run.took, run.step.duration)
        of_this_run = run.step.duration - covered
        ahead[run.step.whole] = max(ahead.get(run.step.whole, 0.0), run.step.duration) - covered
    left = estimates.seconds_left(sum(ahead.values()), [attempt.run for attempt in attempts], plan.time_limit)
    return max(left, of_this_run) if plan.time_limit else left


def time_left(assessment: Assessment) -> float | None:
    left = estimate_seconds_left(assessment)
    return None if left is None else round(left / ROUNDING) * ROUNDING


def duration_in_words(assessment: Assessment, steps: Sequence[Step]) -> str:
    """Returns about how long these further steps take, at the load and the speed of the runs so far."""
    report, plan = report_of(assessment), plan_of(assessment)
    ahead = continuation.plan_at_reported_load(replace(plan, steps=tuple(steps)), report).steps
    runs = [
        attempt.run
        for attempt in _timed_attempts(assessment, continuation.plan_at_reported_load(plan, report))
    ]
    time_limit = 0.0 if assessment.state == Assessment.State.DONE else plan.time_limit  # Continue lifts it
    return estimates.format_estimate(
        estimates.seconds_left(sum(step.duration for step in ahead), runs, time_limit)
    )


def _timed_attempts(assessment: Assessment, plan: Plan) -> Iterator[_Attempt]:
    now = timezone.now()
    for attempt in assessment.attempts.select_related("run").defer("run__result", "run__target_document"):
        took = ((attempt.run.finished_at or now) - attempt.run.created_at).total_seconds()
        with suppress(KeyError):
            is_whole = attempt.read and attempt.run.ending == "finished"
            yield _Attempt(estimates.TimedRun(plan.step(attempt.step), took, is_whole), attempt.read)
