"""The order of the faults with `recovery.after_each`. A turn is one fault with those that begin `during` it."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from engine.experiment.parts import Step
from engine.experiment.reader import MAX_DURATION


def turn_indexes(steps: Sequence[Step]) -> list[int]:
    """Returns for each step the index of the step that it runs `during`, or else its own index."""
    firsts: list[int] = []
    for i, step in enumerate(steps):
        firsts.append(firsts[-1] if step.during and firsts else i)
    return firsts


def assign_start_times(steps: Sequence[Step], pause: float) -> tuple[Step, ...]:
    """Returns the steps at the times that they have if each lasts to its end, and the service recovers at once."""
    result: list[Step] = []
    at = free = 0.0
    for step in steps:
        at = at + _shortest_wait(result[-1]) if step.during and result else free
        free = max(free, at + (step.duration + pause))
        result.append(replace(step, at=round(min(at, MAX_DURATION), 3)))
    return tuple(result)


def longest_delay(steps: Sequence[Step]) -> float:
    """Returns the most seconds by which steps with `during` can start later than planned."""
    awaited = (outer for outer, inner in pairwise(steps) if inner.during and outer.until)
    return sum(outer.duration - _shortest_wait(outer) for outer in awaited)


def _shortest_wait(outer: Step) -> float:
    return min(outer.until.seconds, outer.duration) if outer.until else 0.0
