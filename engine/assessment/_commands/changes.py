"""The part of a plan that tests what has changed since a baseline: new calls, new dependencies and open defects."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment import paths
from engine.assessment._call_question import steps as each_call
from engine.assessment._timeouts import steps as held_calls
from engine.assessment.plan_parts import HANGING, PART, Known, NotTested, Step
from engine.assessment.result import Report
from engine.errors import BadInput, Problem
from engine.json_object import Json

LEFT_OUT = "Only changes since the baseline were tested."
REMEDY = "Leave out --changed."


def known_from(baseline: Report) -> Known:
    """Raises BadInput for a baseline that does not say what it has tested."""
    arrows = {(cell.service, cell.dependency) for cell in baseline.matrix if cell.answers}
    if not arrows:
        why = "The baseline has no `matrix` with answers. Use the whole --json file of a full assessment."
        raise BadInput([Problem("--changed", why)])
    defects = [finding for finding in baseline.findings if not finding.is_risk]
    suspects = {entry.rpartition(" ")[0] for finding in defects for entry in finding.shown_by}
    calls: dict[str, list[str]] = {}
    for row in baseline.calls:
        if row.entry("").rstrip() not in suspects:
            calls.setdefault(_key((row.service, row.dependency)), []).append(row.entry("").rstrip())
    steps = (f.step if PART in f.step else f"{f.step}{PART}{f.question}" for f in defects)
    return Known(tuple(sorted(map(_key, arrows))), calls, tuple(dict.fromkeys(steps)))


def _key(arrow: paths.Call) -> str:
    return " -> ".join(arrow)


def chosen(
    steps: Sequence[Step], not_tested: Sequence[NotTested], known: Known
) -> tuple[tuple[Step, ...], tuple[NotTested, ...]]:
    """Every arrow keeps its test for a timeout, since removing one changes no call."""
    kept, left = list[Step](), list[NotTested]()
    for step in steps:
        if each_call.is_step(step):
            kept.append(_with_new_calls(step, known))
            left += _known_calls(step, known)
            continue
        asked = [name for name in step.asked if _is_needed(step, name, known)]
        kept += [step.only(asked)] if asked else []
        left += [
            NotTested(step.service, step.dependency, q, LEFT_OUT, REMEDY)
            for q in step.asked
            if q not in asked
        ]
    return tuple(kept), (*not_tested, *left)


def fallbacks(steps: Sequence[Step], known: Known) -> tuple[str, ...]:
    """Returns the keys of the chosen hangs that are only there to test for a timeout."""
    hangs = (step for step in steps if step.asked == (HANGING,))
    return tuple(step.key for step in hangs if f"{step.whole}{PART}{HANGING}" not in known.open_steps)


def _is_needed(step: Step, question: str, known: Known) -> bool:
    is_new = any(_key((caller, step.dependency)) not in known.arrows for caller in step.callers)
    if step.service == step.dependency:  # a fault on its nodes is new only if no known arrow leads to it
        is_new = bool(step.callers) and all(
            _key((c, step.dependency)) not in known.arrows for c in step.callers
        )
    is_open = f"{step.whole}{PART}{question}" in known.open_steps
    return is_new or is_open or question == HANGING or held_calls.is_step(step)


def _with_new_calls(step: Step, known: Known) -> Step:
    def skipping(fault: Json) -> Json:
        skip = known.calls.get(_key(each_call.arrow_of(step, fault)), [])
        return {**fault, each_call.FAULT: {**fault[each_call.FAULT], "skip": skip}}

    return replace(step, document={**step.document, "faults": list(map(skipping, step.document["faults"]))})


def _known_calls(step: Step, known: Known) -> Iterator[NotTested]:
    for arrow in (each_call.arrow_of(step, fault) for fault in step.document["faults"]):
        if known.calls.get(_key(arrow)):
            yield NotTested(*arrow, step.asked[0], LEFT_OUT, REMEDY)
