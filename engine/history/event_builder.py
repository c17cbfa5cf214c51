"""Events -> columns of events. Alike events are taken many at a time, and one by one only to name an error."""

import math
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from itertools import islice
from operator import itemgetter
from typing import Any

import numpy as np

from engine.history.columns import NONE, Ints, Span, Table, is_transaction
from engine.history.event_block import Block, Column, Numbers, Texts
from engine.history.pairing import TYPES, Events, is_constant, refuse_line

FIELDS = ("index", "time", "process", "type", "f", "key", "value", "error", "version", "node")
COLUMNS = ("line", *FIELDS)
NUMBER_LIMIT = 1 << 62  # every whole number of an event is below it
FIRST_NAMED = 1_000_000  # the number of the first process that has a name
NEMESIS = "nemesis"  # begins the process of events that are faults
LISTS = ("history", "operations", "ops", "events")
UNITS = ((1e11, 10**9), (1e14, 10**6), (1e17, 10**3))  # below this, a fractional time is in s, ms or µs
BATCH = 1 << 13  # events that are in memory as objects
INT_OR_NULL = {int, type(None)}


class EventBuilder:
    """Takes events as dicts or as blocks, and gives them as columns."""

    def __init__(self) -> None:
        self.fs = Table()
        self.keys = Table()
        self.values = Table()
        self.errors = Table()
        self.nodes = Table()
        self._parts: dict[str, list[Ints]] = {name: [] for name in COLUMNS}
        self._timed: bool | None = None  # every event has a time, or none has
        self._count = 0
        self._no_process = self._no_calls = False  # as the first events show
        self._processes: dict[str, int] = {}  # the numbers of those that have a name
        self._uncoded: dict[int, Numbers] = {}  # parts of `value` that hold numbers instead of codes

    def take(self, lines: Sequence[int] | Ints, events: list[Any]) -> None:
        """Adds events with their lines to the columns. Raises BadInput for the first malformed one."""
        start = self._count
        self._count += len(events)
        columns = _uniform_columns(events)
        if columns is None:
            lines, events = self._client_events(lines, events, start)
            columns = {name: [event.get(name) for event in events] for name in FIELDS}
        if not events:
            return
        count = len(events)
        self._keep("line", np.asarray(lines, np.int64))
        self._keep("process", np.fromiter(columns["process"], np.int64, count))
        self._keep("type", np.fromiter(map(TYPES.__getitem__, columns["type"]), np.int64, count))
        self._keep("f", self.fs.codes(columns["f"]))
        index = np.fromiter(columns.get("index") or range(start, self._count), np.int64, count)
        self._keep("index", index)
        self._keep("time", self._time(columns.get("time"), lines, index))
        versions = columns.get("version")
        self._keep("version", _versions(versions) if versions else _constant(-1, count))
        tables = (self.keys, self.values, self.errors, self.nodes)
        for name, table in zip(("key", "value", "error", "node"), tables, strict=True):
            column = columns.get(name)
            self._keep(name, _constant(NONE, count) if column is None else table.codes(column))

    def take_all(self, events: Iterable[tuple[int, Any]]) -> None:
        """Takes events with their lines, a batch at a time."""
        waiting = iter(events)
        while batch := list(islice(waiting, BATCH)):
            self.take([line for line, _ in batch], [event for _, event in batch])

    def take_block(self, line: int, block: Block) -> bool:
        """Adds a block of client events, one per line. Returns False if they must be checked one by one."""
        start = self._count
        count = block.count
        numbers = block.numbers
        timed = numbers["time"] is not None
        if not _is_valid(block) or (start and timed is not self._timed):
            return False
        self._timed = timed
        self._count += count
        lines = np.arange(line, line + count)
        self._keep("line", lines)
        index = _numbers(numbers["index"], np.arange(start, self._count))
        self._keep("index", index)
        self._keep("time", _numbers(numbers["time"], index))  # without times the order of the events counts
        self._keep("process", _numbers(numbers["process"], lines))
        self._keep("version", _numbers(numbers["version"], _constant(-1, count)))
        self._keep("f", _codes(block.texts["f"], self.fs, count))
        self._keep("key", _codes(block.either["key"], self.keys, count))
        self._keep("error", _codes(block.texts["error"], self.errors, count))
        self._keep("node", _codes(block.texts["node"], self.nodes, count))
        if types := block.texts["type"]:
            self._keep("type", np.array([TYPES[name] for name in types.distinct], np.int64)[types.code])
        value = block.either["value"]
        if isinstance(value, Numbers):
            self._uncoded[len(self._parts["value"])] = value
            self._keep("value", value.numbers)
        else:
            self._keep("value", _codes(value, self.values, count))
        return True

    def _client_events(
        self, lines: Sequence[int] | Ints, events: list[Any], start: int
    ) -> tuple[list[int], list[dict[str, Any]]]:
        """Checks events one by one, and returns the lines and events of clients. `start` is the first's position."""
        client_lines = []
        client_events = []
        spellings = [_normalize_event(event) if isinstance(event, dict) else event for event in events]
        if not start:
            maps = [event for event in spellings if isinstance(event, dict)]
            self._no_process = not any("process" in event for event in maps)
            self._no_calls = not any(event.get("type") == "invoke" for event in maps)
        for position, (line, event) in enumerate(zip(lines, spellings, strict=True), start):
            if not isinstance(event, dict):
                refuse_line(line, 'is not an event; one looks like {"type": "invoke", "f": "add", …}')
            if self._no_process:  # those of one client; answers alone may be of any
                event.setdefault("process", position if self._no_calls else 0)
            if isinstance(event.get("process"), str):
                if event["process"].startswith(NEMESIS):
                    continue
                event["process"] = self._process_number(event["process"])
            if event.get("f") is None and is_transaction(event.get("value")):
                event["f"] = "txn"
            event.setdefault("index", position)
            _check(line, event)
            client_lines.append(line)
            client_events.append(event)
        return client_lines, client_events

    def _process_number(self, process: str) -> int:
        """Returns the number of a process that has a name."""
        if re.fullmatch(r"-?[0-9]{1,19}", process):
            return int(process)
        return self._processes.setdefault(process, FIRST_NAMED + len(self._processes))

    def _keep(self, name: str, column: Ints) -> None:
        self._parts[name].append(column)

    def _time(self, times: Sequence[int | None] | None, lines: Sequence[int] | Ints, index: Ints) -> Ints:
        """Returns the events' times, or their order if none has one. Raises BadInput if only some have one."""
        timed = times is not None and times[0] is not None
        if self._timed is None:
            self._timed = timed
        if times is not None and self._timed and None not in times:
            return np.fromiter(times, np.int64, len(times))
        absent = range(len(lines)) if times is None else [i for i, time in enumerate(times) if time is None]
        if not self._timed and len(absent) == len(lines):
            return index
        at = absent[0] if self._timed else min(set(range(len(lines))) - set(absent))
        refuse_line(lines[at], "time must be a whole number in every event, or absent in all of them")

    def _code_values(self) -> None:
        """Replaces the values that are still plain numbers by codes, once the range of all is known."""
        parts = self._parts["value"]
        numbers = np.concatenate(
            [
                column.numbers if column.present is None else column.numbers[column.present]
                for column in self._uncoded.values()
            ]
        )
        low = int(numbers.min())
        span = Span.for_range(low, int(numbers.max()), len(numbers))
        if span is None:
            for at, column in self._uncoded.items():
                parts[at] = _codes(column, self.values, len(column.numbers))
            return
        span_codes = np.array([span.code(_as_int(value)) for value in self.values.values], np.int64)
        for at, part in enumerate(parts):
            if at not in self._uncoded:
                parts[at] = span_codes[part]
                continue
            present = self._uncoded[at].present
            parts[at] = span.encode(part if present is None else np.where(present, part, low - 1))
        self.values = span

    def events(self) -> Events:
        if self._uncoded:
            self._code_values()
        columns: dict[str, Any] = {name: _concatenate(self._parts.pop(name)) for name in COLUMNS}
        return Events(
            **columns,
            fs=self.fs,
            keys=self.keys,
            values=self.values,
            errors=self.errors,
            nodes=self.nodes,
        )


