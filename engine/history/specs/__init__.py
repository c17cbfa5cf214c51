"""Sequential specifications: what a correct object answers, as pure steps from state to state."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar, Final, NoReturn

from engine.errors import BadInput, Problem, suggest
from engine.history import Op
from engine.history.columns import Columns
from engine.records.samples import Outcome
from engine.registry import Registry

State = Hashable
Call = tuple[Any, ...]  # the f of an operation and the values that matter: ("write", 7), ("cas", 1, 2)


class Illegal:
    def __repr__(self) -> str:
        return "ILLEGAL"


ILLEGAL: Final = Illegal()


@dataclass(frozen=True)
class Spec(ABC):
    """The base of all specs."""

    keyed: ClassVar[bool] = True  # objects of different keys are independent
    initial: ClassVar[State] = None
    names: ClassVar[tuple[str, ...]]  # each `f` that an operation may have
    blind: ClassVar[tuple[str, ...]] = ()  # those of them whose answers show nothing of the state

    @abstractmethod
    def pending_call(self, op: Op) -> Call | None:
        """Returns the call of an operation without an answer, or None if it changes nothing."""

    @abstractmethod
    def answered_call(self, op: Op) -> Call:
        """Returns the call of an operation that ended ok, with the answer if the operation reads."""

    @abstractmethod
    def step(self, state: State, call: Call) -> State | Illegal:
        """Returns the state after `call` in `state`, or ILLEGAL if no correct object gives this answer."""

    def only_reads(self, call: Call) -> bool:
        """Returns whether `call` never changes the state."""
        return bool(call[0] == "read")

    def shows_state(self, op: Op) -> bool:
        """Returns whether the answer to a successful operation could be wrong."""
        return op.f not in self.blind

    def failed_call(self, op: Op) -> Call | None:
        """Returns the call of a failed operation whose error reveals something about the state, else None."""
        return None

    def possible_starts(self, calls: Sequence[Call], all_calls: Sequence[Call]) -> list[State] | None:
        """Returns the states in which a part of the history with these `calls` may begin, or None if too many.

        `all_calls` are those of the whole history.
        """
        return None

    def stand_in(self, calls: Sequence[Call]) -> Callable[[State], State]:
        """Returns a function that maps all states which `calls` can never tell apart to the same one.

        OTHER stands for the states that explain no answer.
        """
        return lambda state: state

    def can_help(self, call: Call, others: Sequence[Call]) -> bool:
        """Returns whether a pending `call` that took effect could explain an answer in `others`. True if unsure."""
        return True

    def parts(self, op: Op) -> list[Op]:
        """Returns the single operations that `op` consists of. For most specs that is `op` itself."""
        return [op]

    def call(self, op: Op) -> Call | None:
        """Returns an operation's call, or None if it neither reads nor changes. Raises BadInput for an unknown `f`."""
        if op.f not in self.names:
            self.refuse(op, f"{op.f!r} is not an operation of {self.name}; {suggest(op.f, self.names)}")
        if op.outcome is Outcome.OK:
            return self.answered_call(op)
        return self.failed_call(op) if op.outcome is Outcome.FAIL else self.pending_call(op)

    @property
    def name(self) -> str:
        return REGISTRY.name_of(type(self))

    def refuse(self, op: Op, message: str) -> NoReturn:
        raise BadInput([Problem(f"operation {op.index}", message)])


def refuse_others(c: Columns, what: str, names: Sequence[str]) -> None:
    """Raises BadInput for the first operation whose `f` is not in `names`; `what` is the checker or spec."""
    for name in sorted(c.names() - {*names}):  # `set` is a spec of this package
        row = int(c.named(name).argmax())
        message = f"{name!r} is not an operation of {what}; {suggest(name, names)}"
        raise BadInput([Problem(f"operation {c.index[row]}", message)])


def freeze(value: Any) -> Any:
    """Returns a hashable copy of a JSON value. Lists become tuples, and true differs from 1."""
    if isinstance(value, list | tuple):
        return tuple(map(freeze, value))
    if isinstance(value, dict):
        return ("{}", *sorted(((k, freeze(v)) for k, v in value.items()), key=repr))
    return ("bool", value) if isinstance(value, bool) else value


OTHER = ("a value that no operation here names",)


def possible_values(calls: Sequence[Call], all_calls: Sequence[Call]) -> list[State]:
    """Returns a register's possible start states: each value that `calls` read and it can have held, and OTHER."""
    written = {None, *(call[-1] for call in all_calls if call[0] in ("write", "cas"))}
    expected = dict.fromkeys([None, *(call[1] for call in calls if call[0] != "write")])
    return [*(value for value in expected if value in written), OTHER]


def affects_reads(call: Call, others: Sequence[Call]) -> bool:
    """Returns whether any of `others` reads what `call` writes to a register, or is a failed cas."""
    return any(other[0] == "not" or (other[0] != "write" and other[1] == call[-1]) for other in others)


def part_of(op: Op, result: Any) -> Op:
    return replace(op, result=result)


REGISTRY: Registry[Spec] = Registry(__name__, Spec, "spec")  # type: ignore[type-abstract]  # the family's base
