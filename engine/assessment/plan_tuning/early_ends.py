"""Lets evidence end the faults and recoveries of a step, while nothing is suspicious. The plan has the upper limits.

Leaks, backoff and circuit breakers need time to show. They share one long fault for each dependency: `down`.
"""

import math
from dataclasses import replace

from engine.assessment import paths
from engine.assessment.plan_parts import DOWN, OF_ALL_ARROWS, Plan, Step
from engine.assessment.plans.plan_scope import BASELINE_PASSES, STABLE
from engine.assessment.progress.course_record import Record
from engine.assessment.questions import get_question, is_search
from engine.experiment.reader import format_duration
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.judge.result import Result
from engine.target import WORKER


def allow_early_end(plan: Plan, step: Step, record: Record) -> Step:
    """Lets the step's faults end once enough passes have run, unless it needs its full time, as repeats do."""
    is_new = not any(record.of(step, question).runs for question in step.asked)
    if not (
        is_new and _can_end_early(plan, step) and record.pacing.has_room and _was_calm(record.runs[-1][1])
    ):
        return step
    passes_suffice = _passes_suffice(plan, step)
    faults = [
        _use_closed_loop(fault) if passes_suffice and not get_question(question).needs_time else fault
        for question, fault in zip(step.questions.values(), step.document["faults"], strict=True)
    ]
    slowest = min(journey.rate for journey in plan.journeys)
    changes = {
        "faults": faults,
        "pace": {**step.document["pace"], "closed_loop": True},
        # The previous run has just ended in steady state, so this one needs only its usual figures.
        "baseline": format_duration(max(STABLE, math.ceil(BASELINE_PASSES / slowest))),
    }
    return replace(step, document=step.document | changes)


def _can_end_early(plan: Plan, step: Step) -> bool:
    """Returns whether successful journeys alone prove a recovery. For a worker or a cluster they don't."""
    is_special = step.writes_data or step.key in OF_ALL_ARROWS or is_search(step) or plan.verifies
    if is_special or step.lost_place or not (plan.journeys and step.questions and "pace" in step.document):
        return False
    if step.service == step.dependency and paths.service(plan, step.service).nodes > 1:
        return False
    return all(
        paths.service(plan, name).kind != WORKER and paths.path(plan, plan.entry, name) is not None
        for name in (step.service, *step.callers)
    )


def _passes_suffice(plan: Plan, step: Step) -> bool:
    """Returns whether a fault may end after enough journey passes, without waiting for its planned time.

    It may not with a data check, since background work may retry and give up long after the request. The long fault
    `down` is no substitute, since applications treat each kind of failure differently.
    """
    if any(journey.effects for journey in plan.journeys):
        return False
    return any(DOWN in other.asked and other.dependency == step.dependency for other in plan.steps)


def _was_calm(result: Result) -> bool:
    return result.ending == "finished" and not result.doubt


def _use_closed_loop(fault: Json) -> Json:
    until = Until.read(fault["until"]) if "until" in fault else Until()
    return {**fault, "until": replace(until, closed_loop=True).text()} if until.passes else fault
