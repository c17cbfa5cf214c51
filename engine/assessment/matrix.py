"""The matrix of journeys by dependencies, and which calls are hard or optional as measured."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment import _checking, call_signs, kinds, paths, questions
from engine.assessment import plan_parts as asks
from engine.assessment.observations import CHECKS, Observation, Seen, latest_of
from engine.assessment.plan_parts import Plan
from engine.assessment.questions import Trait
from engine.assessment.result import HARD, OPTIONAL, Answer, Arrow, Cell
from engine.judge.journey_result import FAILED, SLOWER, UNAFFECTED, UNTESTED

IMPACTS = (UNTESTED, UNAFFECTED, SLOWER, FAILED)  # the worst last
QUEUED = 0.5  # seconds more for the median pass, from which on it queues behind other journeys
WHOLE = 0.1  # share by which counted calls may miss a whole number, since passes overlap the period's ends


def cells(plan: Plan, every: Sequence[Observation]) -> Iterator[Cell]:
    """For each journey and each call that a step tests, or that could not be tested."""
    latest = latest_of(every)
    for name, service in [(j.name, j.service) for j in plan.journeys] or [(CHECKS, plan.entry)]:
        for call in _columns(plan):
            own = [(s, j) for s in latest for j in s.journeys if j.name == name and _meets(s, j, call)]
            yield replace(_cell(name, call, own), affected=service)


def _columns(plan: Plan) -> list[paths.Call]:
    planned = {(caller, step.dependency) for step in plan.steps for caller in (step.service, *step.callers)}
    left_out = {(gap.service, gap.dependency) for gap in plan.not_tested}
    return [call for call in paths.calls(plan) if call in planned | left_out]


def _meets(seen: Observation, journey: Seen, call: paths.Call) -> bool:
    """A fault on a dependency's nodes hits all of its callers. It counts for those that the journey waits for."""
    if not seen.on_nodes:
        return (seen.step.service, seen.dependency) == call
    reached = paths.path(seen.plan, journey.service, call[0]) is not None
    return seen.dependency == call[1] and (reached or journey.under.impact == UNAFFECTED)


def _impact(seen: Observation, journey: Seen) -> str:
    """A busy machine makes any journey a little slower. That is not blamed on calls for which it doesn't wait."""
    under, calls = journey.under, call_signs.calls_of(seen, journey)
    is_unrelated = paths.in_background(seen.plan, seen.step.service) or (
        calls and calls.usual == calls.calls == 0
    )
    is_slight = (under.p50 or 0.0) < (journey.whole.usual_p50 or 0.0) + QUEUED
    return UNAFFECTED if under.impact == SLOWER and is_unrelated and is_slight else under.impact


def _answer(seen: Observation, journey: Seen) -> Answer:
    under = journey.under
    recovery = under.time_to_recover_from_healed if under.recovered else None
    return Answer(
        seen.question,
        _impact(seen, journey),
        under.availability,
        under.p50,
        recovery,
        seen.run,
        seen.fault.id,
        lasting=seen.is_lasting(journey),
        step=seen.again,
    )


def _cell(name: str, call: paths.Call, own: list[tuple[Observation, Seen]]) -> Cell:
    answers = sorted((_answer(*pair) for pair in own), key=lambda a: questions.named(a.question).order)
    if not any(answer.has(Trait.UNAVAILABLE) or answer.impact == FAILED for answer in answers):
        return Cell(name, *call, UNTESTED, answers=tuple(answers))
    worst = max(answers, key=_severity)
    recovered = all(journey.under.recovered for _, journey in own)
    times = [a.recovery for a in answers if a.impact == FAILED and a.recovery is not None]
    calls, usual = _calls(own)
    is_felt = any(
        _impact(seen, other) != UNAFFECTED for seen, _ in own if not seen.on_nodes for other in seen.journeys
    )
    is_user = usual or worst.impact != UNAFFECTED or (usual is None and not is_felt)
    timeout, waited = _waits([seen for seen, _ in own]) if is_user else (None, None)
    return Cell(
        name,
        *call,
        worst.impact,
        timeout=timeout,
        calls=calls,
        recovery=max(times) if times and recovered else None,
        run=worst.run,
        question=worst.question,
        availability=worst.availability,
        waited=waited,
        usual_calls=usual,
        recovered=recovered,
        answers=tuple(answers),
    )


def _severity(answer: Answer) -> tuple[float, ...]:
    slowness = (answer.p50 or 0.0) if answer.impact == SLOWER else 0.0
    share = round(answer.availability or 0.0, 1)
    return IMPACTS.index(answer.impact), answer.lasting, slowness, answer.has(Trait.REFUSES), -share


def _calls(own: list[tuple[Observation, Seen]]) -> tuple[float | None, float | None]:
    """Of a pass while the dependency failed, and usually. Of refused and failed calls, the more count."""
    counted = {
        seen.question: found
        for seen, journey in own
        if (found := call_signs.calls_of(seen, journey)) and found.calls is not None
    }
    quick = [counted[question] for question in (asks.DOWN, asks.ERRORS) if question in counted]
    hung = counted.get(asks.HANGING)
    if hung and (hung.calls or 0.0) < (hung.usual or 0.0):
        hung = None  # passes queued before they could call
    most = max(quick, key=lambda found: found.calls or 0.0, default=hung)
    return (_whole(most.calls), _whole(most.usual)) if most else (None, None)


def _whole(calls: float | None) -> float | None:
    return float(round(calls)) if calls and abs(calls - round(calls)) <= WHOLE * calls else calls


def _waits(own: list[Observation]) -> tuple[float | None, float | None]:
    """The caller's timeout, or else how long it still waited when the hang ended."""
    for seen in own:
        if seen.has(Trait.SILENT):
            if _checking.check(seen, own, kinds.NO_TIMEOUT).signs and (
                endless := call_signs.endless_wait(seen)
            ):
                return None, round(endless, 3)
            if seen.calls and seen.calls.gave_up_after is not None:
                return round(seen.calls.gave_up_after, 3), None
            return None, seen.calls.waiting_for if seen.calls else None
    return None, None


def arrows(plan: Plan, matrix: Sequence[Cell]) -> Iterator[Arrow]:
    """A call is hard where a journey fails as long as the dependency is of no use, and optional where none does.

    No journey waits for a worker, so that says nothing of the worker's calls.
    """
    for call in paths.calls(plan):
        own = [cell for cell in matrix if (cell.service, cell.dependency) == call]
        answers = [(cell.journey, a) for cell in own for a in cell.answers if a.has(Trait.UNAVAILABLE)]
        failing = tuple(dict.fromkeys(journey for journey, answer in answers if answer.lasting))
        is_known = answers and plan.journeys and not paths.in_background(plan, call[0])
        measured = HARD if failing else OPTIONAL if is_known else ""
        yield Arrow(*call, OPTIONAL if paths.is_optional(plan, call) else HARD, measured, failing)
