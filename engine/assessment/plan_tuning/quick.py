"""The likeliest failures of a plan, as far as they fit into three minutes."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from engine.assessment.call_question import steps as each_call
from engine.assessment.cluster import selection
from engine.assessment.commands import estimates
from engine.assessment.plan_parts import CONTINUE, NotTested, Plan, Step, Try
from engine.assessment.plan_tuning import order
from engine.experiment.reader import format_duration
from engine.formats import units

TIME_LIMIT = 180.0  # seconds
PLANNED = 160.0  # seconds; the rest is for faults that take longer than usual
MIN_SWEEP = 60.0  # seconds that the faults on single calls may always last
LEFT_OUT = "A quick assessment does not include these faults."
REMEDY = "Run the full assessment."


def choose_quick_steps(
    steps: Sequence[Step], not_tested: Sequence[NotTested], *, is_cluster: bool = False
) -> tuple[tuple[Step, ...], tuple[NotTested, ...]]:
    """Returns the first questions that fit a quick assessment, in the usual order, and gaps for the rest."""
    kept: dict[str, Step] = {}
    likely = [step for step in steps if not (is_cluster and selection.is_unlikely(step))] or steps
    for step, name in (
        (turn.step, name) for turn in order.widest_turns_first(likely) for name in turn.questions
    ):
        more = kept | {step.key: step.only([name, *(kept[step.key].asked if step.key in kept else ())])}
        if kept and sum(part.duration for part in more.values()) > PLANNED:
            break
        kept = more
    left = [
        NotTested(step.service, step.dependency, name, LEFT_OUT, REMEDY, CONTINUE)
        for step in steps
        for name in step.asked
        if step.key not in kept or name not in kept[step.key].asked
    ]
    return tuple(kept[step.key] for step in steps if step.key in kept), (*not_tested, *left)


def time_left(plan: Plan, tries: Sequence[Try]) -> float:
    return plan.time_limit - sum(run.took for run in _timed_runs(plan, tries))


def fitting_part(plan: Plan, step: Step, tries: Sequence[Try]) -> Step | None:
    """Returns the step with as many of its first questions as fit the time limit, at the pace so far."""
    if not (plan.time_limit and tries):
        return step
    seconds = time_left(plan, tries) / estimates.measured_pace(_timed_runs(plan, tries))
    parts = (step.only(step.asked[:number]) for number in range(len(step.asked), 0, -1))
    return next((part for part in parts if part.duration <= seconds), None)


def limit_to_time_left(plan: Plan, step: Step, tries: Sequence[Try]) -> Step:
    """Limits the step that fails single calls to the time left, since it runs while there are calls to try."""
    if not (plan.time_limit and each_call.is_call_step(step)):
        return step
    most = round(max(MIN_SWEEP, time_left(plan, tries)))
    faults = [
        {**fault, "for": format_duration(min(most, units.parse(fault["for"], "duration")))}
        for fault in step.document["faults"]
    ]
    return replace(step, document={**step.document, "faults": faults})


def _timed_runs(plan: Plan, tries: Sequence[Try]) -> list[estimates.TimedRun]:
    runs = []
    for one in tries:
        with suppress(KeyError):
            runs.append(estimates.time_run(plan.step(one.step), one))
    return runs
