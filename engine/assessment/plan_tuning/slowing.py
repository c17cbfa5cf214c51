"""Fits the steps of a plan to a lower rate. Their keys and questions stay, and their faults wait longer for passes."""

import math
from dataclasses import replace

from engine.assessment.plan_parts import Plan, Step
from engine.assessment.plans.plan_scope import BASELINE_PASSES, WITH_JITTER
from engine.experiment.reader import format_duration
from engine.experiment.until import Until
from engine.formats import units
from engine.formats.json_object import Json

MIN_PASSES = 3
SAMPLE = 10  # passes; a fault that waits for more needs them to rule out chance
SAMPLE_TIME, LONGEST = 5.0, 60.0  # seconds that a fault waits for a sample, and for more passes
RECOVERY_ROUNDS = 8  # stable times that the recovery timeout has at least


def slow_down_plan(plan: Plan, max_rate: float | None, check_interval: float) -> Plan:
    """Returns the plan with no journey above `max_rate`, and no HTTP check more often than `check_interval`."""
    journeys = tuple(replace(one, rate=min(one.rate, max_rate or one.rate)) for one in plan.journeys)
    before, now = (min((one.rate for one in own), default=math.inf) for own in (plan.journeys, journeys))

    def fit_to_rate(step: Step) -> Step:
        planned = step.document.get("steady_state", [])
        probes = [_raise_durations(p, every=check_interval) if "http" in p["probe"] else p for p in planned]
        if not has_load(step) or (now == before and probes == planned):
            return step
        limit = math.inf if step.max_duration is None else step.max_duration
        return _lengthen_step(step, probes, before, now, round(WITH_JITTER * check_interval, 2), limit)

    steps, repairs = (tuple(map(fit_to_rate, own)) for own in (plan.steps, plan.repairs))
    return replace(plan, journeys=journeys, steps=steps, repairs=repairs)


def has_load(step: Step) -> bool:
    """Returns whether the step runs the plan's journeys. Restarts and saved experiments don't."""
    return bool(step.document.get("stored_journeys", True)) and not step.is_experiment


def _lengthen_step(
    step: Step, probes: list[Json], before: float, now: float, check: float, limit: float
) -> Step:
    """Lengthens a step's baseline, faults and recovery for a rate that fell from `before` to `now`. `check` is a time in
    seconds that always contains a health check.
    """
    planned = step.document
    faults = [_lengthen_fault(fault, before, now, check, limit) for fault in planned.get("faults", [])]
    recovery = _raise_durations(
        planned.get("recovery", {}), stable=check, timeout=RECOVERY_ROUNDS * max(check, 1 / now)
    )
    document = _raise_durations(planned, baseline=math.ceil(max(BASELINE_PASSES / now, check))) | {
        "steady_state": probes,
        "faults": faults,
        "recovery": recovery,
    }
    longer = _planned_seconds(document) - _planned_seconds(planned) if step.duration else 0.0
    return replace(step, document=document, duration=step.duration + longer, longest=step.longest + longer)


def _lengthen_fault(fault: Json, before: float, now: float, check: float, limit: float) -> Json:
    """Lets a fault wait longer, or for fewer passes, at a rate that fell from `before` to `now`."""
    until = Until.read(fault["until"]) if "until" in fault else Until()
    cuts_peers = any(isinstance(given, dict) and given.get("between") == "peers" for given in fault.values())
    if now < before and (until.good_passes or cuts_peers):
        # A cut-off leader must still get some writes, and a frozen node some requests.
        seconds, good = max(until.seconds, math.ceil(MIN_PASSES / now)), min(until.good_passes, SAMPLE)
        longest = min(math.ceil(_seconds(fault, "for") + max(seconds, good / now)), limit)
        return _raise_durations(fault, **{"for": longest}) | {
            "until": replace(until, seconds=seconds, good_passes=good).text()
        }
    if not (until.passes or until.steady):
        return fault
    allowed_time = SAMPLE_TIME if until.passes <= SAMPLE else LONGEST
    affordable = int(now * allowed_time) if now < before else until.passes
    passes = min(until.passes, max(MIN_PASSES, affordable))
    more = max(passes / now - until.passes / before, check - until.seconds)
    at_most = until.at_most and max(until.at_most, min(math.ceil(until.at_most + more), limit))
    until = replace(until, passes=passes, seconds=max(until.seconds, check), at_most=at_most)
    longest = min(math.ceil(_seconds(fault, "for") + more), limit)
    return _raise_durations(fault, **{"for": longest}) | {"until": until.text()}


def _planned_seconds(document: Json) -> float:
    stable = _seconds(document.get("recovery", {}), "stable")
    return _seconds(document, "baseline") + sum(
        _seconds(f, "for") + stable for f in document.get("faults", [])
    )


def _seconds(part: Json, key: str) -> float:
    return units.parse(part.get(key, "0s"), "duration")


def _raise_durations(part: Json, **seconds: float) -> Json:
    """Returns the mapping with each named duration raised to at least the given seconds."""
    return part | {
        key: format_duration(round(value, 2)) for key, value in seconds.items() if value > _seconds(part, key)
    }
