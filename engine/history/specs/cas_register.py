from collections.abc import Sequence
from dataclasses import dataclass

from engine.history import Op
from engine.history.specs import ILLEGAL, Call, Illegal, Spec, State, affects_reads, freeze, possible_values
from engine.records.calls import MISMATCH


@dataclass(frozen=True)
class CasRegister(Spec):
    """A register with compare-and-set: cas [old, new] writes new only where the value is old."""

    names = ("read", "write", "cas")
    blind = ("write",)

    def pending_call(self, op: Op) -> Call | None:
        return None if op.f == "read" else self._change(op)

    def answered_call(self, op: Op) -> Call:
        return ("read", freeze(op.result)) if op.f == "read" else self._change(op)

    def failed_call(self, op: Op) -> Call | None:
        """Treats a cas that was answered "not equal" as a read of any value but its old one."""
        if op.f != "cas" or op.error != MISMATCH:
            return None
        return ("not", self._change(op)[1])

    def only_reads(self, call: Call) -> bool:
        return call[0] in ("read", "not")

    def possible_starts(self, calls: Sequence[Call], all_calls: Sequence[Call]) -> list[State] | None:
        return possible_values(calls, all_calls)

    def can_help(self, call: Call, others: Sequence[Call]) -> bool:
        return affects_reads(call, others)

    def step(self, state: State, call: Call) -> State | Illegal:
        f, value = call[:2]
        if f == "write":
            written: State = value
            return written
        if f == "not":
            return state if state != value else ILLEGAL
        if state != value:
            return ILLEGAL
        return state if f == "read" else call[2]

    def _change(self, op: Op) -> Call:
        if op.f == "write":
            return ("write", freeze(op.value))
        if not isinstance(op.value, list | tuple) or len(op.value) != 2:
            self.refuse(op, f"cas takes [old, new], not {op.value!r}; a key has a field of its own")
        return ("cas", *map(freeze, op.value))
