"""The value that a register had before the history began."""

from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np

from engine.history import History
from engine.history.columns import NEVER, NONE, Ints
from engine.history.register_counts import written_values
from engine.records.samples import Outcome

MAX_ROWS = 64  # answers for each key that are looked at
Values = dict[int, int]  # code of the key -> code of the value


class Words(NamedTuple):
    """The `f` of the operations that read a register and that write it."""

    read: str
    write: str


WORDS = {
    "register": Words("read", "write"),
    "cas-register": Words("read", "write"),
    "kv": Words("get", "put"),
}


def find(history: History, words: Words) -> Values:
    """Finds each key's initial value: one that was seen before any change ended, though no client wrote it.

    Keys whose answers tell of several such values are left out: the checker then names what is wrong with them.
    """
    c = history.columns
    write, cas = c.named(words.write), c.named("cas")
    new, expected = written_values(c, write, cas)
    answered = c.outcome == Outcome.OK
    seen = np.where(c.named(words.read) & answered, c.result, np.where(cas & answered, expected, NONE))
    written = np.zeros(len(c.values), bool)  # by the code of a value
    written[new[new >= 0]] = True
    written[NONE] = True
    rows = np.flatnonzero(~written[seen])
    if not len(rows):
        return {}
    changes = (write | cas | c.named("append")) & (c.outcome != Outcome.FAIL)
    first_end = np.full(len(c.keys), NEVER)  # by key
    np.minimum.at(first_end, c.key[changes], c.completed[changes])
    appended = tuple(str(c.values.values[code]) for code in np.unique(c.value[c.named("append")]).tolist())
    found: dict[int, dict[str, int]] = {}
    for row in rows[c.invoked[rows] <= first_end[c.key[rows]]][: len(c.keys) * MAX_ROWS].tolist():
        value = c.values.values[seen[row]]
        if not (isinstance(value, str) and value.endswith(appended)):  # else an append may have made it
            found.setdefault(int(c.key[row]), {})[repr(value)] = int(seen[row])
    return {key: codes.popitem()[1] for key, codes in found.items() if len(codes) == 1}


def everywhere(history: History, value: Any) -> Values:
    """Returns the same initial value for every key."""
    c = history.columns
    return dict.fromkeys(np.unique(c.key).tolist(), c.values.code(value))


def with_initial(history: History, initial: Values, words: Words) -> History:
    """Returns the history with writes of these values (key code -> value code) that ended before all else."""
    c = history.columns
    if not initial or not len(c):
        return history
    count = len(initial)
    start = int(c.invoked.min())
    first: dict[str, Any] = {
        "index": np.arange(-count, 0),
        "process": np.full(count, int(c.process.min()) - 1),
        "f": np.full(count, c.fs.code(words.write)),
        "key": np.fromiter(initial, np.int64, count),
        "value": np.fromiter(initial.values(), np.int64, count),
        "result": np.fromiter(initial.values(), np.int64, count),
        "invoked": np.arange(start - 2 * count, start, 2),
        "completed": np.arange(start - 2 * count, start, 2) + 1,
        "completed_index": np.arange(-count, 0),
        "outcome": np.full(count, int(Outcome.OK)),
        "error": np.full(count, NONE),
        "version": np.full(count, -1),
        "node": np.full(count, NONE),
    }
    joined: dict[str, Ints] = {}
    for name, rows in first.items():
        column = getattr(c, name)
        if column is not None:
            joined[name] = np.concatenate((rows.astype(column.dtype), column))
    return History(columns=replace(c, **joined))  # type: ignore[arg-type]  # columns by their names
