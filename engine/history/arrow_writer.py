"""Histories as a run records them: an Arrow IPC stream, compressed with lz4, one row per operation.

A row is written when its operation has ended. An operation that is still open when a batch is written gets a row
without an end; the row that comes with its end replaces it. Where a file ends in the middle of a batch, the complete
batches are read: a killed writer loses its latest events, never earlier ones.

Anything that reads Arrow reads these files. Columns: index (of the invocation event), invoked and completed
(monotonic ns), scheduled, process, f, key, value (a whole number) or text (any other value, as JSON), outcome
(as in engine.records.samples.Outcome), completed_index, result or result_text, error, node, version.
"""

from collections.abc import Iterator
from operator import itemgetter
from pathlib import Path
from typing import Any

import orjson

from engine.formats.json_object import Json
from engine.records.samples import Outcome
from engine.runtime.clock import NS, now_ns

FILE_NAME = "history.arrows"
FLUSH_INTERVAL = NS // 4  # ns
MAX_EVENTS = 1 << 16  # in a batch
NUMBER_LIMIT = 1 << 62  # larger whole numbers are written as text
TEXTS = ("f", "key", "error", "node")
Row = tuple[Any, ...]  # index, invoked, scheduled, process, f, key, value
WITHOUT_END: Row = (None, None, int(Outcome.INFO), None, None, None, None)  # the columns from `completed` on


def schema() -> Any:
    import pyarrow as pa

    coded = pa.dictionary(pa.int32(), pa.utf8())
    return pa.schema(
        [
            ("index", pa.int32()),
            ("invoked", pa.int64()),
            ("scheduled", pa.int64()),
            ("process", pa.int32()),
            ("f", coded),
            ("key", coded),
            ("value", pa.int64()),
            ("text", pa.utf8()),
            ("completed", pa.int64()),
            ("completed_index", pa.int32()),
            ("outcome", pa.int8()),
            ("result", pa.int64()),
            ("result_text", pa.utf8()),
            ("error", coded),
            ("node", coded),
            ("version", pa.int64()),
        ]
    )


def options() -> Any:
    """Returns the write options, with lz4. zstd halves the file, but reading it takes twice as long."""
    import pyarrow as pa

    return pa.ipc.IpcWriteOptions(compression="lz4", emit_dictionary_deltas=True)


class Writer:
    """Numbers the events of operations and writes them. `flush` has to be called regularly."""

    def __init__(self, path: Path) -> None:
        import pyarrow as pa

        self._pa = pa
        self._schema = schema()
        self._file = path.open("wb", buffering=1 << 22)  # so that a batch is one write
        self._stream = pa.ipc.new_stream(self._file, self._schema, options=options())
        self._open: dict[int, Row] = {}  # operations without an end, by index
        self._ended: list[Row] = []  # since the last batch
        self._tables: dict[str, dict[str, int]] = {name: {} for name in TEXTS}
        self._count = 0  # events so far
        self._written = 0  # events that are in a batch
        self._written_at = now_ns()

    def invoke(self, process: int, f: str, key: str | None, value: Any, scheduled: int) -> tuple[int, int]:
        """Records the start of an operation, and returns its index and the time in monotonic ns."""
        index, time = self._count, now_ns()
        self._open[index] = (index, time, scheduled, process, f, key, value)
        self._count_event()
        return index, time

    def end(
        self,
        invoked: int,
        outcome: Outcome,
        result: Any,
        *,
        error: str = "",
        node: str = "",
        version: int | None = None,
    ) -> int:
        """Records the end of the operation with the index `invoked`, and returns the time in monotonic ns."""
        index, time = self._count, now_ns()
        answer = result if outcome is Outcome.OK else None
        self._ended.append(
            (*self._open.pop(invoked), time, index, int(outcome), answer, error, node, version)
        )
        self._count_event()
        return time

    def _count_event(self) -> None:
        self._count += 1
        if self._count - self._written >= MAX_EVENTS:
            self._write()

    def flush(self) -> None:
        """Writes a batch if there are events and the last batch is FLUSH_INTERVAL old."""
        if self._count > self._written and now_ns() - self._written_at >= FLUSH_INTERVAL:
            self._write()

    def _write(self) -> None:
        pa = self._pa
        still_open = [(*row, *WITHOUT_END) for index, row in self._open.items() if index >= self._written]
        rows = self._ended + still_open
        self._ended = []
        self._written = self._count
        self._written_at = now_ns()
        if not rows:
            return
        rows.sort(key=itemgetter(0))
        index, invoked, scheduled, process, f, key, value, *rest = zip(*rows, strict=True)
        completed, completed_index, outcome, result, error, node, version = rest
        numbers = {
            "index": index,
            "invoked": invoked,
            "scheduled": scheduled,
            "process": process,
            "completed": completed,
            "completed_index": completed_index,
            "outcome": outcome,
            "version": version,
        }
        columns = {name: pa.array(column, self._schema.field(name).type) for name, column in numbers.items()}
        for name, texts in zip(TEXTS, (f, key, error, node), strict=True):
            columns[name] = self._encode_texts(name, texts)
        columns["value"], columns["text"] = _split_values(value)
        columns["result"], columns["result_text"] = _split_values(result)
        arrays = [columns[name] for name in self._schema.names]
        self._stream.write_batch(pa.RecordBatch.from_arrays(arrays, schema=self._schema))
        self._file.flush()

    def _encode_texts(self, name: str, column: tuple[str | None, ...]) -> Any:
        """Encodes a text column. Its dictionary only grows, so that a batch holds only its new texts."""
        table = self._tables[name]
        codes = [table.setdefault(text, len(table)) if text else None for text in column]
        indices = self._pa.array(codes, self._pa.int32())
        return self._pa.DictionaryArray.from_arrays(indices, self._pa.array(list(table), self._pa.utf8()))

    def close(self) -> None:
        self._write()
        self._stream.close()
        self._file.close()


