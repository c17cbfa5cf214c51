from dataclasses import dataclass
from typing import Any, ClassVar

from engine.history import Op
from engine.history.specs import ILLEGAL, Call, Illegal, Spec, State, freeze
from engine.history.transactions import parse_steps
from engine.records.samples import Outcome


@dataclass(frozen=True)
class ListAppend(Spec):
    """Transactions on lists by key: append writes at the end, r gives the whole list, null or [] if empty."""

    keyed: ClassVar[bool] = False
    names = ("txn",)
    initial: ClassVar[State] = frozenset()
    writes: ClassVar[str] = "append"

    def pending_call(self, op: Op) -> Call | None:
        writes = [(m.f, m.key, freeze(m.value)) for m in parse_steps(op, self.writes) if m.f != "r"]
        return ("txn", *writes) if writes else None

    def answered_call(self, op: Op) -> Call:
        assert op.outcome is Outcome.OK
        return ("txn", *((m.f, m.key, freeze(m.value)) for m in parse_steps(op, self.writes)))

    def shows_state(self, op: Op) -> bool:
        return any(micro.f == "r" for micro in parse_steps(op, self.writes))

    def only_reads(self, call: Call) -> bool:
        return all(f == "r" for f, _, _ in call[1:])

    def step(self, state: State, call: Call) -> State | Illegal:
        assert isinstance(state, frozenset)
        objects = dict(state)
        for f, key, value in call[1:]:
            if f != "r":
                objects[key] = self.written(objects.get(key), value)
            elif not self.is_read(objects.get(key), value):
                return ILLEGAL
        return frozenset(objects.items())

    def written(self, before: Any, value: Any) -> Any:
        return (*(before or ()), value)

    def is_read(self, current: Any, value: Any) -> bool:
        return (current or ()) == (value or ())
