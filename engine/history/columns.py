"""A history as numpy columns, one row per operation: what the checkers work on."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, cast

import numpy as np
from numpy.typing import NDArray

Ints = NDArray[np.int64]
Bools = NDArray[np.bool_]
NEVER = np.iinfo(np.int64).max  # the end of an operation that never ended
NONE = 0  # the code of null in every table
PLAIN = frozenset((int, str, type(None)))


@dataclass
class Table:
    """Values by their code. Equal plain values share a code; each list and object has a code of its own."""

    values: list[Any] = field(default_factory=lambda: [None])
    opaque: list[int] = field(default_factory=list)  # the codes of lists and objects
    _codes: dict[Any, int] = field(default_factory=lambda: {None: NONE})

    def codes(self, values: Sequence[Any]) -> Ints:
        if not set(map(type, values)) <= PLAIN:
            return np.fromiter(map(self.code, values), np.int64, len(values))
        codes = self._codes
        try:
            return np.fromiter(map(codes.__getitem__, values), np.int64, len(values))
        except KeyError:
            new = [value for value in dict.fromkeys(values) if value not in codes]
            codes.update(zip(new, range(len(self.values), len(self.values) + len(new)), strict=True))
            self.values.extend(new)
            return np.fromiter(map(codes.__getitem__, values), np.int64, len(values))

    def code(self, value: Any) -> int:
        if isinstance(value, list | dict | tuple):
            self.opaque.append(len(self.values))
            self.values.append(value)
            return len(self.values) - 1
        name = (bool, value) if isinstance(value, bool) else value  # in a dict True would equal 1
        if name not in self._codes:
            self._codes[name] = len(self.values)
            self.values.append(value)
        return self._codes[name]

    def known(self, value: Any) -> int:
        """Returns the code of a plain value, or -1 if the table lacks it."""
        return self._codes.get((bool, value) if isinstance(value, bool) else value, -1)

    def __len__(self) -> int:
        return len(self.values)


class _SpanValues:
    """The values of a `Span`: null, a range of whole numbers that takes no memory, then all others."""

    def __init__(self, low: int, high: int) -> None:
        self._range = range(low, high + 1)
        self._others: list[Any] = []

    def __getitem__(self, code: int) -> Any:
        code = int(code) + (len(self) if code < 0 else 0)
        if code <= len(self._range):
            return self._range[code - 1] if code else None
        return self._others[code - 1 - len(self._range)]

    def __len__(self) -> int:
        return 1 + len(self._range) + len(self._others)

    def __iter__(self) -> Iterator[Any]:
        return chain([None], self._range, self._others)

    def append(self, value: Any) -> None:
        self._others.append(value)


class Span(Table):
    """A table that begins with all whole numbers of a range, so that a code is a number minus an offset."""

    _low: int = 0
    _high: int = -1

    @classmethod
    def for_range(cls, low: int, high: int, count: int) -> "Span | None":
        """Returns a table for `count` numbers from `low` to `high`, or None if the range is far larger."""
        if high - low > 4 * count + 1024:
            return None
        span = cls(cast(list[Any], _SpanValues(low, high)))
        span._low = low
        span._high = high
        return span

    def encode(self, numbers: Ints, out: Ints | None = None) -> Ints:
        """Returns the codes of numbers in the range, without a Python object for each. A lower one becomes null."""
        offset = self._low - 1
        codes: Ints = np.maximum(numbers, offset, out=out)
        codes -= offset
        return codes

    def codes(self, values: Sequence[Any]) -> Ints:
        return np.fromiter(map(self.code, values), np.int64, len(values))

    def code(self, value: Any) -> int:
        return value - self._low + 1 if self._covers(value) else super().code(value)

    def known(self, value: Any) -> int:
        return value - self._low + 1 if self._covers(value) else super().known(value)

    def _covers(self, value: Any) -> bool:
        return type(value) is int and self._low <= value <= self._high


@dataclass(frozen=True)
class Columns:
    """Operations in the order of their calls. Times are monotonic ns; `result` is NONE without an answer."""

    index: Ints
    process: Ints
    f: Ints  # code in `fs`
    key: Ints  # code in `keys`
    value: Ints  # code in `values`
    result: Ints  # code in `values`
    invoked: Ints
    completed: Ints  # NEVER where it did not end
    completed_index: Ints  # -1 where it did not end
    outcome: NDArray[np.int8]  # engine.records.samples.Outcome
    error: Ints  # code in `errors`
    fs: Table
    keys: Table
    values: Table
    errors: Table
    version: Ints | None = None  # of the object, as the store reported it with the answer; -1 without one
    node: Ints | None = None  # code in `nodes` of the node that was asked; None where no operation names one
    nodes: Table = field(default_factory=Table)
    calls_known: bool = True  # False where only answers were recorded, and each call may have been earlier

    def __len__(self) -> int:
        return len(self.index)

    def named(self, *names: str) -> Bools:
        """Returns a mask of the rows that have one of these names as their `f`."""
        rows = np.zeros(len(self), bool)
        for name in names:
            if (code := self.fs.known(name)) >= 0:
                rows |= self.f == code
        return rows

    def names(self) -> set[str]:
        """Returns the name (`f`) of every operation that occurs."""
        return {self.fs.values[code] for code in np.flatnonzero(np.bincount(self.f)).tolist()}


def is_transaction(value: Any) -> bool:
    """Returns whether the value is a list of steps such as ["r", 1, null]."""
    return (
        isinstance(value, list)
        and bool(value)
        and all(isinstance(step, list) and len(step) == 3 and isinstance(step[0], str) for step in value)
    )


def column(values: Iterable[int]) -> Ints:
    return np.array(list(values), np.int64)
