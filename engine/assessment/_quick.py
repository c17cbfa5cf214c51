"""The first three minutes of a plan."""

from collections.abc import Sequence

from engine.assessment import _order
from engine.assessment.plan_parts import CONTINUE, NotTested, Step

TIME_LIMIT = 180.0  # seconds
PLANNED = 160.0  # seconds; the rest is for faults that take longer than usual
LEFT_OUT = "A quick assessment does not include these faults."
REMEDY = "Run the full assessment."


def chosen(
    steps: Sequence[Step], not_tested: Sequence[NotTested]
) -> tuple[tuple[Step, ...], tuple[NotTested, ...]]:
    """Takes the questions in the order of the whole assessment, up to the first that does not fit."""
    kept: dict[str, Step] = {}
    for step, name in ((turn.step, name) for turn in _order.turns(steps) for name in turn.questions):
        more = kept | {step.key: step.only([name, *(kept[step.key].asked if step.key in kept else ())])}
        if kept and sum(part.duration for part in more.values()) > PLANNED:
            break
        kept = more
    left = [
        NotTested(step.service, step.dependency, name, LEFT_OUT, REMEDY, CONTINUE)
        for step in steps
        for name in step.asked
        if step.key not in kept or name not in kept[step.key].asked
    ]
    return tuple(kept[step.key] for step in steps if step.key in kept), (*not_tested, *left)
