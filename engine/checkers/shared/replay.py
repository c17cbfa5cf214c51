"""The proof of a verdict: the replay of one order, or a brute-force search through all. Slow, short and simple."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass

from engine.history import Op
from engine.history.columns import NEVER
from engine.history.specs import ILLEGAL, Call, Spec
from engine.records.samples import Outcome

MAX_BRUTE_FORCE = 10  # steps that brute force can order within a moment


@dataclass(frozen=True, slots=True)
class Step:
    """A call that took effect at one moment between `start` and `end`; an `optional` one may have had no effect."""

    call: Call
    start: int
    end: int  # NEVER for an operation without an answer
    op: Op
    optional: bool = False


def steps(spec: Spec, ops: Sequence[Op]) -> list[Step]:
    """Returns a step for each operation that reads or changes data. Raises BadInput for an unknown one."""
    result = []
    for op in (part for whole in ops for part in spec.parts(whole)):
        call = spec.call(op)
        if call is not None:
            pending = op.outcome is Outcome.INFO or op.completed is None
            end = NEVER if pending or op.completed is None else op.completed
            result.append(Step(call, op.invoked, end, op, optional=pending))
    return result


def replay_error(spec: Spec, steps: Sequence[Step], order: Sequence[int]) -> str:
    """Returns why `order` (positions in `steps`) is not a linearization, or "" if it is one."""
    if len(set(order)) != len(order):
        return "a step is in the order twice"
    if missing := {i for i, step in enumerate(steps) if not step.optional} - set(order):
        return f"operation {steps[min(missing)].op.index} was answered and is not in the order"
    state = spec.initial
    latest_start = -NEVER
    for position in order:
        step = steps[position]
        if step.end < latest_start:
            return f"operation {step.op.index} had ended before one began that is ordered before it"
        latest_start = max(latest_start, step.start)
        after = spec.step(state, step.call)
        if after is ILLEGAL:
            return f"operation {step.op.index} cannot have been answered so after those before it"
        state = after
    return ""


def process_order_error(steps: Sequence[Step], order: Sequence[int]) -> str:
    """Returns why `order` breaks the order of some process's operations, or "" if it doesn't."""
    latest: dict[int, int] = {}
    for position in order:
        process = steps[position].op.process
        if latest.get(process, -1) > position:
            return (
                f"operation {steps[position].op.index} of process {process} comes after one that followed it"
            )
        latest[process] = position
    return ""


def brute_force_interleaving(spec: Spec, steps: Sequence[Step]) -> bool:
    """Returns whether some legal order keeps each process's steps in sequence. Ignores all times."""
    processes: dict[int, list[Step]] = {}
    for step in steps:
        processes.setdefault(step.op.process, []).append(step)
    return _can_interleave(spec, list(processes.values()), {})


def _can_interleave(spec: Spec, processes: list[list[Step]], states: dict[Hashable, Hashable]) -> bool:
    """Returns whether the steps left in `processes` have a legal order from the objects' `states`."""
    if all(step.optional for left in processes for step in left):
        return True
    for n, left in enumerate(processes):
        if not left:
            continue
        step = left[0]
        rest = [*processes[:n], left[1:], *processes[n + 1 :]]
        key = step.op.key if spec.keyed else None
        after = spec.step(states.get(key, spec.initial), step.call)
        if after is not ILLEGAL and _can_interleave(spec, rest, {**states, key: after}):
            return True
        if step.optional and _can_interleave(spec, rest, states):
            return True
    return False


def brute_force_order(
    spec: Spec, steps: Sequence[Step], starts: Sequence[Hashable] | None = None
) -> list[int] | None:
    """Returns the first linearization as positions in `steps`, or None if no start state has one."""
    for start in [spec.initial] if starts is None else starts:
        order = _complete_order(spec, steps, start, [])
        if order is not None:
            return order
    return None


def _complete_order(spec: Spec, steps: Sequence[Step], state: Hashable, order: list[int]) -> list[int] | None:
    if all(steps[i].optional for i in range(len(steps)) if i not in order):
        return order
    for i, after in next_steps(spec, steps, state, order):
        longer = _complete_order(spec, steps, after, [*order, i])
        if longer is not None:
            return longer
    return None


def next_steps(
    spec: Spec, steps: Sequence[Step], state: Hashable, order: Sequence[int]
) -> Iterator[tuple[int, Hashable]]:
    """Yields the positions in `steps` that may follow those in `order`, each with the state after it."""
    left = [i for i in range(len(steps)) if i not in order]
    for i in left:
        if any(steps[j].end < steps[i].start for j in left if not steps[j].optional):
            continue  # j had ended before i began
        if any(steps[i].end < steps[j].start for j in order):
            continue  # i had ended before j began
        after = spec.step(state, steps[i].call)
        if after is not ILLEGAL:
            yield i, after
