"""Transactions in a history: [["append", k, v], ["r", k, null]]. An answer has the values that were read."""

from typing import Any, NamedTuple

from engine.errors import BadInput, Problem
from engine.history import Op
from engine.records.samples import Outcome

LEVELS = (
    "read-uncommitted",
    "read-committed",
    "snapshot-isolation",
    "repeatable-read",
    "serializable",
    "strict-serializable",
)


class Micro(NamedTuple):
    """One step of a transaction: `f` is r, w or append, and `value` the value written or read."""

    f: str
    key: Any
    value: Any


def parse_steps(op: Op, writes: str) -> list[Micro]:
    """Returns a transaction's steps. `writes` is the `f` of a write. Raises BadInput naming the operation."""
    steps = op.result if op.outcome is Outcome.OK else op.value
    if not isinstance(steps, list | tuple):
        _refuse(op, f"a transaction is a list of steps, not {steps!r}")
    return [_parse_step(op, step, writes) for step in steps]


def _parse_step(op: Op, step: Any, writes: str) -> Micro:
    if not isinstance(step, list | tuple) or len(step) != 3 or step[0] not in ("r", writes):
        _refuse(op, f'a step is ["r", key, value] or ["{writes}", key, value], not {step!r}')
    f, key, value = step
    if isinstance(key, list | dict):
        _refuse(op, f"the key of a step must be a string or a number, not {key!r}")
    if f == "r" and writes == "append" and not isinstance(value, list | tuple | None):
        _refuse(op, f"what was read of {key!r} must be a list, not {value!r}")
    if f == "r" and writes != "append" and isinstance(value, list | dict | tuple):
        _refuse(op, f"what was read of {key!r} must be a string or a number, not {value!r}")
    if f != "r" and isinstance(value, list | dict):
        _refuse(op, f"what is written must be a string or a number, not {value!r}")
    return Micro(f, key, value)


def _refuse(op: Op, message: str) -> None:
    raise BadInput([Problem(f"operation {op.index}", message)])
