"""Parsed events as columns that have no codes yet: whole numbers, or texts with their distinct values."""

from dataclasses import dataclass
from typing import Any

import numpy as np

from engine.history.columns import Bools, Ints

NUMBERS = ("index", "time", "process", "version")
TEXTS = ("type", "f", "error", "node")
EITHER = ("key", "value")  # whole numbers in one history, texts in another


@dataclass(frozen=True)
class Numbers:
    """One whole number per event; `present` is None where every event has one."""

    numbers: Ints
    present: Bools | None


@dataclass(frozen=True)
class Texts:
    """One text per event: `code` is its position in `distinct`, or -1 where the event has none."""

    code: Ints
    distinct: list[str]


Column = Numbers | Texts


@dataclass(frozen=True)
class Block:
    """The fields of `count` events; a column is None where no event has the field."""

    count: int
    numbers: dict[str, Numbers | None]  # by NUMBERS
    texts: dict[str, Texts | None]  # by TEXTS
    either: dict[str, Column | None]  # by EITHER

    @classmethod
    def of(cls, count: int, columns: "dict[str, Column | None]") -> "Block":
        kinds = ({name: columns.get(name) for name in names} for names in (NUMBERS, TEXTS, EITHER))
        return cls(count, *kinds)  # type: ignore[arg-type]  # each name has a column of its own kind


def numbers_of(array: Any) -> Numbers | None:
    """Converts an Arrow array of int64 to a column, or None if it is all null."""
    if array.null_count == len(array):
        return None
    present = array.is_valid().to_numpy(zero_copy_only=False) if array.null_count else None
    return Numbers((array.fill_null(0) if array.null_count else array).to_numpy(), present)


def texts_of(array: Any) -> Texts | None:
    """Converts an Arrow array of dictionary-encoded texts to a column, or None if it is all null."""
    if array.null_count == len(array):
        return None
    code = (array.indices.fill_null(-1) if array.null_count else array.indices).to_numpy()
    return Texts(code.astype(np.int64), array.dictionary.to_pylist())


def one_chunk(column: Any) -> Any:
    """Returns a column of an Arrow table as a single Arrow array."""
    import pyarrow as pa

    array = column.combine_chunks()
    return array.chunk(0) if isinstance(array, pa.ChunkedArray) else array
