"""Arrow files of recorded histories -> columns, without an object for each operation.

`engine.history.arrow_writer` writes these files, one row per operation. They are read twice: first the indexes,
which give each row its place, then all other columns, a batch at a time so that the unpacked data fits the cache.
"""

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path
from typing import Any, NoReturn

import numpy as np
import numpy.typing as npt
import orjson

from engine.errors import BadInput, Problem
from engine.history.arrow_writer import NUMBER_LIMIT, TEXTS, schema
from engine.history.columns import NEVER, NONE, Columns, Ints, Span, Table
from engine.records.samples import Outcome

MIN_ROWS = 1 << 14  # smaller batches are joined before they are processed
MAX_RUNS = 1 << 9  # of consecutive rows that are copied run by run; more are scattered at once
NULL = -NUMBER_LIMIT  # no whole number in a file is as small
NUMBERS = {  # columns of whole numbers, with what stands for null
    "invoked": 0,
    "completed": NEVER,
    "completed_index": -1,
    "process": 0,
    "outcome": int(Outcome.INFO),
    "value": NULL,
    "result": NULL,
    "version": -1,
}
# columns of whole numbers, with those of all other values
VALUES = {"value": "text", "result": "result_text"}
# all columns but `index`, and `scheduled`, which no checker needs
REST = (*NUMBERS, *TEXTS, *VALUES.values())


def read(path: Path) -> Columns:
    """Reads the operations of an Arrow file in the order of their calls, up to the first incomplete batch.

    Raises BadInput where the file is Arrow but not a history.
    """
    file_schema = _schema(path)
    if file_schema is not None and not file_schema.equals(schema()):
        _refuse(f"lacks the columns {', '.join(schema().names)}")
    reader = _Reader([batch.column(0).to_numpy() for batch in _batches(path, ["index"])])
    reader.take(_batches(path, REST))
    return reader.columns()


def _schema(path: Path) -> Any:
    """Returns the file's schema, or None if the file ends before its schema does."""
    import pyarrow as pa

    try:
        with pa.memory_map(str(path)) as file, pa.ipc.open_stream(file) as stream:
            return stream.schema
    except (pa.ArrowInvalid, OSError):
        return None


def _batches(path: Path, names: Sequence[str]) -> Iterator[Any]:
    """Yields the file's complete batches, with only these columns unpacked."""
    import pyarrow as pa

    file_schema = _schema(path)
    if file_schema is None:
        return
    options = pa.ipc.IpcReadOptions(included_fields=[file_schema.get_field_index(name) for name in names])
    try:
        with pa.memory_map(str(path)) as file, pa.ipc.open_stream(file, options=options) as stream:
            yield from iter(lambda: _next_batch(stream), None)
    except (pa.ArrowInvalid, OSError):
        return  # the writer was killed in the middle of a batch


def _next_batch(stream: Any) -> Any:
    """Returns the stream's next batch, or None at its end."""
    try:
        return stream.read_next_batch()
    except (StopIteration, EOFError):
        return None


class _Places:
    """The place of each row of a batch in the whole history. Most rows are consecutive, so they form a few runs."""

    def __init__(self, places: Ints) -> None:
        self._places = places
        self._runs: list[tuple[int, int]] = []  # begin and end in the batch; empty where there are too many
        breaks = np.flatnonzero(np.diff(places) != 1) + 1
        if len(places) and len(breaks) + 1 < MAX_RUNS:
            bounds = [0, *breaks.tolist(), len(places)]
            self._runs = list(pairwise(bounds))

    def put(self, target: Any, column: Any, increment: int = 0) -> None:
        """Copies a column of the batch into that of the history, with `increment` added to each number."""
        if not self._runs:
            target[self._places] = column + target.dtype.type(increment)
        for begin, end in self._runs:
            first = int(self._places[begin])
            np.add(column[begin:end], increment, out=target[first : first + end - begin], casting="same_kind")

    def for_rows(self, rows: Any) -> Ints:
        places: Ints = self._places[rows]
        return places


def _join_small_batches(batches: Iterator[Any], places: Sequence[Ints]) -> Iterator[tuple[Any, _Places]]:
    """Yields the rows in batches of at least MIN_ROWS, with their places. A thread unpacks the next one."""
    import pyarrow as pa

    group: list[tuple[Any, Ints]] = []
    with ThreadPoolExecutor(1) as pool:
        coming = pool.submit(next, batches, None)
        for number, place in enumerate(places):
            is_last = number == len(places) - 1
            batch = coming.result()
            if not is_last:
                coming = pool.submit(next, batches, None)
            group.append((batch, place))
            if sum(len(place) for _, place in group) >= MIN_ROWS or is_last:
                parts, group_places = zip(*group, strict=True)
                if len(group) > 1:
                    (batch,) = pa.Table.from_batches(parts).combine_chunks().to_batches() or [batch]
                yield batch, _Places(np.concatenate(group_places))
                group = []