def _split_values(column: tuple[Any, ...]) -> tuple[Any, Any]:
    """Splits values into two columns: the whole numbers, and all other values as JSON."""
    import pyarrow as pa

    numbers = [value if type(value) is int and abs(value) < NUMBER_LIMIT else None for value in column]
    texts = [
        None if value is None or number is not None else orjson.dumps(value).decode()
        for value, number in zip(column, numbers, strict=True)
    ]
    return pa.array(numbers, pa.int64()), pa.array(texts, pa.utf8())


class Tail:
    """Reads a growing file and gives each event once."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._stream: Any = None
        self._batches = 0  # that were read
        self._events = 0  # that were given

    def read(self) -> Iterator[Json]:
        """Yields the events since the last call, in Jepsen's shape and ordered by their index."""
        import pyarrow as pa

        skipped = 0
        try:
            if self._stream is None:
                self._stream = pa.ipc.open_stream(pa.OSFile(str(self._path), "rb"))
                skipped = self._batches
            for number, batch in enumerate(iter(self._next_batch, None)):
                if number >= skipped:
                    self._batches += 1
                    yield from self._new_events(batch)
        except (pa.ArrowInvalid, OSError):
            self._stream = None  # missing, or read during a write: the next call opens the file again

    def _next_batch(self) -> Any:
        """Returns the next batch, or None where the file ends for now."""
        try:
            return self._stream.read_next_batch()
        except StopIteration:
            return None

    def _new_events(self, batch: Any) -> list[Json]:
        """Returns the events that no earlier batch held. An operation's row comes again when it has ended."""
        events = [
            event for row in batch.to_pylist() for event in _events(row) if event["index"] >= self._events
        ]
        events.sort(key=itemgetter("index"))
        self._events += len(events)
        return events


def _events(row: Json) -> Iterator[Json]:
    """Yields the invocation of an operation, and its completion if there is one, in Jepsen's shape."""
    shared = {"process": row["process"], "f": row["f"], "key": row["key"]}
    value = row["value"] if row["text"] is None else orjson.loads(row["text"])
    yield {"index": row["index"], "time": row["invoked"], "type": "invoke", **shared, "value": value}
    if row["completed_index"] is None:
        return
    outcome = Outcome(row["outcome"])
    if outcome is Outcome.OK:
        value = row["result"] if row["result_text"] is None else orjson.loads(row["result_text"])
    yield {
        "index": row["completed_index"],
        "time": row["completed"],
        "type": outcome.name.lower(),
        **shared,
        "value": value,
        "error": row["error"],
        "node": row["node"],
        "version": row["version"],
    }
