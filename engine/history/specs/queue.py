from dataclasses import dataclass
from typing import ClassVar

from engine.history import Op
from engine.history.specs import ILLEGAL, Call, Illegal, Spec, State, freeze, part_of
from engine.records.samples import Outcome


@dataclass(frozen=True)
class Queue(Spec):
    """First in, first out: dequeue takes the oldest value, null where there is none; drain takes many."""

    names = ("enqueue", "dequeue", "drain")
    blind = ("enqueue",)
    initial: ClassVar[State] = ()

    def parts(self, op: Op) -> list[Op]:
        """Splits a drain into single dequeues, since it takes one value after the other."""
        if op.f != "drain" or op.outcome is not Outcome.OK:
            return [op]
        if not isinstance(op.result, list | tuple):
            self.refuse(op, f"drain must answer a list of values, not {op.result!r}")
        return [part_of(op, value) for value in op.result]

    def pending_call(self, op: Op) -> Call | None:
        return ("enqueue", freeze(op.value)) if op.f == "enqueue" else ("take",)

    def answered_call(self, op: Op) -> Call:
        if op.f == "enqueue" and op.value is None:
            self.refuse(op, "null cannot be enqueued: it is the answer of an empty queue")
        return ("enqueue", freeze(op.value)) if op.f == "enqueue" else ("dequeue", freeze(op.result))

    def only_reads(self, call: Call) -> bool:
        return call == ("dequeue", None)

    def step(self, state: State, call: Call) -> State | Illegal:
        assert isinstance(state, tuple)
        if call[0] == "enqueue":
            return (*state, call[1])
        if call[0] == "take":
            return state[1:]  # a dequeue without an answer: the oldest value is gone, whichever it was
        if call[1] is None:
            return ILLEGAL if state else state
        return state[1:] if state and state[0] == call[1] else ILLEGAL
