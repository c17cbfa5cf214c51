"""Repeats a question that lost writes, with the client options that should prevent the loss."""

from collections.abc import Sequence
from dataclasses import replace

from engine import text
from engine.assessment import _advice, paths
from engine.assessment._cluster import measured
from engine.assessment.plan_parts import SAFER_CLIENT, Plan, Step
from engine.judge.result import Result

Runs = Sequence[tuple[Step, Result]]


def next_step(plan: Plan, runs: Runs) -> Step | None:
    """Each question is repeated once. A repeat that was stopped does not count."""
    done = {step.key for step, result in runs if result.ending in ("finished", "failed")}
    for step in plan.steps:
        if step.key + SAFER_CLIENT not in done and advice_for(plan, step, runs):
            return plan.step(step.key + SAFER_CLIENT)
    return None


def with_options(plan: Plan, step: Step, runs: Runs) -> Step:
    """Returns any other step as it is."""
    if not (step.is_repeat and (advice := advice_for(plan, plan.step(step.repeats), runs))):
        return step
    workload = {name: advice.applied_to(parameters) for name, parameters in step.document["workload"].items()}
    name = f"{step.document['name']}, with {options_of(advice).replace('`', '')}"
    return replace(step, document=step.document | {"workload": workload, "name": name})


def advice_for(plan: Plan, step: Step, runs: Runs) -> _advice.Advice | None:
    """Returns the advice for the first loss of the step, if a client can follow all of it."""
    losses = (result for own, result in runs if own.key == step.key and measured.lost(result))
    if not (step.writes_data and (result := next(losses, None))) or (
        result.operations and result.operations.gone
    ):
        return None
    service = paths.service(plan, step.service)
    advice = _advice.for_loss(
        _advice.Store(result, service.kind), alone=measured.is_alone(result, service.nodes)
    )
    return advice if advice.changes and all(change.option for change in advice.changes) else None


def options_of(advice: _advice.Advice) -> str:
    return text.join([f"`{change.code}`" for change in advice.changes])
