"""The part of a plan that tests what has changed since a baseline, and as many other calls as a time budget allows."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from statistics import fmean

from engine.assessment import paths
from engine.assessment.call_question import steps as each_call
from engine.assessment.plan_parts import (
    CALLS,
    DOWN,
    ERRORS,
    HANGING,
    LOST_RESPONSE,
    PART,
    Known,
    NotTested,
    Step,
)
from engine.assessment.questions import LIFECYCLE, Trait, get_question
from engine.assessment.result import Report
from engine.assessment.timeouts import steps as held_calls
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.target.disturbances import RESPONSE_LOST

LEFT_OUT = "Skipped by --changed."
REMEDY = "Raise --budget to test more calls, or leave out --changed."
FIRST_IN_BUDGET = (DOWN, ERRORS, CALLS, HANGING)  # the quickest ways to show changed error handling
MIN_TRY = 0.3  # seconds for one fault on a single call


def known_from(baseline: Report) -> Known:
    """Returns the dependencies, calls and questions that a baseline tested. Raises BadInput without any."""
    arrows = {(cell.service, cell.dependency) for cell in baseline.matrix if cell.answers}
    if not arrows:
        why = "The baseline has no results for single calls in `matrix`. Use the whole --json file of a full assessment."
        raise BadInput([Problem("--changed", why)])
    defects = [finding for finding in baseline.findings if not finding.is_risk]
    suspects = {entry.rpartition(" ")[0] for finding in defects for entry in finding.shown_by}
    calls: dict[str, list[str]] = {}
    for row in baseline.coverage_table:
        if row.call and row.has_result and row.call.rpartition(" ")[0] not in suspects:
            calls.setdefault(_arrow_key((row.service, row.dependency)), []).append(row.call)
    steps = (f.step if PART in f.step else f"{f.step}{PART}{f.question}" for f in defects)
    tries = [each.ended - each.began for call in baseline.calls for each in call.results if each.ended]
    return Known(
        tuple(sorted(map(_arrow_key, arrows))),
        calls,
        tuple(dict.fromkeys(steps)),
        answered=tuple(sorted(_answered_question_keys(baseline))),
        try_duration=round(fmean(tries), 2) if tries else 0.0,
    )


def _answered_question_keys(baseline: Report) -> set[str]:
    """Returns the questions that the baseline answered. A fault that ran and found nothing to measure counts, unless it
    kept the baseline from passing.
    """
    ran, undecided = set(), set()
    for row in baseline.coverage_table:
        question = LOST_RESPONSE if row.call.endswith(RESPONSE_LOST) else row.question
        if row.blocks_pass:
            undecided.add(_question_key(row.service, row.dependency, question))
        elif row.has_result or row.run:
            ran.add(_question_key(row.service, row.dependency, question))
    return ran - undecided


def _arrow_key(arrow: paths.Call) -> str:
    return " -> ".join(arrow)


def _question_key(service: str, dependency: str, question: str) -> str:
    return f"{_arrow_key((service, dependency))}{PART}{question}"


def choose_changed_steps(
    steps: Sequence[Step], not_tested: Sequence[NotTested], known: Known, budget: float = 0.0
) -> tuple[tuple[Step, ...], tuple[NotTested, ...]]:
    """Returns the steps to run, those with changes first, and the gaps for the rest. Every arrow keeps its test for a
    timeout, since removing one changes no call.
    """
    extras = _pick_within_budget(steps, known, budget)
    kept, left = list[Step](), list[NotTested]()
    for step in sorted(steps, key=lambda step: not any(_has_changed(step, q, known) for q in step.asked)):
        if each_call.is_call_step(step):
            skips = {arrow: known.calls[arrow] for arrow in known.calls if (arrow, CALLS) not in extras}
            kept.append(_skip_known_calls(step, skips))
            left += [NotTested(*a, CALLS, LEFT_OUT, REMEDY) for a in _arrows(step) if _arrow_key(a) in skips]
            continue
        asked = [q for q in step.asked if q == HANGING or _is_wanted(step, q, known, extras)]
        kept += [step.only(asked)] if asked else []
        left += [
            NotTested(step.service, step.dependency, q, LEFT_OUT, REMEDY)
            for q in step.asked
            if q not in asked
        ]
    return tuple(kept), (*not_tested, *left)


def fallback_hang_keys(steps: Sequence[Step], known: Known, budget: float = 0.0) -> tuple[str, ...]:
    """Returns the keys of the unchanged hanging faults, which stay only to test for a timeout."""
    extras = _pick_within_budget(steps, known, budget)
    hangs = (step for step in steps if HANGING in step.asked)
    return tuple(step.only([HANGING]).key for step in hangs if not _is_wanted(step, HANGING, known, extras))


def _is_wanted(step: Step, question: str, known: Known, extras: set[tuple[str, str]]) -> bool:
    return _has_changed(step, question, known) or (step.key, question) in extras


def _has_changed(step: Step, question: str, known: Known) -> bool:
    """Returns whether the question is about a new arrow or an open defect, or has no baseline result."""
    if each_call.is_call_step(step) or held_calls.is_timeouts_step(step):  # only their runs can tell
        return True
    new = [_arrow_key((caller, step.dependency)) not in known.arrows for caller in step.callers]
    # A fault on a service's nodes is new only if no known arrow leads to that service.
    is_new = bool(new) and all(new) if step.service == step.dependency else any(new)
    is_open = f"{step.whole}{PART}{question}" in known.open_steps
    key = _question_key(step.service, step.dependency, question)
    is_untried = known.answered is not None and key not in known.answered and _is_on_calls(question)
    return is_new or is_open or is_untried


def _is_on_calls(name: str) -> bool:
    question = get_question(name)
    return not (question.of_nodes or question.traits & (LIFECYCLE | Trait.INTERRUPTS_JOBS | Trait.DEMOTES))


def _pick_within_budget(steps: Sequence[Step], known: Known, budget: float) -> set[tuple[str, str]]:
    """Returns the unchanged questions that fit the budget, as (key of the step or arrow, question).

    The budget counts planned seconds. If it counted real ones, a busy host would test less and pass more often.
    """
    extras: set[tuple[str, str]] = set()
    later = (question for step in steps for question in step.asked if _is_on_calls(question))
    for question in dict.fromkeys([*FIRST_IN_BUDGET, *later]):
        for step in (step for step in steps if question in step.asked):
            for key, seconds in _added_seconds(step, question, known, extras):
                if 0 < seconds <= budget:
                    budget -= seconds
                    extras.add((key, question))
    return extras


def _added_seconds(
    step: Step, question: str, known: Known, extras: set[tuple[str, str]]
) -> Iterator[tuple[str, float]]:
    """Yields each key for `extras` with the seconds that it adds to the plan."""
    if each_call.is_call_step(step):
        for arrow in map(_arrow_key, _arrows(step)):
            yield arrow, len(known.calls.get(arrow, ())) * max(known.try_duration, MIN_TRY)
    elif not _has_changed(step, question, known):
        asked = [name for name in step.asked if _is_wanted(step, name, known, extras)]
        yield step.key, step.only([*asked, question]).duration - (step.only(asked).duration if asked else 0)


def _arrows(step: Step) -> list[paths.Call]:
    return [each_call.arrow_of(step, fault) for fault in step.document["faults"]]


def _skip_known_calls(step: Step, skips: dict[str, list[str]]) -> Step:
    def add_skip_list(fault: Json) -> Json:
        skip = skips.get(_arrow_key(each_call.arrow_of(step, fault)), [])
        return {**fault, each_call.FAULT: {**fault[each_call.FAULT], "skip": skip}}

    return replace(
        step, document={**step.document, "faults": list(map(add_skip_list, step.document["faults"]))}
    )
