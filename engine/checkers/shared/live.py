"""Linearizability of registers with unique values, while the history grows.

For each value its zone is kept (see `zones`). Zones only grow, so two zones that cannot be ordered never will be.
A value is dropped when each read to come begins after the end of a later write: from then on a read of it is wrong,
like the read of a value that nobody wrote.
"""

import heapq
from dataclasses import dataclass, field
from typing import Any

from engine.checkers import describe_operation, key_details
from engine.history import Op
from engine.history.columns import NEVER
from engine.history.online import OnlineChecker
from engine.history.specs import freeze
from engine.records.samples import Outcome
from engine.records.verdict import Finding

UNKNOWN_VALUE = "{0!r} was read, which was overwritten before the read began, or which no client wrote"
CROSSED = "{0!r} and {1!r} cannot have been there one after the other: each was seen after the other one"
FAILED = "{0!r} was read, and its write certainly failed"


@dataclass
class _Zone:
    value: Any
    first_end: int = NEVER
    last_start: int = -NEVER
    ops: list[Op] = field(default_factory=list)  # the write, the first read to end, the last read to begin

    def extend(self, op: Op) -> None:
        end = op.completed or 0
        if end < self.first_end or op.invoked > self.last_start:
            self.ops = [*self.ops[:2], op]
        self.first_end = min(self.first_end, end)
        self.last_start = max(self.last_start, op.invoked)


@dataclass
class _Register:
    zones: dict[Any, _Zone] = field(default_factory=lambda: {None: _Zone(None, first_end=-NEVER)})
    ended_writes: list[tuple[int, int, int]] = field(default_factory=list)  # a heap: end, index, start
    writes: dict[int, Op] = field(default_factory=dict)  # those in `ended_writes`, by index
    horizon: int = -NEVER  # a value whose zone ended before can be read no more
    horizon_write: Op | None = None  # the write that began at the horizon


class Registers(OnlineChecker):
    """`read` and `write` are the f of the operations. Registers with other operations are not checked."""

    def __init__(self, read: str, write: str) -> None:
        self._read = read
        self._write = write
        self._registers: dict[Any, _Register | None] = {}  # by key; None for one that is not checked

    def begin(self, op: Op) -> None:
        register = self._registers.setdefault(op.key, _Register())
        if register is None or op.f == self._read:
            return
        is_plain = op.f == self._write and op.value is not None and not isinstance(op.value, list | dict)
        if not is_plain or freeze(op.value) in register.zones:
            self._registers[op.key] = None
            return
        register.zones[freeze(op.value)] = _Zone(op.value, ops=[op])

    def end(self, op: Op, oldest: int) -> Finding | None:
        register = self._registers[op.key]
        if register is None or op.outcome is Outcome.INFO:
            return None
        finding = self._check(register, op)
        _drop_old_values(register, oldest)
        return finding

    def _check(self, register: _Register, op: Op) -> Finding | None:
        name = freeze(op.value if op.f == self._write else op.result)
        zone = register.zones.get(name)
        if op.outcome is Outcome.FAIL:
            if op.f == self._write and zone:
                del register.zones[name]
                return _finding(FAILED.format(op.value), zone.ops) if zone.first_end < NEVER else None
            return None
        if zone is None:
            later_write = [register.horizon_write] if register.horizon_write else []
            return _finding(UNKNOWN_VALUE.format(op.result), [*later_write, op])
        zone.extend(op)
        if op.f == self._write:
            heapq.heappush(register.ended_writes, (op.completed or 0, op.index, op.invoked))
            register.writes[op.index] = op
        for other in register.zones.values():
            if other is not zone and other.first_end < zone.last_start and zone.first_end < other.last_start:
                return _finding(CROSSED.format(other.value, zone.value), [*other.ops, *zone.ops])
        return None


def _drop_old_values(register: _Register, oldest: int) -> None:
    """Forgets the values that were overwritten before `oldest`, so that no later read may see them."""
    before = register.horizon
    while register.ended_writes and register.ended_writes[0][0] < oldest:
        _, index, start = heapq.heappop(register.ended_writes)
        write = register.writes.pop(index)
        if start > register.horizon:
            register.horizon = start
            register.horizon_write = write
    if register.horizon > before:
        zones = register.zones.items()
        register.zones = {name: zone for name, zone in zones if zone.first_end >= register.horizon}


def _finding(why: str, ops: list[Op]) -> Finding:
    ops = sorted({op.index: op for op in ops}.values(), key=lambda op: op.invoked)
    return {
        "kind": "not linearizable",
        **key_details(ops[0].key),
        "why": why,
        "operations": [describe_operation(op) for op in ops],
    }
