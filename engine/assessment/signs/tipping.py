"""The tipping point: the load above which a short stall of a dependency keeps journeys failing until the load drops.

Each step is one run at a multiple of the journeys' rates. The load doubles until a run tips over or the application
can't carry it. One more run halves the gap.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby

from engine.assessment.plan_parts import HANGING, TIPPING_POINT, Journey, NotTested, Plan, Step, Try
from engine.assessment.rules import Found
from engine.assessment.signs.observations import Observation, Seen, latest_of, list_observations
from engine.assessment.signs.sign import worst_first
from engine.formats import text, units
from engine.judge.result_parts.journey_result import UNAFFECTED

DOUBLINGS = (2, 4, 8, 16)
HALF_STEP = 0.75  # of a doubling: halfway from the one before
BASELINE, STALL, HOLD = 10.0, 5.0, 20.0  # seconds at the raised load: before, during and after the fault
LAST_PART = 0.25  # of HOLD, in which a journey must still fail
MIN_FAILING = 0.5  # of that part
QUEUEING, MIN_QUEUEING = 5.0, 0.25  # times the usual median, and seconds more: the load alone is too much
MAX_RATE = 500.0  # passes per second, of all journeys
RECOVERY = 5.0  # seconds that a run usually needs after its fault


def plan_load_steps(planned: Sequence[Step], journeys: Sequence[Journey]) -> tuple[Step, ...]:
    """Returns a copy of each hanging step for each load. Loads between two doublings add no planned time."""
    rate = sum(journey.rate for journey in journeys)
    factors = [
        f
        for doubling in DOUBLINGS
        if 0 < rate * doubling <= MAX_RATE
        for f in (doubling * HALF_STEP, doubling)
    ]
    hanging = [step.only([HANGING]) for step in planned if HANGING in step.questions.values()]
    return tuple(_step_at_load(step, factor, rate) for step in hanging for factor in factors)


def _step_at_load(hanging: Step, factor: float, rate: float) -> Step:
    (fault,) = hanging.document["faults"]
    recovery = hanging.document.get("recovery", {})
    patience = units.parse(recovery.get("timeout", "60s"), "duration")
    stall = min(STALL, units.parse(fault["for"], "duration"))  # guard rails may allow less
    title = f"{hanging.dependency} stalls at {_format_rate(factor * rate)}"
    document = {
        **hanging.document,
        "name": text.shorten(f"Tipping point: {title}", 100),
        "baseline": units.show(BASELINE, "duration"),
        "faults": [
            {**{k: v for k, v in fault.items() if k != "until"}, "for": units.show(stall, "duration")}
        ],
        "recovery": {**recovery, "timeout": units.show(HOLD + patience, "duration")},
        "surge": {"factor": factor, "hold": units.show(HOLD, "duration")},
    }
    return replace(
        hanging,
        key=f"{hanging.whole} x{factor:g}",
        questions={"f0": TIPPING_POINT},
        document=document,
        duration=BASELINE + STALL + RECOVERY if factor in DOUBLINGS else 0.0,
        longest=BASELINE + STALL + HOLD + RECOVERY,
        title=title,
        warning=f"Runs the journeys at up to {factor:g} times their rate.",
    )


def _format_rate(rate: float) -> str:
    return f"{round(rate, 1):,g} passes/s"


def _load_factor(step: Step) -> float:
    return float(step.document["surge"]["factor"])


def _ladders(plan: Plan) -> Iterator[list[Step]]:
    """Yields the search's steps for each dependency, by rising load."""
    own = (step for step in plan.steps if TIPPING_POINT in step.questions.values())
    return (list(ladder) for _, ladder in groupby(own, lambda step: (step.service, step.dependency)))


def next_step(plan: Plan, tries: Sequence[Try]) -> Step | None:
    """Returns the next step of the search for the tipping point, or None. It skips services that tipped over."""
    every, tried = list_observations(plan, tries), {each.step for each in tries}
    tipped: set[str] = set()
    for ladder in _ladders(plan):
        if ladder[0].service in tipped or _why_skipped(ladder[0], every):
            continue
        if step := _next_in_ladder(ladder, every, tried):
            return step
        tipped |= {step.service for step in ladder if _has_recovered_at_load(step, every) is False}
    return None


def _next_in_ladder(ladder: list[Step], every: Sequence[Observation], tried: set[str]) -> Step | None:
    doublings = [step for step in ladder if _load_factor(step) in DOUBLINGS] or ladder
    for step in doublings:
        if step.key not in tried:
            return step
        if not _has_recovered_at_load(step, every):
            halves = (
                s for s in ladder if _load_factor(s) == _load_factor(step) * HALF_STEP and s.key not in tried
            )
            return next(halves, None)
    return None


