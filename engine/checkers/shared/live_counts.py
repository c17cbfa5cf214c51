"""The checks of sets, queues, counters and sessions while the history grows."""

from collections import deque
from dataclasses import dataclass, field
from typing import Any

from engine.checkers import describe_operation, key_details
from engine.history import Op
from engine.history.online import OnlineChecker
from engine.history.set_elements import asked_range
from engine.history.specs import freeze
from engine.records.samples import Outcome
from engine.records.verdict import Finding

OK, FAIL, INFO = Outcome
MAX_WRITES = 100_000  # whose order `SessionOrder` remembers


def _finding(kind: str, why: str, *ops: Op) -> Finding:
    return {
        "kind": kind,
        **key_details(ops[0].key),
        "why": why,
        "operations": [describe_operation(op) for op in ops],
    }


class StaleElements(OnlineChecker):
    """An element of a set that was acknowledged before a read began must be in it."""

    def __init__(self) -> None:
        self._added: dict[
            Any, dict[Any, Op | None]
        ] = {}  # by key and element; None for one that was added again

    def begin(self, op: Op) -> None:
        if op.f == "add":
            added = self._added.setdefault(op.key, {})
            element = freeze(op.value)
            added[element] = None if element in added else op

    def end(self, op: Op, oldest: int) -> Finding | None:
        if op.f != "read" or op.outcome is not OK or not isinstance(op.result, list):
            return None
        present, added = set(map(freeze, op.result)), self._added.get(op.key, {})
        for element in asked_range(op) or added:
            add = added.get(element)
            if add and add.outcome is OK and (add.completed or 0) < op.invoked and element not in present:
                why = f"write #{add.value!r} was acknowledged, but a later read did not return it"
                return {**_finding("stale", why, add, op), "element": add.value}
        return None


class Values(OnlineChecker):
    """A value that comes out of a queue must have gone in, and comes out once."""

    def __init__(self) -> None:
        self._inside: dict[Any, dict[Any, Op]] = {}  # by key and value: its enqueue

    def begin(self, op: Op) -> None:
        if op.f == "enqueue":
            self._inside.setdefault(op.key, {})[freeze(op.value)] = op

    def end(self, op: Op, oldest: int) -> Finding | None:
        inside = self._inside.setdefault(op.key, {})
        if op.f == "enqueue":
            if op.outcome is FAIL and inside.pop(freeze(op.value), None) is None:
                return _finding("unexpected", f"{op.value!r} came out, and its enqueue certainly failed", op)
            return None
        if op.outcome is not OK or op.result is None:
            return None
        for value in op.result if op.f == "drain" else [op.result]:
            if inside.pop(freeze(value), None) is None:
                why = f"{value!r} came out, and it had come out before, or no client enqueued it"
                return {**_finding("unexpected", why, op), "value": value}
        return None


@dataclass
class _Sum:
    """Sums of the positive and of the negative numbers that were added to one counter."""

    possible_positive: float = 0  # by all adds that have begun
    possible_negative: float = 0
    certain_positive: float = 0  # by the adds that had ended before each operation to come began
    certain_negative: float = 0
    recent: deque[tuple[int, float]] = field(default_factory=deque)  # end and number of the other ended adds


class Sums(OnlineChecker):
    """A read of a counter lies between the lowest and the highest sum that is possible at its time."""

    def __init__(self) -> None:
        self._sums: dict[Any, _Sum] = {}

    def begin(self, op: Op) -> None:
        total = self._sums.setdefault(op.key, _Sum())
        if op.f == "add" and isinstance(op.value, int | float):
            total.possible_positive += max(op.value, 0)
            total.possible_negative += min(op.value, 0)

    def end(self, op: Op, oldest: int) -> Finding | None:
        total = self._sums[op.key]
        if op.f == "add" and op.outcome is OK and isinstance(op.value, int | float):
            total.recent.append((op.completed or 0, op.value))
        while total.recent and total.recent[0][0] < min(oldest, op.invoked):
            _, number = total.recent.popleft()
            total.certain_positive += max(number, 0)
            total.certain_negative += min(number, 0)
        if op.f != "read" or op.outcome is not OK or not isinstance(op.result, int | float):
            return None
        ended = [number for end, number in total.recent if end < op.invoked]
        lowest = total.certain_positive + sum(n for n in ended if n > 0) + total.possible_negative
        highest = total.possible_positive + total.certain_negative + sum(n for n in ended if n < 0)
        if lowest <= op.result <= highest:
            return None
        return _finding("out of bounds", why_out_of_bounds(op.result, lowest, highest), op)


def why_out_of_bounds(read: object, lowest: float, highest: float) -> str:
    possible = f"{lowest:g}" if lowest == highest else f"{lowest:g} to {highest:g}"
    return f"{read} was read, where only {possible} was possible"


class SessionOrder(OnlineChecker):
    """No client reads an older value than it has read or written before; `read` and `write` are the f."""

    def __init__(self, read: str, write: str) -> None:
        self._read = read
        self._write = write
        self._writes: dict[tuple[Any, Any], Op | None] = {}  # by key and value; None for an ambiguous value
        self._newest: dict[
            tuple[int, Any], tuple[Op, str]
        ] = {}  # by process and key: a write, and "written" or "read"

    def begin(self, op: Op) -> None:
        if op.f == self._read:
            return
        name = (op.key, freeze(op.value)) if op.f == self._write else (op.key, None)
        self._writes[name] = None if name in self._writes or op.f != self._write else op
        if len(self._writes) > MAX_WRITES:
            del self._writes[next(iter(self._writes))]

    def end(self, op: Op, oldest: int) -> Finding | None:
        session = (op.process, op.key)
        if op.outcome is INFO:
            self._newest.pop(session, None)  # its client goes on under another process number
        if op.outcome is not OK:
            return None
        is_write = op.f == self._write
        value = op.value if is_write else op.result
        write = self._writes.get((op.key, freeze(value)))
        if write is None:
            return None
        if session in self._newest:
            newest, verb = self._newest[session]
            if op.f == self._read and write.outcome is OK and (write.completed or 0) < newest.invoked:
                why = f"{value!r} was read, and {newest.value!r}, which is newer, was {verb} by this client"
                kind = "read your writes" if verb == "written" else "monotonic reads"
                return _finding(kind, why, write, newest, op)
            if write.invoked <= newest.invoked:
                return None
        self._newest[session] = (write, "written" if is_write else "read")
        return None