class _Reader:
    """The columns of a history while its batches come in. Of two rows with one index the later one counts."""

    def __init__(self, indexes: list[Ints]) -> None:
        limit = 2 * sum(map(len, indexes))
        if any(len(index) and not 0 <= index.min() <= index.max() < limit for index in indexes):
            _refuse("numbers events that are not there")
        invoked = np.zeros(limit, bool)
        for index in indexes:
            invoked[index] = True
        place = np.cumsum(invoked, dtype=np.int32) - np.int32(1)
        self._places = [place[index] for index in indexes]
        self._index = np.flatnonzero(invoked)
        count = len(self._index)
        self._numbers: dict[str, npt.NDArray[Any]] = {name: np.empty(count, np.int64) for name in NUMBERS}
        self._numbers["outcome"] = np.empty(count, np.int8)
        # filled with the first version: most histories have none
        self._numbers["version"] = np.zeros(0, np.int64)
        self._codes = {name: np.zeros(count, np.int64) for name in TEXTS}
        self._dictionaries: dict[str, Any] = {}
        self._texts: dict[str, list[tuple[Any, Ints]]] = {name: [] for name in VALUES}
        self._ranges: list[tuple[int, int]] = []  # the lowest and highest value of each batch

    def take(self, batches: Iterator[Any]) -> None:
        for batch, places in _join_small_batches(batches, self._places):
            for name, null in NUMBERS.items():
                self._take_numbers(name, batch.column(name), places, null)
            for name in TEXTS:
                self._take_codes(name, batch.column(name), places)
            for name, text in VALUES.items():
                self._take_values(name, batch.column(name), batch.column(text), places)

    def _take_numbers(self, name: str, column: Any, places: _Places, null: int) -> None:
        if name == "version":
            if column.null_count == len(column):
                return
            if not len(self._numbers[name]):
                self._numbers[name] = np.full(len(self._index), null)
        if column.null_count:
            column = column.cast("int64").fill_null(null)
        places.put(self._numbers[name], column.to_numpy())

    def _take_codes(self, name: str, column: Any, places: _Places) -> None:
        """Stores a text column as codes, with 0 for null. Raises BadInput unless its dictionary extends the last."""
        before = self._dictionaries.get(name)
        dictionary = column.dictionary
        if before is not None and not dictionary.slice(0, len(before)).equals(before):
            _refuse(f"has another dictionary of {name} in each batch")
        self._dictionaries[name] = dictionary
        if column.null_count < len(column):
            codes = column.indices.fill_null(-1) if column.null_count else column.indices
            places.put(self._codes[name], codes.to_numpy(), 1)

    def _take_values(self, name: str, numbers: Any, texts: Any, places: _Places) -> None:
        import pyarrow.compute as pc

        ends = pc.min_max(numbers).as_py()
        if ends["min"] is not None:
            self._ranges.append((ends["min"], ends["max"]))
        if texts.null_count < len(texts):
            present = texts.is_valid().to_numpy(zero_copy_only=False)
            self._texts[name].append((texts.drop_null().dictionary_encode(), places.for_rows(present)))

    def columns(self) -> Columns:
        numbers = self._numbers
        codes = self._codes
        if (numbers["completed"] < numbers["invoked"]).any():
            _refuse("has an operation that ends before it begins")
        if len(self._index) and not codes["f"].all():
            _refuse("has an operation without an f")
        values = self._code_values()
        has_versions = len(numbers["version"]) > 0
        unanswered = numbers["outcome"] != Outcome.OK
        if unanswered.any():
            numbers["result"][unanswered] = NONE
            if has_versions:
                numbers["version"][unanswered] = -1
        fs, keys, errors, nodes = map(self._table, TEXTS)
        return Columns(
            index=self._index,
            process=numbers["process"],
            f=codes["f"],
            key=codes["key"],
            value=numbers["value"],
            result=numbers["result"],
            invoked=numbers["invoked"],
            completed=numbers["completed"],
            completed_index=numbers["completed_index"],
            outcome=numbers["outcome"],
            error=codes["error"],
            version=numbers["version"] if has_versions and (numbers["version"] >= 0).any() else None,
            node=codes["node"] if len(nodes) > 1 and codes["node"].any() else None,
            fs=fs,
            keys=keys,
            values=values,
            errors=errors,
            nodes=nodes,
        )

    def _table(self, name: str) -> Table:
        table = Table()
        if name in self._dictionaries:
            table.codes(self._dictionaries[name].to_pylist())
        return table

    def _code_values(self) -> Table:
        """Replaces values and results by their codes, in place."""
        columns = [self._numbers[name] for name in VALUES]
        values = Table()
        low = min((low for low, _ in self._ranges), default=0)
        high = max((high for _, high in self._ranges), default=-1)
        if not self._ranges:
            for column in columns:
                column[:] = NONE
        elif span := Span.for_range(low, high, 2 * len(self._index)):
            values = span
            for column in columns:
                span.encode(column, out=column)
        else:
            distinct, place = np.unique(np.concatenate(columns), return_inverse=True)
            plain = [None if number == NULL else number for number in distinct.tolist()]
            codes = values.codes(plain)[place.ravel()]
            for column, column_codes in zip(columns, np.split(codes, 2), strict=True):
                column[:] = column_codes
        for name, column in zip(VALUES, columns, strict=True):
            for texts, rows in self._texts[name]:
                distinct_codes = [values.code(orjson.loads(text)) for text in texts.dictionary.to_pylist()]
                column[rows] = np.array(distinct_codes, np.int64)[texts.indices.to_numpy()]
        return values


def _refuse(message: str) -> NoReturn:
    raise BadInput([Problem("history", f"{message}; a run records it otherwise")])
