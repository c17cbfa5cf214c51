"""Takes a quick assessment, or one of selected steps, on to its full plan. Its runs keep their answers."""

from collections.abc import Sequence
from dataclasses import replace

from engine.assessment.commands import estimates
from engine.assessment.plan_parts import FullPlan, NotTested, Plan, Step
from engine.assessment.plan_tuning.slowing import slow_down_plan
from engine.assessment.progress.course import OPEN
from engine.assessment.questions import is_search
from engine.assessment.result import Report


def extend_to_full_plan(plan: Plan) -> Plan:
    """Returns the full plan, without a time limit. A plan of release 0.2.0 only loses its limit."""
    full = plan.full or FullPlan(plan.steps, plan.not_tested, plan.repairs)
    planned = {(step.service, step.dependency, name) for step in full.steps for name in step.asked}
    gaps = [gap for gap in plan.not_tested if (gap.service, gap.dependency, gap.question) not in planned]
    return replace(
        estimates.with_steps(plan, full.steps),
        not_tested=tuple(dict.fromkeys([*gaps, *full.not_tested])),
        repairs=full.repairs,
        time_limit=0.0,
        full=None,
        # The full plan of a quick assessment is still limited to the changes.
        fallbacks=plan.fallbacks if plan.time_limit else (),
        budget=plan.budget if plan.time_limit else None,
    )


def plan_at_reported_load(plan: Plan, report: Report) -> Plan:
    """Returns the plan at the lowered load that its report records, without reading any run."""
    return slow_down_plan(plan, report.max_rate, report.check_interval) if report.pace else plan


def open_parts(plan: Plan, states: Sequence[str], not_tested: Sequence[NotTested]) -> list[Step]:
    """Returns the open steps, cut down to their unanswered questions. It uses the report and reads no run."""
    gaps = {(gap.service, gap.dependency, gap.question) for gap in not_tested}
    parts = (
        step
        if is_search(step) or step.is_experiment
        else step.only([q for q in step.asked if (step.service, step.dependency, q) in gaps])
        for step, state in zip(plan.all_steps, states or [OPEN] * len(plan.all_steps), strict=True)
        if state == OPEN
    )
    return [part for part in parts if part.questions]


def remaining_steps(plan: Plan, unfinished: Sequence[Step]) -> list[Step]:
    """Returns the steps that the full plan would still run, given the `unfinished` steps of this plan."""
    finished = {(step.whole, name) for step in plan.steps for name in step.asked}
    finished -= {(step.whole, name) for step in unfinished for name in step.asked}
    parts = (
        step.only([name for name in step.asked if (step.whole, name) not in finished])
        for step in (plan.full or plan).steps
    )
    return [part for part in parts if part.questions]
