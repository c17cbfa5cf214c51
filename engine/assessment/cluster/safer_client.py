"""Repeats a question that lost writes, with the client options that should prevent the loss."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from engine.assessment import advice as _advice
from engine.assessment import paths
from engine.assessment.cluster import measured
from engine.assessment.cluster.result import FailureRow, StoreReport
from engine.assessment.plan_parts import SAFER_CLIENT, Plan, Step, store_key
from engine.assessment.progress.course_record import MAX_FAILURES, has_begun
from engine.assessment.result import Finding
from engine.assessment.rules import About
from engine.formats import text
from engine.judge.result import Result

Runs = Sequence[tuple[Step, Result]]
MAX_NAMED = 2  # failures in one sentence; the table lists all


def next_repeat_step(plan: Plan, runs: Runs) -> Step | None:
    """Returns the next step to repeat with safer client options. Each question is repeated once."""
    for step in plan.steps:
        if not repeat_result(step, runs) and advice_for(plan, step, runs):
            return plan.step(step.key + SAFER_CLIENT)
    return None


def repeat_result(step: Step, runs: Runs) -> Result | None:
    """Returns the result of the step's repeat, or None while the repeat is still to be made.

    A repeat that was stopped does not count. A repeat that could not begin is tried as often as any other step.
    """
    repeats = (result for own, result in runs if own.key == step.key + SAFER_CLIENT)
    ended = [result for result in repeats if result.ending in ("finished", "failed")]
    return next(filter(has_begun, ended), ended[-1] if len(ended) >= MAX_FAILURES else None)


def apply_safer_options(plan: Plan, step: Step, runs: Runs) -> Step:
    """Gives a repeat's workload the advised client options. Any other step is returned as it is."""
    if not (step.is_repeat and (advice := advice_for(plan, plan.step(step.repeats), runs))):
        return step
    workload = {name: advice.applied_to(parameters) for name, parameters in step.document["workload"].items()}
    name = f"{step.document['name']}, with {format_options(advice).replace('`', '')}"
    return replace(step, document=step.document | {"workload": workload, "name": name})


def advice_for(plan: Plan, step: Step, runs: Runs) -> _advice.Advice | None:
    """Returns the advice on the step's first lost writes, if client options alone can apply it, or None."""
    if not (step.writes_data and (result := _first_loss(step, runs))) or (
        result.operations and result.operations.gone
    ):
        return None
    service = paths.service(plan, step.service)
    advice = _advice.advise_on_loss(
        _advice.Store(result, service.kind), alone=measured.is_alone(result, service.nodes)
    )
    return advice if advice.changes and all(change.option for change in advice.changes) else None


def format_options(advice: _advice.Advice) -> str:
    return text.join([f"`{change.code}`" for change in advice.changes])


def _first_loss(step: Step, runs: Runs) -> Result | None:
    return next(
        (result for own, result in runs if own.key == step.key and measured.count_lost_writes(result)), None
    )


def add_repeats_to_fix(finding: Finding, plan: Plan, runs: Runs, store: StoreReport) -> Finding:
    """Adds to the fix for lost writes what the repeats with safer options showed. Drops useless options."""
    if not finding.is_about(About.LOSSES):
        return finding
    pairs = pairwise(store.rows)
    repeats = [
        again for row, again in pairs if finding.key in row.findings and again.option and again.is_tested
    ]
    helped = [row for row in repeats if row.resumed and not row.lost]
    stopped = [row for row in repeats if not (row.resumed or row.lost)]
    in_vain = [row for row in repeats if row.lost]
    sentences = [finding.fix] if helped or not in_vain else []
    if helped:
        sentences.append(f"In a repeat, {helped[0].option} prevented the loss {_name_failures(helped)}.")
    if stopped:
        sentences.append(
            f"In a repeat with {stopped[0].option}, writes did not resume {_name_failures(stopped)}. "
            "Check first that each replica can connect to the new leader."
        )
    if in_vain:
        tried = f"{in_vain[0].option} was tried, and did not prevent the loss {_name_failures(in_vain)}."
        instead = _alternative_fix(plan, plan.step(store_key(plan.entry, in_vain[0].question)), runs)
        # Lists show only the first sentence of a fix, so that one says what to do.
        sentences += [tried, instead] if helped else [instead, tried]
    return replace(finding, fix=" ".join(sentences))


def _name_failures(rows: Sequence[FailureRow]) -> str:
    if len(rows) > MAX_NAMED:
        return f"in {len(rows)} of the failures"
    return text.join([f"when {text.uncapitalize(row.failure)}" for row in rows])


def _alternative_fix(plan: Plan, step: Step, runs: Runs) -> str:
    """Returns what else the store offers against a loss that the step's repeat did not prevent."""
    result, tried = _first_loss(step, runs), advice_for(plan, step, runs)
    if not (result and tried):
        return ""
    service = paths.service(plan, step.service)
    store = _advice.Store(result, service.kind, tried=tuple(change.setting for change in tried.changes))
    return _advice.advise_on_remaining_loss(store, alone=measured.is_alone(result, service.nodes)).as_fix
