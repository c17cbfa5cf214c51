"""What is still to run, and how long that takes."""

from contextlib import suppress

from django.utils import timezone

from apps.assessments.models import Assessment
from apps.assessments.queries import plan_of, report_of
from engine.assessment import Step, _continuation, _duration

ROUNDING = 5  # seconds


def open_steps(assessment: Assessment) -> list[Step]:
    return _continuation.open_parts(plan_of(assessment), assessment.states, report_of(assessment).not_tested)


def remaining_steps(assessment: Assessment) -> list[Step]:
    """Returns what *Continue* would run."""
    plan = plan_of(assessment)
    if (
        assessment.state != Assessment.State.DONE
        or assessment.finding_id
        or not (plan.full or plan.time_limit)
    ):
        return []
    return _continuation.remaining(plan, open_steps(assessment))


def time_left(assessment: Assessment) -> float | None:
    """Returns seconds, at the speed of the runs so far. It is 0 when the last run is overdue, and None unless running."""
    if assessment.state != Assessment.State.RUNNING:
        return None
    plan, now = plan_of(assessment), timezone.now()
    ahead = {step.whole: step.duration for step in open_steps(assessment)}
    behind = spent = of_this_run = 0.0
    runs = assessment.attempts.values_list("pk", "run__created_at", "run__finished_at")
    times = {pk: ((end or now) - start).total_seconds() for pk, start, end in runs}
    for attempt in assessment.attempts.filter(pk__in=times):
        with suppress(KeyError):
            step, took = plan.step(attempt.step), times[attempt.pk]
            done = step.duration if attempt.read else min(took, step.duration)
            behind, spent = behind + done, spent + took
            if not attempt.read:
                of_this_run = step.duration - done
                ahead[step.whole] = max(ahead.get(step.whole, 0.0), step.duration) - done
    left = _duration.left(sum(ahead.values()), behind, spent)
    if plan.time_limit and report_of(assessment).defects:
        left = min(left, max(plan.time_limit - spent, of_this_run))
    return round(left / ROUNDING) * ROUNDING
