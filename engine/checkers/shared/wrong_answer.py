"""What a core shows: the answer that is wrong, and the states that were possible instead."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from engine.checkers.shared.core import Core
from engine.checkers.shared.replay import Step, next_steps
from engine.history.specs import Spec, State
from engine.records import verdict

MAX_STATES = 8  # that are shown
MAX_STEPS = 7  # of which every order is tried


class WrongAnswer(NamedTuple):
    """`step` is a read that none of the `possible` states at its time explains."""

    step: Step
    possible: list[State]


def wrong_answer(spec: Spec, core: Core) -> WrongAnswer | None:
    """Returns a counterexample's last read and what it could have seen. None if too large or no read."""
    reads = [step for step in core.steps if not step.optional and spec.only_reads(step.call)]
    if not reads or len(core.steps) > MAX_STEPS:
        return None
    read = max(reads, key=lambda step: step.end)
    others = [step for step in core.steps if step is not read]
    possible: dict[State, None] = {}  # an ordered set
    for start in [spec.initial] if core.starts is None else core.starts:
        _collect_possible_states(spec, others, start, [], read, possible)
    return WrongAnswer(read, list(possible)[:MAX_STATES])


def _collect_possible_states(
    spec: Spec, steps: Sequence[Step], state: State, order: list[int], read: Step, possible: dict[State, None]
) -> bool:
    """Returns whether `order` can be completed. If so, adds `state` to `possible` if `read` may be next."""
    left = [i for i in range(len(steps)) if i not in order]
    complete = all(steps[i].optional for i in left)
    for i, after in next_steps(spec, steps, state, order):
        complete |= _collect_possible_states(spec, steps, after, [*order, i], read, possible)
    read_may_follow = all(steps[i].start <= read.end for i in order)
    rest_may_follow = all(steps[i].optional or steps[i].end >= read.start for i in left)
    if complete and read_may_follow and rest_may_follow:
        possible.setdefault(state)
    return complete


def as_finding(wrong: WrongAnswer) -> verdict.WrongAnswer:
    return {
        "index": wrong.step.op.index,
        "answered": wrong.step.op.result,
        "possible": list(map(_as_json, wrong.possible)),
    }


def _as_json(state: State) -> Any:
    """Undoes `engine.history.specs.freeze`, as far as states of registers and sets need it."""
    if isinstance(state, tuple):
        return state[1] if len(state) == 2 and state[0] == "bool" else [_as_json(part) for part in state]
    return sorted(map(_as_json, state), key=repr) if isinstance(state, frozenset) else state
