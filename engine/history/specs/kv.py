from bisect import bisect_left
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass

from engine.history import Op
from engine.history.specs import ILLEGAL, OTHER, Call, Illegal, Spec, State, freeze, possible_values


@dataclass(frozen=True)
class Kv(Spec):
    """A key-value store: get gives the value of the key or null, put sets it, append writes behind it."""

    names = ("get", "put", "append")
    blind = ("put", "append")

    def pending_call(self, op: Op) -> Call | None:
        return None if op.f == "get" else self._change(op)

    def answered_call(self, op: Op) -> Call:
        return ("get", freeze(op.result)) if op.f == "get" else self._change(op)

    def only_reads(self, call: Call) -> bool:
        return bool(call[0] == "get")

    def possible_starts(self, calls: Sequence[Call], all_calls: Sequence[Call]) -> list[State] | None:
        writes = [("write", call[1]) for call in all_calls if call[0] == "put"]
        if all(call[0] != "append" for call in all_calls):
            return possible_values([("read", call[1]) for call in calls if call[0] == "get"], writes)
        starts: dict[State, None] = {None: None, "": None, OTHER: None}  # an ordered set
        answers = dict.fromkeys(call[1] for call in calls if call[0] == "get")
        appended = {call[1] for call in calls if call[0] == "append"}
        for answer in answers:
            starts[answer] = None
            if isinstance(answer, str):
                starts.update(dict.fromkeys(answer[:place] for place in _places(answer, appended)))
        return list(starts)

    def stand_in(self, calls: Sequence[Call]) -> Callable[[State], State]:
        """Returns a function that maps each state that can never be read, even after appends, to OTHER."""
        answers = {call[1] for call in calls if call[0] == "get"}
        texts = sorted(answer for answer in answers if isinstance(answer, str))

        def stand_in(state: State) -> State:
            if state is None or state in answers:
                return state
            text = f"{state}"
            place = bisect_left(texts, text)
            return state if place < len(texts) and texts[place].startswith(text) else OTHER

        return stand_in

    def can_help(self, call: Call, others: Sequence[Call]) -> bool:
        f, value = call
        answers = [other[1] for other in others if other[0] == "get"]
        if f == "append":
            return any(value in answer for answer in answers if isinstance(answer, str))
        return value in answers or any(str(answer).startswith(f"{value}") for answer in answers)

    def step(self, state: State, call: Call) -> State | Illegal:
        f, value = call
        if f == "get":
            return state if state == value else ILLEGAL
        if f == "put":
            written: State = value
            return written
        return f"{'' if state is None else state}{value}"

    def _change(self, op: Op) -> Call:
        if op.f == "append" and not isinstance(op.value, str):
            self.refuse(op, f"append takes a string, not {op.value!r}")
        return (op.f, freeze(op.value))


def _places(text: str, parts: Collection[str]) -> Iterator[int]:
    """Yields each position at which one of `parts` begins in `text`."""
    for part in parts:
        place = text.find(part)
        while place >= 0:
            yield place
            place = text.find(part, place + 1)
