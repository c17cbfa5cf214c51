"""Histories: what each operation was, when it was called, and how it ended.

On disk: the Arrow file of a run, JSON Lines with one event per line in Jepsen's shape, or Jepsen's own
history.edn. In memory: columns, or one `Op` for each invocation with its completion.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import chain
from operator import itemgetter
from pathlib import Path
from typing import Any

import numpy as np

from engine.errors import BadInput, Problem
from engine.history import arrow_reader, conventions, jepsen, jepsen_log, jsonl, source
from engine.history.arrow_writer import FILE_NAME
from engine.history.columns import NEVER, Columns, Table, column
from engine.records.samples import Outcome

FORMATS = ("auto", "arrow", "jsonl", "edn", "log")
FORMAT_BYTES = 1 << 20  # of a file that tell its format
READERS = {"jsonl": jsonl.read, "edn": jepsen.read, "log": jepsen_log.read}


@dataclass(slots=True)
class Op:
    """One operation; times are monotonic ns. An operation without an answer is INFO: it may take effect later.

    `value` is the argument, and `result` the answer of an operation that ended ok. `version` is the number
    that the store gave to the value read or written; a higher one is newer. `node` is the node that was asked.
    """

    index: int
    process: int
    f: str
    value: Any
    key: Any = None
    invoked: int = 0
    completed: int | None = None
    outcome: Outcome = Outcome.INFO
    result: Any = None
    error: str = ""
    completed_index: int | None = None
    version: int | None = None
    node: str = ""


class History:
    """The operations of a history, as a list or as columns: made from either, and converted on first use."""

    skipped_line = 0  # the incomplete last line of its file; 0 without one

    def __init__(self, ops: list[Op] | None = None, columns: Columns | None = None) -> None:
        self._given_ops = ops
        self._given_columns = columns

    @cached_property
    def ops(self) -> list[Op]:
        if self._given_ops is not None:
            return self._given_ops
        return [self._op(row) for row in range(len(self))]

    @cached_property
    def columns(self) -> Columns:
        if self._given_columns is not None:
            return self._given_columns
        return _columns(self._given_ops or [])

    def __len__(self) -> int:
        return len(self._given_ops or []) if self._given_columns is None else len(self._given_columns)

    def at(self, rows: Iterable[int]) -> list[Op]:
        if "ops" in self.__dict__ or self._given_ops is not None:
            return [self.ops[row] for row in rows]
        return [self._op(int(row)) for row in rows]

    def by_key(self) -> dict[Any, list[Op]]:
        """Returns the operations on each object. A history of one object has the key None."""
        by_key: dict[Any, list[Op]] = {}
        for op in self.ops:
            by_key.setdefault(op.key, []).append(op)
        return by_key

    def _op(self, row: int) -> Op:
        c = self.columns
        ended = c.completed[row] != NEVER
        return Op(
            index=int(c.index[row]),
            process=int(c.process[row]),
            f=c.fs.values[c.f[row]],
            value=c.values.values[c.value[row]],
            key=c.keys.values[c.key[row]],
            invoked=int(c.invoked[row]),
            completed=int(c.completed[row]) if ended else None,
            outcome=Outcome(int(c.outcome[row])),
            result=c.values.values[c.result[row]],
            error=str(c.errors.values[c.error[row]] or ""),
            completed_index=int(c.completed_index[row]) if ended else None,
            version=None if c.version is None or c.version[row] < 0 else int(c.version[row]),
            node="" if c.node is None else str(c.nodes.values[c.node[row]] or ""),
        )


def _columns(ops: list[Op]) -> Columns:
    fs, keys, values, errors, nodes = (Table() for _ in range(5))
    version = column(-1 if op.version is None else op.version for op in ops)
    node = nodes.codes([op.node or None for op in ops])
    return Columns(
        index=column(op.index for op in ops),
        process=column(op.process for op in ops),
        f=fs.codes([op.f for op in ops]),
        key=keys.codes([op.key for op in ops]),
        value=values.codes([op.value for op in ops]),
        result=values.codes([op.result for op in ops]),
        invoked=column(op.invoked for op in ops),
        completed=column(NEVER if op.completed is None else op.completed for op in ops),
        completed_index=column(-1 if op.completed_index is None else op.completed_index for op in ops),
        outcome=np.array([op.outcome for op in ops], np.int8),
        error=errors.codes([op.error or None for op in ops]),
        version=version if (version >= 0).any() else None,
        node=node if node.any() else None,
        fs=fs,
        keys=keys,
        values=values,
        errors=errors,
        nodes=nodes,
    )


def read(path: Path, format: str = "auto") -> History:
    """Reads the history in a file, folder or archive. `format` is one of FORMATS.

    Raises BadInput, with the line where there is one. Skips the events of the nemesis, and in JSON Lines an
    incomplete last line.
    """
    if format == "arrow" or (format == "auto" and _is_arrow(path)):
        return History(columns=arrow_reader.read(path))
    pieces = source.pieces(path)
    first = next(pieces, b"")
    name = _detect_format(path, first) if format == "auto" else format
    try:
        events = READERS[name](chain([first], pieces))
    except RecursionError:
        raise BadInput([Problem("history", "has lists or maps that are nested too deeply.")]) from None
    history = History(columns=conventions.operations(events))
    history.skipped_line = events.skipped_line
    return history


def events(history: History) -> Iterator[dict[str, Any]]:
    """Returns the events of a history in Jepsen's shape, ordered by their index."""
    events: list[dict[str, Any]] = []
    for op in history.ops:
        invoked = {
            "index": op.index,
            "time": op.invoked,
            "process": op.process,
            "f": op.f,
            "type": "invoke",
            "value": op.value,
            "key": op.key,
            "node": op.node or None,
        }
        events.append(invoked)
        if op.completed is not None and op.completed_index is not None:
            completed = {
                "index": op.completed_index,
                "time": op.completed,
                "process": op.process,
                "f": op.f,
                "type": op.outcome.name.lower(),
                "value": op.result if op.outcome is Outcome.OK else op.value,
                "key": op.key,
                "error": op.error or None,
                "version": op.version,
                "node": op.node or None,
            }
            events.append(completed)
    events.sort(key=itemgetter("index"))
    return ({k: v for k, v in event.items() if v is not None or k == "value"} for event in events)


def in_run(directory: Path) -> Path | None:
    """Returns the history file in the directory of a run, or None if its workload never began."""
    path = directory / FILE_NAME
    return path if path.exists() else None


def _is_arrow(path: Path) -> bool:
    if not path.is_file():  # a pipe would lose what is read here
        return False
    with path.open("rb") as file:
        return path.suffix == ".arrows" or file.read(4) == b"\xff\xff\xff\xff"


def _detect_format(path: Path, data: source.Data) -> str:
    """Tells the format by the first bytes: EDN begins with a keyword, tag or comment, JSON with a bracket."""
    start = data[:FORMAT_BYTES]
    if re.match(rb"[\s,]*+([\[(]\s*+)*(\{\s*:|#|;|\(|\[\s*:)", start):
        return "edn"
    if re.match(rb"\s*[\[{]", start):
        return "jsonl"
    if jepsen_log.is_log(start.decode(errors="replace")):
        return "log"
    return "edn" if path.suffix == ".edn" else "jsonl"