def _constant(number: int, count: int) -> Ints:
    """Returns an array of `count` equal numbers that stores the number only once."""
    return np.broadcast_to(np.int64(number), count)


def _concatenate(parts: list[Ints]) -> Ints:
    if parts and all(is_constant(part) and part[0] == parts[0][0] for part in parts):
        return _constant(int(parts[0][0]), sum(map(len, parts)))
    return np.concatenate([np.zeros(0, np.int64), *parts])


def _versions(versions: Sequence[int | None]) -> Ints:
    return np.fromiter((-1 if version is None else version for version in versions), np.int64, len(versions))


def _uniform_columns(events: list[Any]) -> dict[str, Any] | None:
    """Returns the fields of valid events that all have the same ones, or None if they need single checks."""
    try:
        if "process" not in events[0]:
            return None
        names = [name for name in FIELDS if name in events[0]]
        rows = map(itemgetter(*names), events)
        columns: dict[str, Any] = dict(zip(names, zip(*rows, strict=True), strict=True))
        if sum(map(len, events)) != len(events) * len(events[0]):
            columns |= {name: [e.get(name) for e in events] for name in FIELDS if name not in names}
        types = {name: set(map(type, column)) for name, column in columns.items()}
        if any(types[name] != {int} for name in ("process", "index", "time") if name in columns):
            return None
        if "key" in columns and types["key"] & {list, dict}:
            return None
        if (
            not types.get("node", set()) <= {str, type(None)}
            or not types.get("version", set()) <= INT_OR_NULL
        ):
            return None
        if not all(
            0 <= version < NUMBER_LIMIT for version in columns.get("version", ()) if version is not None
        ):
            return None
        if types["type"] | types["f"] != {str} or not set(columns["type"]) <= TYPES.keys():
            return None
        if any(
            max(max(columns[name]), -min(columns[name])) >= NUMBER_LIMIT
            for name in ("process", "index", "time")
            if name in columns
        ):
            return None
    except (KeyError, TypeError, IndexError, ValueError):
        return None
    return columns