def _has_recovered_at_load(step: Step, every: Sequence[Observation]) -> bool | None:
    """Returns whether the step's latest run recovered under its load, or None if no run can tell."""
    own = [seen for seen in every if seen.step.key == step.key and carries_load(seen, every)]
    return not _stuck_journeys(own[-1]) if own else None


def _at_usual_load(step: Step, every: Sequence[Observation]) -> list[Observation]:
    place = step.service, step.dependency, HANGING
    return [seen for seen in every if (seen.step.service, seen.dependency, seen.question) == place][-1:]


def _why_skipped(step: Step, every: Sequence[Observation]) -> str:
    """Returns why the hang at the usual load makes more load pointless, or ""."""
    for seen in _at_usual_load(step, every):
        times = [journey.under.time_to_recover_from_healed for journey in seen.journeys]
        if any(time is None or time > HOLD / 2 for time in times):
            return f"Journeys take over {text.limit(HOLD / 2, 'duration')} to recover at the usual load"
        if all(journey.under.impact == UNAFFECTED for journey in seen.journeys):
            return f"No journey waits for {step.dependency}"
    return ""


def carries_load(seen: Observation, every: Sequence[Observation]) -> bool:
    """Returns whether no queue grew before the stall. Otherwise the load alone would fail the journeys."""
    usual = {j.name: j.whole.usual_p50 for low in latest_of(every) for j in low.journeys}
    for journey in seen.journeys:
        before, now = usual.get(journey.name), journey.whole.usual_p50 or 0.0
        if before is not None and now > max(QUEUEING * before, before + MIN_QUEUEING):
            return False
    return True


def _stuck_journeys(seen: Observation) -> list[Seen]:
    """Returns the journeys that still failed just before the load dropped."""
    drop = (seen.fault.healed_at or seen.end) + units.parse(seen.step.document["surge"]["hold"], "duration")
    since = drop - LAST_PART * (drop - seen.end)

    def seconds_failing(journey: Seen) -> float:
        return sum(max(0.0, min(o.end or drop, drop) - max(o.start, since)) for o in journey.outages)

    return worst_first([j for j in seen.journeys if seconds_failing(j) >= MIN_FAILING * (drop - since)])


def find_tipping_point(seen: Observation, every: Sequence[Observation]) -> Found | None:
    """Returns a finding if journeys did not recover at this load. The lowest such load is the one quoted."""
    if not (journeys := _stuck_journeys(seen)):
        return None
    rate, factor = sum(journey.rate for journey in seen.plan.journeys), _load_factor(seen.step)
    (ladder,) = (ladder for ladder in _ladders(seen.plan) if seen.step in ladder)
    recovered = [
        _load_factor(step)
        for step in ladder
        if _load_factor(step) < factor and _has_recovered_at_load(step, every)
    ]
    recovered += [1.0 for _ in _at_usual_load(seen.step, every)]
    dropped = (
        "until the load dropped" if all(j.under.recovered for j in journeys) else "even at the usual load"
    )
    stall = f"a stall of {seen.dependency} for {text.seconds(seen.duration)}"
    sentence = f"At {_format_rate(factor * rate)}, journeys did not recover from {stall} {dropped}"
    sentence += f" (they did at {_format_rate(max(recovered) * rate)})" if recovered else ""
    return Found(
        seen.caller(journeys[0]), sentence, journeys, share=1 / factor, directness=-round(100 * factor)
    )


def untested_loads(plan: Plan, tries: Sequence[Try]) -> Iterator[NotTested]:
    """Yields a gap with the untested loads for each dependency whose stall did not tip the application over."""
    every, tried = list_observations(plan, tries), {each.step for each in tries}
    rate = sum(journey.rate for journey in plan.journeys)
    ladders = [
        (ladder, [_has_recovered_at_load(step, every) for step in ladder]) for ladder in _ladders(plan)
    ]
    tipped = {ladder[0].service for ladder, outcomes in ladders if False in outcomes}
    for ladder, outcomes in ladders:
        first = ladder[0]
        recovered = [_load_factor(step) for step, outcome in zip(ladder, outcomes, strict=True) if outcome]
        if first.service in tipped:
            continue
        if why := _why_skipped(first, every):
            reason, remedy = why, ""
        elif _next_in_ladder(ladder, every, tried):
            reason, remedy = "Not run yet", ""
        elif outcomes[-1]:
            reason = f"Loads above {_format_rate(max(recovered) * rate)}, at which journeys still recovered"
            remedy = "Raise the rates of the journeys to test higher loads."
        else:
            reason = f"Loads above {_format_rate(max(recovered, default=1.0) * rate)}, which were not steady before the stall"
            remedy = "Add capacity to test higher loads."
        yield NotTested(first.service, first.dependency, TIPPING_POINT, reason, remedy)
