"""Search for an order of all operations that explains every answer and keeps those of each process in their order.

Depth-first, as for linearizability, but without times: sequential consistency (Lamport, 1979).
"""

import time
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from engine.checkers.shared.replay import Step
from engine.checkers.shared.search import TURN, SearchResult
from engine.history.specs import ILLEGAL, Spec, State

MAX_DEAD_ENDS = 1_000_000  # positions that are remembered


def find_interleaving(
    spec: Spec, steps: Sequence[Step], deadline: float, unique: bool = False
) -> SearchResult:
    """Searches for one order of all steps that explains every answer and keeps each process's order.

    `steps` has those of each process in their order, and `deadline` is in time.monotonic().

    `unique` promises registers that never hold a value twice: so all reads of a value come before it is overwritten.
    """
    walk = _Walk(spec, steps, unique)
    dead_ends: set[object] = set()
    stack = [_Node(walk.take_reads(), walk.choices())]
    count = 0
    while walk.left:
        count += 1
        if not count % TURN and (time.monotonic() > deadline or len(dead_ends) > MAX_DEAD_ENDS):
            return SearchResult(None)
        node = stack[-1]
        chosen = next((i for i in node.choices if walk.can_take(i)), None)
        if chosen is None:
            dead_ends.add(walk.position())
            walk.undo(node.taken)
            stack.pop()
            if not stack:
                return SearchResult(False)
            continue
        taken = [walk.take(chosen), *walk.take_reads()]
        is_dead_end = bool(dead_ends) and walk.position() in dead_ends
        stack.append(_Node(taken, iter(()) if is_dead_end else walk.choices()))
    return SearchResult(True, [i for node in stack for i, _ in node.taken])


Taken = tuple[int, State]  # a step, and the state of its object before it


@dataclass
class _Node:
    taken: list[Taken]
    choices: Iterator[int]


@dataclass
class _Process:
    """The sure steps of one process, and how many of them are in the order."""

    steps: list[int] = field(default_factory=list)
    position: int = 0

    @property
    def next_step(self) -> int:
        """Returns the process's next step that is not yet in the order, or -1 if none is left."""
        return self.steps[self.position] if self.position < len(self.steps) else -1


class _Walk:
    """An order that grows and shrinks, with the states of all objects after it."""

    def __init__(self, spec: Spec, steps: Sequence[Step], unique: bool) -> None:
        self._spec = spec
        self._steps = steps
        self._processes: dict[int, _Process] = {}
        self._process_of: dict[int, _Process] = {}  # by sure step
        self._pending: dict[
            int, tuple[_Process, int]
        ] = {}  # optional step: its process and the steps before it
        for i, step in enumerate(steps):
            process = self._processes.setdefault(step.op.process, _Process())
            if step.optional:
                self._pending[i] = process, len(process.steps)
            else:
                self._process_of[i] = process
                process.steps.append(i)
        self.left = len(self._process_of)  # sure steps that are not in the order
        self._key = [step.op.key if spec.keyed else None for step in steps]
        self._states: dict[object, State] = {}  # by key, where it is not the initial state
        self._used: set[int] = set()  # optional steps in the order
        self._only_reads = [spec.only_reads(step.call) for step in steps]
        self._expected = [self._expected_value(step) if unique else None for step in steps]
        expected = ((key, value[0]) for key, value in zip(self._key, self._expected, strict=True) if value)
        self._readers = Counter(expected)  # by key and value: the steps left that must find it

    def _expected_value(self, step: Step) -> tuple[State] | None:
        """Returns the value that a sure read or cas must find in its register."""
        f, value = step.call[:2]
        return None if step.optional or f in ("write", "put") else (value,)

    def _state(self, i: int) -> State:
        return self._states.get(self._key[i], self._spec.initial)

    def can_take(self, i: int) -> bool:
        state = self._state(i)
        if not self._only_reads[i] and self._readers:
            other_readers = self._readers[self._key[i], state]
            if self._expected[i] == (state,):
                other_readers -= 1
            if other_readers > 0:
                return False
        return self._spec.step(state, self._steps[i].call) is not ILLEGAL

    def take(self, i: int) -> Taken:
        """Appends step `i` to the order, which `can_take` must allow. Returns what `undo` needs."""
        state = self._state(i)
        after = self._spec.step(state, self._steps[i].call)
        assert after is not ILLEGAL
        self._states[self._key[i]] = after
        self._move(i, 1)
        return i, state

    def undo(self, taken: list[Taken]) -> None:
        for i, state in reversed(taken):
            self._states[self._key[i]] = state
            self._move(i, -1)

    def _move(self, i: int, by: int) -> None:
        """Counts a step as taken (1) or not taken (-1)."""
        if i in self._pending:
            self._used ^= {i}
            return
        self._process_of[i].position += by
        self.left -= by
        if expected := self._expected[i]:
            self._readers[self._key[i], expected[0]] -= by

    def take_reads(self) -> list[Taken]:
        """Appends all reads that are legal now. They change nothing, so this rules out no order."""
        taken: list[Taken] = []
        for process in self._processes.values():
            while (i := process.next_step) >= 0 and self._only_reads[i] and self.can_take(i):
                taken.append(self.take(i))
        return taken

    def choices(self) -> Iterator[int]:
        """Returns the writes that may come next: answered ones by their end, then unanswered ones."""
        upcoming = [process.next_step for process in self._processes.values()]
        changes = [i for i in upcoming if i >= 0 and not self._only_reads[i]]
        changes.sort(key=lambda i: self._steps[i].end)
        pending: dict[object, int] = {}
        for i, (process, steps_before) in self._pending.items():
            if i not in self._used and process.position >= steps_before:
                pending.setdefault((self._key[i], self._steps[i].call), i)
        return iter([*changes, *pending.values()])

    def position(self) -> object:
        """Returns a key that is equal for two orders if they can be continued in the same ways."""
        positions = tuple(process.position for process in self._processes.values())
        states = {key: state for key, state in self._states.items() if state != self._spec.initial}
        return positions, frozenset(self._used), frozenset(states.items())
