"""The spec that fits a history, by the names, values and answers of its operations."""

from collections.abc import Iterable
from typing import Any

import numpy as np

from engine.errors import BadInput, Problem
from engine.history import History
from engine.records.samples import Outcome

AUTO = "auto"
MAX_VALUES = 200  # that are inspected


def detect(history: History) -> str:
    """Returns the name of the spec that fits the operations. Raises BadInput if none or several do."""
    names = history.columns.names()
    if not names:
        raise BadInput([Problem("", "there is no operation in it")])
    for spec, own in _BY_NAMES.items():
        if names <= own and names & _DISTINCTIVE[spec]:
            return spec
    if names == {"txn"}:
        return _transaction_spec(history)
    if names <= {"add", "read"}:
        return _addition_spec(history)
    listed = ", ".join(sorted(names))
    raise BadInput(
        [Problem("--spec", f"The data model can't be detected from the operations {listed}. Choose one.")]
    )


_BY_NAMES = {
    "bank": {"transfer", "read"},
    "queue": {"enqueue", "dequeue", "drain"},
    "kv": {"get", "put", "append"},
    "register": {"read", "write"},
    "cas-register": {"read", "write", "cas"},
    "lock": {"acquire", "release", "read", "write", "update"},
}
_DISTINCTIVE = {  # operations of which one at least must occur
    "bank": {"transfer"},
    "queue": _BY_NAMES["queue"],
    "kv": _BY_NAMES["kv"],
    "register": {"write"},
    "cas-register": {"cas"},
    "lock": {"acquire"},
}


def _transaction_spec(history: History) -> str:
    c = history.columns
    values = [value for value in _sample_values(history, np.arange(len(c))) if isinstance(value, list)]
    steps = [step for value in values for step in value if isinstance(step, list) and len(step) == 3]
    writes = {str(step[0]) for step in steps} - {"r"}
    lists = any(step[0] == "r" and isinstance(step[2], list | tuple) for step in steps)
    return "list-append" if "append" in writes or (lists and not writes) else "rw-register"


def _addition_spec(history: History) -> str:
    """Tells a set, a counter and a bank apart by what reads return: a list, a number or balances."""
    c = history.columns
    reads = np.flatnonzero(c.named("read") & (c.outcome == Outcome.OK))
    answers = [value for value in _sample_values(history, reads) if value is not None]
    only_reads = c.names() == {"read"}
    if only_reads and any(isinstance(value, dict) for value in answers):
        return "bank"
    if c.names() == {"add"} and 2 * len(np.unique(c.value)) <= len(c):
        return "counter"  # the elements of a set don't repeat
    if not answers or any(isinstance(value, list | tuple) for value in answers):
        return "set"
    if only_reads:
        raise BadInput(
            [
                Problem(
                    "--spec", "The data model can't be detected from reads alone. Choose counter or register."
                )
            ]
        )
    return "counter"


def detection_hint(spec: str, specs: Iterable[str]) -> Problem:
    """Returns the hint to add to the errors about a history whose spec was detected."""
    return Problem(
        "--spec",
        f"The data model was detected as {spec}. If that is wrong, choose one of: {', '.join(specs)}.",
    )


def _sample_values(history: History, rows: Any) -> list[Any]:
    """Returns the answers of the first rows, or their arguments where they have no answer."""
    c = history.columns
    codes = np.where(c.outcome[rows] == Outcome.OK, c.result[rows], c.value[rows])
    return [c.values.values[code] for code in codes[:MAX_VALUES].tolist()]
