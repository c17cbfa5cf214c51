"""In which order an assessment asks its questions: the widest first."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from engine.assessment.plan_parts import HANGING, Step
from engine.assessment.questions import is_search
from engine.assessment.timeouts import steps as held_calls
from engine.assessment.timeouts.known import Timeouts


class Turn(NamedTuple):
    """Questions of one step that share a run, as far as they are still open."""

    step: Step
    questions: Sequence[str]


def widest_turns_first(steps: Sequence[Step], known: Timeouts | None = None) -> Iterator[Turn]:
    """Yields the plan's questions in running order: held calls, one hang for each caller, then the rest.

    Most applications lack a timeout. A hang that shows this makes the step's other silent faults needless.
    """
    given_up, missing = (known.given_up, known.missing) if known else (set(), set())
    yield from (Turn(step, step.asked) for step in steps if held_calls.is_timeouts_step(step))
    hangs = [
        step
        for step in steps
        if HANGING in step.asked
        and not is_search(step)
        and not all((caller, step.dependency) in given_up for caller in step.callers or [""])
    ]
    covered = {caller for caller, _ in missing}
    for step in hangs:
        if not covered.issuperset(step.callers):
            covered.update(step.callers)
            yield Turn(step, [HANGING])
    for turn in turns_as_planned(steps):
        step = turn.step
        if step in hangs and not all((caller, step.dependency) in missing for caller in step.callers):
            yield Turn(step, [HANGING])
        yield turn


def turns_as_planned(steps: Sequence[Step]) -> Iterator[Turn]:
    return (Turn(step, step.asked) for step in steps if not is_search(step))
