"""Lets evidence end the faults and recoveries of a step, while nothing is suspicious. The plan has the upper limits.

Leaks, backoff and circuit breakers need time to show. They share one long fault for each dependency: `down`.
"""

import math
from dataclasses import replace

from engine.assessment import paths
from engine.assessment.plan_parts import DOWN, OF_ALL_ARROWS, Plan, Step
from engine.assessment.plans.plan_scope import BASELINE_PASSES, STABLE
from engine.assessment.progress.course_record import Record
from engine.assessment.questions import is_search, named
from engine.experiment.reader import shown
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.judge.result import Result
from engine.target import WORKER


def shortened(plan: Plan, step: Step, record: Record) -> Step:
    """Returns the step unchanged if it needs its full time, as every repeat does."""
    is_new = not any(record.of(step, question).runs for question in step.asked)
    if not (is_new and _suits(plan, step) and record.pacing.has_room and _was_calm(record.runs[-1][1])):
        return step
    passes_suffice = _passes_suffice(plan, step)
    faults = [
        _in_closed_loop(fault) if passes_suffice and not named(question).needs_time else fault
        for question, fault in zip(step.questions.values(), step.document["faults"], strict=True)
    ]
    slowest = min(journey.rate for journey in plan.journeys)
    changes = {
        "faults": faults,
        "pace": {**step.document["pace"], "closed_loop": True},
        # The previous run has just ended in steady state, so this one needs only its usual figures.
        "baseline": shown(max(STABLE, math.ceil(BASELINE_PASSES / slowest))),
    }
    return replace(step, document=step.document | changes)


def _suits(plan: Plan, step: Step) -> bool:
    """Good passes don't show that a worker has recovered, or that all nodes of a cluster have."""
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
    """Whether quick passes may replace the time of a fault.

    They may not with a data check. A request is answered at once, while its background work may retry and then give
    up. `down` is no substitute there, since applications treat each kind of failure differently.
    """
    if any(journey.effects for journey in plan.journeys):
        return False
    return any(DOWN in other.asked and other.dependency == step.dependency for other in plan.steps)


def _was_calm(result: Result) -> bool:
    return result.ending == "finished" and not result.doubt


def _in_closed_loop(fault: Json) -> Json:
    until = Until.read(fault["until"]) if "until" in fault else Until()
    return {**fault, "until": replace(until, closed_loop=True).text()} if until.passes else fault
