from dataclasses import dataclass
from typing import ClassVar

from engine.history import Op
from engine.history.specs import ILLEGAL, Call, Illegal, Spec, State

UNREAD = "unread"


@dataclass(frozen=True)
class Bank(Spec):
    """Accounts: transfer moves an amount, read gives all balances at once. The first read tells how it began."""

    names = ("transfer", "read")
    blind = ("transfer",)
    initial: ClassVar[State] = (UNREAD, ())

    def pending_call(self, op: Op) -> Call | None:
        return None if op.f == "read" else self._transfer(op)

    def answered_call(self, op: Op) -> Call:
        if op.f == "transfer":
            return self._transfer(op)
        if not isinstance(op.result, dict):
            self.refuse(op, f"read must answer the balances by account, not {op.result!r}")
        for balance in op.result.values():
            if isinstance(balance, bool) or not isinstance(balance, int | float | None):
                self.refuse(op, f"a balance must be a number or null, not {balance!r}")
        return ("read", *_as_sorted_pairs({str(k): v for k, v in op.result.items()}))

    def step(self, state: State, call: Call) -> State | Illegal:
        """Applies a transfer or checks a read. Before the first read, the state holds only the changes."""
        assert isinstance(state, tuple)
        phase = state[0]
        balances = dict(state[1])
        if call[0] == "read":
            if phase == UNREAD:
                answer = dict(call[1:])
                return ("read", call[1:]) if balances.keys() <= answer.keys() else ILLEGAL
            return state if state[1] == call[1:] else ILLEGAL
        source, target, amount = call[1:]
        if phase != UNREAD and not {source, target} <= balances.keys():
            return ILLEGAL
        balances[source] = balances.get(source, 0) - amount
        balances[target] = balances.get(target, 0) + amount
        return (phase, _as_sorted_pairs(balances))

    def only_reads(self, call: Call) -> bool:
        return False  # the first read sets the balances

    def _transfer(self, op: Op) -> Call:
        value = op.value
        if not isinstance(value, dict) or not {"from", "to", "amount"} <= value.keys():
            self.refuse(op, f"transfer takes {{from, to, amount}}, not {value!r}")
        if isinstance(value["amount"], bool) or not isinstance(value["amount"], int | float):
            self.refuse(op, f"the amount must be a number, not {value['amount']!r}")
        return ("transfer", str(value["from"]), str(value["to"]), value["amount"])


def _as_sorted_pairs(balances: dict[str, float]) -> tuple[tuple[str, float], ...]:
    return tuple(sorted(balances.items()))
