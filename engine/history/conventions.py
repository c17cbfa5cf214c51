"""What tools leave out or nest otherwise: the order of equal times, keys within values, the name of transactions, calls."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import numpy as np

from engine.history.columns import NONE, Columns, Ints, is_transaction
from engine.history.pairing import INVOKE, Events, pair, refuse_line

KEYED = {  # operations that may have their key in the value
    "read",
    "write",
    "cas",
    "add",
    "transfer",
    "enqueue",
    "dequeue",
    "drain",
    "get",
    "put",
    "append",
}
LOOKS = {"read", "dequeue", "drain", "get"}  # are asked without a value
STEPS = {"read": "r", "get": "r", "write": "w", "put": "w"}  # other names of the steps of a transaction
SAMPLE = 200  # transactions whose steps tell how all of them are named


def operations(events: Events) -> Columns:
    """Pairs a file's events into operations, whatever conventions its tool has. Raises BadInput with the line."""
    if not len(events.line):
        return pair(events)
    events = _with_transactions(_with_keys(_break_time_ties(events)))
    if (events.type == INVOKE).any():
        return pair(events)
    return replace(pair(_with_calls(events)), calls_known=False)


def _break_time_ties(events: Events) -> Events:
    """Makes the times distinct in file order if most equal the one before, as with whole seconds."""
    steps = np.diff(events.time)
    if not len(steps) or steps.min() < 0 or 3 * np.count_nonzero(steps == 0) < 2 * len(steps):
        return events
    place = np.arange(len(events.time))
    return replace(events, time=np.maximum.accumulate(events.time - place) + place)


def _call_rows(events: Events) -> Ints:
    """Returns the rows of the calls, or of all events if no call was recorded."""
    rows = np.flatnonzero(events.type == INVOKE)
    return rows if len(rows) else np.arange(len(events.type))


def _names(events: Events) -> set[str]:
    return {events.fs.values[code] for code in np.flatnonzero(np.bincount(events.f)).tolist()}


def _with_transactions(events: Events) -> Events:
    """Names an operation `txn` whose value is a list of steps such as ["r", 1, null], whatever its f."""
    rows = _call_rows(events)
    if not is_transaction(events.values.values[events.value[rows[0]]]):
        return events
    values = [events.values.values[code] for code in np.unique(events.value).tolist()]
    if any(step[0] in STEPS for value in values[:SAMPLE] if is_transaction(value) for step in value):
        for value in filter(is_transaction, values):
            value[:] = [[STEPS.get(step[0], step[0]), *step[1:]] for step in value]
    if _names(events) == {"txn"}:
        return events
    if not all(is_transaction(events.values.values[code]) for code in np.unique(events.value[rows]).tolist()):
        return events
    return replace(events, f=np.full(len(events.f), events.fs.code("txn")))


# Keys within values, as jepsen.independent writes them: [key value], and for a cas [key [old new]] or [key old new]


def _with_keys(events: Events) -> Events:
    """Moves keys that stand in front of the values, as jepsen.independent writes them, to their own column."""
    if (events.key != NONE).any() or not _names(events) <= KEYED:
        return events
    cas = events.fs.known("cas")
    rows = _call_rows(events)
    calls = (
        (events.fs.values[events.f[row]], events.values.values[events.value[row]]) for row in rows.tolist()
    )
    if not _have_keys(calls):
        return events
    key = np.zeros(len(events.key), np.int64)
    value = events.value.copy()
    for row, code in enumerate(events.value.tolist()):
        parts = events.values.values[code]
        if not isinstance(parts, list) or len(parts) not in (2, 3):
            continue  # an error in the place of the value
        if isinstance(parts[0], list | dict):
            message = f"the key in front of the value must be a string or a number, not {parts[0]!r}"
            refuse_line(events.line[row], message)
        key[row] = events.keys.code(parts[0])
        value[row] = events.values.code(parts[1:] if events.f[row] == cas and len(parts) == 3 else parts[1])
    return replace(events, key=key, value=value)


def _have_keys(calls: Iterable[tuple[str, Any]]) -> bool:
    """Returns whether all calls have the form [key value], and a read or a cas proves that it is a key."""
    is_shown = False
    for f, value in calls:
        if not isinstance(value, list) or len(value) not in ((2, 3) if f == "cas" else (2,)):
            return False
        is_shown |= f in LOOKS and value[1] is None
        is_shown |= f == "cas" and (len(value) == 3 or isinstance(value[1], list))
    return is_shown


def _with_calls(events: Events) -> Events:
    """Adds a call to each answer, as early as it may have been: right after the last answer of the same process."""
    order = np.argsort(events.process, kind="stable")
    begin = np.full(len(order), int(events.time.min()) - 1)
    same = events.process[order][1:] == events.process[order][:-1]
    begin[order[1:][same]] = events.time[order[:-1][same]] + 1
    begin = np.minimum(begin, events.time)
    both: dict[str, Ints] = {}
    for name in ("line", "index", "process", "f", "key", "value", "error", "version", "node"):
        column = getattr(events, name)
        both[name] = np.repeat(column, 2)
    both["time"] = np.stack([begin, events.time], axis=1).ravel()
    both["type"] = np.stack([np.full(len(order), INVOKE), events.type], axis=1).ravel()
    return replace(events, **both)  # type: ignore[arg-type]  # columns by their names
