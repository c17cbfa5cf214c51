"""The steps of a plan as choices for a person. Pure."""

from collections.abc import Collection
from itertools import groupby
from typing import NamedTuple

from apps.assessments.page import data_loss, testable
from engine.assessment import placement, wording
from engine.assessment.commands import estimates
from engine.assessment.plan_parts import TIPPING_POINT, Plan, Step


class Choice(NamedTuple):
    """One step, or all loads at which one dependency stalls. `value` has the key of each step on a line."""

    value: str
    title: str
    faults: list[str]
    warning: str
    duration: float
    selected: bool
    reach: str = ""
    label: str = ""  # its warnings in a few words


def step_choices(plan: Plan, unselected: Collection[str] = ()) -> list[Choice]:
    """Returns a checkbox for each step. All loads of one tipping point share one."""
    groups = groupby(
        plan.steps, lambda step: (step.service, step.dependency) if is_tipping(step) else step.key
    )
    return [_build_choice(list(steps), unselected) for _, steps in groups]


def is_tipping(step: Step) -> bool:
    return TIPPING_POINT in step.questions.values()


def _build_choice(steps: list[Step], unselected: Collection[str]) -> Choice:
    last = steps[-1]
    return Choice(
        "\n".join(step.key for step in steps),
        f"{last.dependency} stalls under rising load" if is_tipping(last) else last.title,
        list(last.asked),
        last.warning,
        sum(step.duration for step in steps),
        last.key not in unselected,
        last.reach,
        _warning_label(last),
    )


def _warning_label(step: Step) -> str:
    """Returns the step's warnings in a few words, such as `Kills nodes · Locks db`."""
    return " · ".join(label for warning in wording.warnings_of([step]) for label in warning.labels)


def plan_context(plan: Plan, unselected: Collection[str] = ()) -> dict[str, object]:
    every = step_choices(plan, unselected)
    selected = [choice for choice in every if choice.selected]
    steps = [step for step in plan.steps if step.key not in unselected]
    return {
        "plan": plan,
        "is_only_store": plan.is_only_of_store,
        "has_data_risks": data_loss.has_risks(plan),
        "testable": testable.count_testable(plan),
        "choices": every,
        "selected": len(selected),
        "duration": sum(choice.duration for choice in selected),
        "span": estimates.describe_duration(steps, plan.time_limit),
        "span_explanation": estimates.explain_extra_time("\u00a0") if steps and not plan.time_limit else "",
        "killed": list(dict.fromkeys(name for step in steps for _, _, name in step.endings)),
        "warnings": wording.warnings_of(steps),
        "placement_warnings": placement.warnings_of(plan.services),
    }
