"""The fastest path for JSON Lines with the same fields in the same order: Arrow's CSV reader, twice as fast as JSON.

Each cell holds the name of its field and a value without a comma: `"process":3`. The names are checked and cut off.
Lines may have a few layouts, if each layout has another number of commas.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import orjson

from engine.history.columns import Ints
from engine.history.event_block import (
    EITHER,
    NUMBERS,
    TEXTS,
    Block,
    Column,
    Numbers,
    Texts,
    numbers_of,
    one_chunk,
    texts_of,
)

MAX_LAYOUTS = 6
PREFIX = re.compile(rb'\{?\s*"(\w+)"\s*:\s*')
Cells = dict[str, Column | None]


class _Unfit(Exception):
    """The lines cannot be read as a table."""


@dataclass(frozen=True)
class _Layout:
    """The fields of a line in their order, with the text before each value."""

    prefixes: dict[str, str]

    @classmethod
    def of(cls, line: bytes) -> "_Layout":
        prefixes = {}
        for cell in line.split(b","):
            match = PREFIX.match(cell)
            if match is None or match[1].decode() in prefixes:
                raise _Unfit
            prefixes[match[1].decode()] = match[0].decode()
        return cls(prefixes)


def block(chunk: bytes, count: int, lines: Sequence[bytes], kinds: dict[str, type]) -> Block | None:
    """Parses a chunk of `count` lines as CSV. Returns None if they can't be read as a table.

    `lines` is a sample of the lines, and `kinds` has the types of keys and values. The chunk must have no
    backslash, and each line must begin with { and end with }.
    """
    import pyarrow as pa

    number_fields = {name for name, kind in kinds.items() if kind is int} | {*NUMBERS}
    try:
        if b"0x" in chunk:
            raise _Unfit  # Arrow would take hexadecimal digits for a number
        layouts: dict[int, _Layout] = {}  # by their number of commas
        for line in lines:
            layout = _Layout.of(line)
            if layouts.setdefault(line.count(b","), layout) != layout or len(layouts) > MAX_LAYOUTS:
                raise _Unfit
        if len(layouts) == 1:
            (layout,) = layouts.values()
            return Block.of(count, _read(pa.py_buffer(chunk), layout, count, number_fields))
        parts = [
            (rows, _read(data, layouts[commas], len(rows), number_fields))
            for commas, rows, data in _by_layout(chunk, layouts)
        ]
    except (pa.ArrowInvalid, _Unfit):
        return None
    return Block.of(count, {name: _merge_column(name, count, parts) for name in (*NUMBERS, *TEXTS, *EITHER)})


def _read(data: Any, layout: _Layout, count: int, number_fields: set[str]) -> Cells:
    import pyarrow as pa
    from pyarrow import csv

    names = list(layout.prefixes)
    last = names[-1]
    ends = {name: "}" if name == last else "" for name in names}
    coded = pa.dictionary(pa.int32(), pa.utf8())
    convert = csv.ConvertOptions(
        check_utf8=False,
        strings_can_be_null=True,
        null_values=[f"{prefix}null{ends[name]}" for name, prefix in layout.prefixes.items()],
        column_types={name: pa.utf8() if name in number_fields else coded for name in names},
    )
    table = csv.read_csv(
        pa.BufferReader(data),
        csv.ReadOptions(use_threads=False, block_size=len(data) + 1, column_names=names),
        csv.ParseOptions(quote_char=False, double_quote=False),
        convert,
    )
    if table.num_rows != count:
        raise _Unfit
    columns: Cells = {}
    for name, prefix in layout.prefixes.items():
        convert_cells = _numbers if name in number_fields else _texts
        columns[name] = convert_cells(one_chunk(table.column(name)), prefix, ends[name])
    return columns


def _numbers(cells: Any, prefix: str, end: str) -> Numbers | None:
    import pyarrow as pa
    import pyarrow.compute as pc

    if pc.all(pc.starts_with(cells, pattern=prefix)).as_py() is False:  # None where all cells are null
        raise _Unfit
    digits = pc.utf8_slice_codeunits(cells, len(prefix), -len(end) if end else None)
    return numbers_of(digits.cast(pa.int64()))


def _texts(cells: Any, prefix: str, end: str) -> Texts | None:
    texts = texts_of(cells)
    if texts is None:
        return None
    if not all(cell.startswith(prefix) and cell.endswith(end) for cell in texts.distinct):
        raise _Unfit
    values = ",".join(cell[len(prefix) : len(cell) - len(end)] for cell in texts.distinct)
    try:
        distinct = orjson.loads(f"[{values}]")
    except orjson.JSONDecodeError:
        raise _Unfit from None
    if len(distinct) != len(texts.distinct) or not all(type(value) is str for value in distinct):
        raise _Unfit
    return Texts(texts.code, distinct)


def _by_layout(chunk: bytes, layouts: dict[int, _Layout]) -> Iterator[tuple[int, Ints, Any]]:
    """Yields for each layout its number of commas, the numbers of its lines, and the lines as a buffer.

    Raises _Unfit for a line with another number of commas.
    """
    import pyarrow as pa

    data = chunk + b"\n"
    characters = np.frombuffer(data, np.uint8)
    ends = np.flatnonzero(characters == ord("\n")) + 1
    commas = np.searchsorted(np.flatnonzero(characters == ord(",")), ends)
    commas[1:] -= commas[:-1].copy()
    offsets = np.append(0, ends).astype(np.int32)
    lines = pa.StringArray.from_buffers(len(ends), pa.py_buffer(offsets), pa.py_buffer(data))
    left = len(ends)
    for number in layouts:
        rows = np.flatnonzero(commas == number)
        left -= len(rows)
        if len(rows):
            yield number, rows, lines.take(pa.array(rows)).buffers()[2]
    if left:
        raise _Unfit


def _merge_column(name: str, count: int, parts: Sequence[tuple[Ints, Cells]]) -> Column | None:
    """Merges one field's columns from the lines of all layouts."""
    present = np.zeros(count, bool)
    numbers = np.zeros(count, np.int64)
    code = np.full(count, -1, np.int64)
    distinct: list[str] = []
    for rows, cells in parts:
        column = cells.get(name)
        if isinstance(column, Numbers):
            numbers[rows] = column.numbers
            present[rows] = True if column.present is None else column.present
        elif column is not None:
            code[rows] = np.where(column.code < 0, -1, column.code + len(distinct))
            distinct += column.distinct
    if distinct:
        return Texts(code, distinct)
    return Numbers(numbers, None if present.all() else present) if present.any() else None
