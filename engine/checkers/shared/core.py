"""A small part of a history that has no linearization: for a person to read and for brute force to confirm."""

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace

from engine.checkers.shared.replay import Step
from engine.checkers.shared.search import search
from engine.history.specs import Call, Spec, State

ATTEMPT = 1.0  # s for each search in a smaller part


@dataclass(frozen=True)
class Core:
    """`steps` have no linearization from any of `starts`; None stands for the initial state of the spec."""

    steps: list[Step]
    starts: Sequence[State] | None = None


def find_core(spec: Spec, steps: Sequence[Step], failed: int | None, deadline: float) -> Core:
    """Shrinks `steps`, which have no linearization. `failed` is the step at whose end none was left.

    Steps are only removed or made optional in ways that keep every linearization. So if the core has none,
    the whole history has none either.
    """
    smaller = Core(list(steps))
    if failed is not None:
        calls = [step.call for step in steps]
        smaller = _shortest_window(spec, Core(_steps_until(steps, steps[failed].end)), calls, deadline)
    return _shrink_core(spec, smaller, deadline)


def _steps_until(steps: Sequence[Step], end: int) -> list[Step]:
    """Returns the steps that began by `end`. Those that ended later become optional."""
    return [step if step.end <= end else _as_optional(step) for step in steps if step.start <= end]


def _shortest_window(spec: Spec, whole: Core, calls: Sequence[Call], deadline: float) -> Core:
    """Returns the last 1, 2, 4 … answered steps, once no start state explains them, or else `whole`."""
    sure = sorted((step for step in whole.steps if not step.optional), key=lambda step: step.end)
    size = 1
    while size < len(sure) and time.monotonic() < deadline:
        begin = min(step.start for step in sure[-size:])
        window = [
            _as_optional(step) if step.start < begin else step for step in whole.steps if step.end >= begin
        ]
        starts = spec.possible_starts([step.call for step in window], calls)
        if starts is None:
            return whole
        if _is_impossible(spec, window, starts, deadline):
            return Core(window, starts)
        size *= 2
    return whole


def _as_optional(step: Step) -> Step:
    return replace(step, optional=True)


def _shrink_core(spec: Spec, whole: Core, deadline: float) -> Core:
    """Removes reads and makes changes optional, one by one and the oldest first, while there is no linearization."""
    original = {(step.op.index, step.call): step for step in whole.steps}
    kept = whole.steps
    for step in sorted(whole.steps, key=lambda step: (not spec.only_reads(step.call), step.end)):
        if step.optional or time.monotonic() >= deadline:
            continue
        smaller = [other for other in kept if other is not step]
        if not spec.only_reads(step.call):
            smaller.append(_as_optional(step))
        if _is_impossible(spec, smaller, whole.starts, deadline):
            kept = smaller
    last_end = max((step.end for step in kept if not step.optional), default=0)
    relevant = [step for step in kept if step.start <= last_end and _is_relevant(spec, step, kept)]
    # As they were in the history: a sure step rules out no fewer orders than an optional one.
    relevant = [original.get((step.op.index, step.call), step) for step in relevant]
    return Core(sorted(relevant, key=lambda step: (step.start, step.op.index)), whole.starts)


def _is_impossible(
    spec: Spec, steps: Sequence[Step], starts: Sequence[State] | None, deadline: float
) -> bool:
    return search(spec, steps, min(deadline, time.monotonic() + ATTEMPT), starts).possible is False


def _is_relevant(spec: Spec, step: Step, steps: Sequence[Step]) -> bool:
    """Returns whether the step certainly happened, or could explain an answer of the others."""
    if not step.optional:
        return True
    if spec.only_reads(step.call):
        return False
    return spec.can_help(step.call, [other.call for other in steps if other is not step])