def _normalize_event(event: dict[str, Any]) -> dict[str, Any]:
    """Returns an event without colons in its names, with a lowercase type, and its time in whole ns."""
    event = {name.lstrip(":"): value for name, value in event.items() if isinstance(name, str)}
    for name in ("type", "f", "process"):
        if isinstance(event.get(name), str):
            event[name] = event[name].lstrip(":")
    if isinstance(event.get("type"), str):
        event["type"] = event["type"].lower()
    for name in ("index", "process", "version"):  # a table with empty cells makes 3.0 of 3
        if isinstance(event.get(name), float) and event[name].is_integer():
            event[name] = int(event[name])
    time = event.get("time")
    if isinstance(time, float) and math.isfinite(time):
        event["time"] = round(time * next((unit for limit, unit in UNITS if abs(time) < limit), 1))
    elif isinstance(time, str):
        with suppress(ValueError, OverflowError):
            date = datetime.fromisoformat(time)
            event["time"] = (
                round((date if date.tzinfo else date.replace(tzinfo=UTC)).timestamp() * 10**6) * 1000
            )
    elif time is None:
        event.pop("time", None)
    return event


def flatten_events(value: Any) -> list[Any]:
    """Returns the events in nested lists in order. An object with a whole test has them under one of LISTS."""
    if isinstance(value, list):
        return [event for part in value for event in flatten_events(part)]
    if isinstance(value, dict) and "type" not in value:
        for name in LISTS:
            if isinstance(value.get(name), list):
                return flatten_events(value[name])
    return [value]


def _check(line: int, event: dict[str, Any]) -> None:
    for name in ("index", "time", "process"):
        if type(event.get(name, 0 if name == "time" else None)) is not int:
            refuse_line(line, f"{name} must be a whole number, not {event.get(name)!r}")
        if not -NUMBER_LIMIT < event.get(name, 0) < NUMBER_LIMIT:
            refuse_line(line, f"{name} is too large: {event[name]}")
    if not isinstance(event.get("type"), str) or event["type"] not in TYPES:
        refuse_line(line, f"type must be invoke, ok, fail or info, not {event.get('type')!r}")
    version = event.get("version")
    if version is not None and (type(version) is not int or not 0 <= version < NUMBER_LIMIT):
        refuse_line(line, f"version must be a whole number that is not below 0, not {version!r}")
    if not isinstance(event.get("node"), str | None):
        refuse_line(line, f"node must be a name, not {event['node']!r}")
    if not isinstance(event.get("f"), str):
        refuse_line(line, f"f must name the operation, not {event.get('f')!r}")
    if isinstance(event.get("key"), list | dict):
        refuse_line(line, "key must be a string or a number")


def _is_valid(block: Block) -> bool:
    """Returns whether every event of the block is complete, and every number in range."""
    types, f, version = block.texts["type"], block.texts["f"], block.numbers["version"]
    if types is None or f is None or block.numbers["process"] is None:
        return False
    if not set(types.distinct) <= TYPES.keys() or (types.code < 0).any() or (f.code < 0).any():
        return False
    for name in ("index", "time", "process"):
        column = block.numbers[name]
        if column and (column.present is not None or not _in_range(column.numbers)):
            return False
    return version is None or (_in_range(version.numbers) and bool((version.numbers >= 0).all()))


def _in_range(numbers: Ints) -> bool:
    return max(int(numbers.max()), -int(numbers.min())) < NUMBER_LIMIT


def _numbers(column: Numbers | None, default: Ints) -> Ints:
    if column is None:
        return default
    return column.numbers if column.present is None else np.where(column.present, column.numbers, default)


def _codes(column: Column | None, table: Table, count: int) -> Ints:
    if column is None:
        return _constant(NONE, count)
    if isinstance(column, Texts):
        return np.append(table.codes(column.distinct), NONE)[column.code]
    distinct, place = np.unique(column.numbers, return_inverse=True)
    codes: Ints = table.codes(distinct.tolist())[place.ravel()]
    return codes if column.present is None else np.where(column.present, codes, NONE)


def _as_int(value: Any) -> Any:
    """Turns 1.0 into 1, because a table gives both the same code."""
    return int(value) if isinstance(value, float) and value.is_integer() else value
