"""Transactions as columns: one row per transaction, per step of a transaction, and per element of a list that was read."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import chain, compress
from operator import eq, getitem
from typing import Any

import numpy as np
from numpy.typing import NDArray

from engine.history import History
from engine.history.columns import NEVER, Bools, Columns, Ints, Table
from engine.history.transactions import parse_steps
from engine.records.samples import Outcome

CHUNK = 1 << 12  # transactions that are taken at once, so that they stay in the cache
LISTS = {list, tuple}
NESTED = {list, dict, tuple}
INVERTED = bytes((1, 0)) + bytes(254)  # translates 0 (a read) to 1, and 1 (a write) to 0


@dataclass(kw_only=True)
class Transactions:
    """The transactions of a history, row by row; times in ns, `end` is NEVER without an answer."""

    index: Ints
    process: Ints
    start: Ints
    end: Ints
    outcome: NDArray[np.int8]
    # One element per step, in their order, without the reads of unanswered transactions:
    txn: Ints  # row of the transaction
    write: Bools
    key: Ints
    value: Ints  # code of the value that was written or read; -1 for a list
    length: Ints  # of the list that was read
    # The lists that were read:
    longest: Ints  # by key: the step that read its longest list, -1 without one
    given: Ints  # steps whose lists are in `elements`; all other lists are prefixes of the longest one of their key
    elements: Ints  # codes, one list after the other
    keys: Table
    values: Table

    def __len__(self) -> int:
        return len(self.index)

    def pack_key_value(self, key: Ints, value: Ints) -> Ints:
        """Returns one number for each pair of a key and a value."""
        pairs: Ints = key * len(self.values) + value
        return pairs

    def pack_txn_key(self, txn: Ints, key: Ints) -> Ints:
        """Returns one number for each pair of a transaction and a key."""
        pairs: Ints = txn * len(self.keys) + key
        return pairs


def transactions(history: History, writes: str, lists: bool) -> Transactions:
    """Returns the history's transactions as columns. `writes` is the f of a write step, `lists` whether reads give lists.

    Raises BadInput naming the first malformed operation.
    """
    c = history.columns
    ok = c.outcome == Outcome.OK
    codes = np.where(ok, c.result, c.value)
    builder = _Builder(writes, lists, ok)
    value = c.values.values.__getitem__
    for start in range(0, len(codes), CHUNK):
        if not builder.add_chunk(list(map(value, codes[start : start + CHUNK].tolist())), start):
            for op in history.ops:
                parse_steps(op, writes)
            raise AssertionError("a transaction is malformed, and none of them is")
    return builder.transactions(c)


class _CodeCollector:
    """The codes of values that come in parts. Whole numbers are coded at the end, many at a time."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._parts: list[Ints] = []
        self._are_numbers = True  # the parts hold numbers, not codes

    def add(self, values: Sequence[Any], types: set[type]) -> None:
        part = self._as_numbers(values) if self._are_numbers and types <= {int} else None
        if part is None and self._are_numbers:
            self._parts = [self._table.codes(numbers.tolist()) for numbers in self._parts]
            self._are_numbers = False
        self._parts.append(self._table.codes(values) if part is None else part)

    def _as_numbers(self, values: Sequence[int]) -> Ints | None:
        """Returns the values as an array, or None if one does not fit into 64 bits."""
        try:
            return np.fromiter(values, np.int64, len(values))
        except OverflowError:
            return None

    def codes(self) -> Ints:
        numbers = np.concatenate([np.zeros(0, np.int64), *self._parts])
        if not self._are_numbers or not len(numbers):
            return numbers
        low, high = int(numbers.min()), int(numbers.max())
        if high - low > 4 * len(numbers):
            distinct, place = np.unique(numbers, return_inverse=True)
            codes: Ints = self._table.codes(distinct.tolist())[place.ravel()]
            return codes
        occurs = np.zeros(high - low + 1, bool)
        occurs[numbers - low] = True
        code = np.zeros(len(occurs), np.int64)  # by number
        code[occurs] = self._table.codes((np.flatnonzero(occurs) + low).tolist())
        codes = code[numbers - low]
        return codes


class _Builder:
    """Takes transactions apart, a chunk at a time, with few Python operations per step."""

    def __init__(self, writes: str, lists: bool, ok: Bools) -> None:
        self._is_write = {"r": 0, writes: 1}
        self._lists = lists
        self._ok = ok
        self.keys = Table()
        self.values = Table()
        self._key_codes = _CodeCollector(self.keys)
        self._value_codes = _CodeCollector(self.values)
        self._txn: list[Ints] = []
        self._write: list[Bools] = []
        self._read_lists: list[Any] = []
        self._lengths: list[Ints] = []

    def add_chunk(self, transactions: list[Any], first_row: int) -> bool:
        """Adds the steps of a chunk of transactions. Returns False if one is malformed."""
        if not set(map(type, transactions)) <= LISTS:
            return False
        steps = list(chain.from_iterable(transactions))
        if not set(map(type, steps)) <= LISTS or not set(map(len, steps)) <= {3}:
            return False
        parts = list(chain.from_iterable(steps))  # f, key, value, f, key, value, …
        try:
            is_write = bytes(map(self._is_write.__getitem__, parts[0::3]))
        except (KeyError, TypeError):
            return False
        lengths = np.fromiter(map(len, transactions), np.int64, len(transactions))
        txn = np.repeat(np.arange(first_row, first_row + len(transactions)), lengths)
        return self._add_steps(txn, is_write, parts[1::3], parts[2::3])

    def _add_steps(self, txn: Ints, is_write: bytes, keys: list[Any], values: list[Any]) -> bool:
        """Adds the steps, except reads of unanswered transactions. Returns False if one is malformed."""
        key_types = set(map(type, keys))
        written = list(compress(values, is_write))
        read = list(compress(values, is_write.translate(INVERTED)))
        written_types = set(map(type, written))
        read_types = set(map(type, read))
        if key_types & NESTED or written_types & NESTED or not self._are_readable(read_types):
            return False
        write = np.frombuffer(is_write, np.bool_)
        kept = write | self._ok[txn]
        if not kept.all():
            chosen = kept.tolist()
            keys = list(compress(keys, chosen))
            values = list(compress(values, chosen))
            read = list(compress(read, kept[~write].tolist()))
            txn = txn[kept]
            write = write[kept]
        self._txn.append(txn)
        self._write.append(write)
        self._key_codes.add(keys, key_types)
        if self._lists:
            if type(None) in read_types:
                read = [elements or () for elements in read]
            self._read_lists += read
            self._lengths.append(np.fromiter(map(len, read), np.int64, len(read)))
            self._value_codes.add(written, written_types)
        else:
            self._value_codes.add(values, set(map(type, values)))
        return True

    def _are_readable(self, types: set[type]) -> bool:
        return types <= {*LISTS, type(None)} if self._lists else not types & NESTED

    def transactions(self, c: Columns) -> Transactions:
        nothing = np.zeros(0, np.int64)
        txn = np.concatenate([nothing, *self._txn])
        write = np.concatenate([np.zeros(0, bool), *self._write])
        is_open = (c.outcome == Outcome.INFO) | (c.completed == NEVER)
        key = self._key_codes.codes()
        value = self._value_codes.codes()
        if self._lists:
            written = value
            value = np.full(len(txn), -1, np.int64)
            value[write] = written
        t = Transactions(
            index=c.index,
            process=c.process,
            start=c.invoked,
            end=np.where(is_open, NEVER, c.completed),
            outcome=c.outcome,
            txn=txn,
            write=write,
            key=key,
            value=value,
            length=np.zeros(len(txn), np.int64),
            longest=np.full(len(self.keys), -1, np.int64),
            given=nothing,
            elements=nothing,
            keys=self.keys,
            values=self.values,
        )
        if self._lists:
            _add_lists(t, self._read_lists, np.concatenate([nothing, *self._lengths]))
        return t


def _add_lists(t: Transactions, lists: list[Any], lengths: Ints) -> None:
    """Stores the lists that were read in `t`. For a prefix of its key's longest, the length is enough."""
    reads = np.flatnonzero(~t.write)
    t.length[reads] = lengths
    is_longest = _find_longest(t, reads)
    number = np.zeros(len(t.txn), np.int64)  # by step: its position in `reads` and `lists`
    number[reads] = np.arange(len(reads))
    read_keys = np.flatnonzero(t.longest >= 0)
    longest_list: list[Any] = [()] * len(t.keys)
    for key, at in zip(read_keys.tolist(), number[t.longest[read_keys]].tolist(), strict=True):
        longest_list[key] = lists[at]
    candidates = map(longest_list.__getitem__, t.key[reads].tolist())
    prefix = list(map(slice, range(int(lengths.max(initial=0)) + 1)))  # by length
    prefixes = map(getitem, candidates, map(prefix.__getitem__, lengths.tolist()))
    is_given = ~np.fromiter(map(eq, prefixes, lists), bool, len(lists)) | is_longest
    t.given = reads[is_given]
    t.elements = t.values.codes(list(chain.from_iterable(compress(lists, is_given.tolist()))))


def _find_longest(t: Transactions, reads: Ints) -> Bools:
    """Sets `t.longest` to each key's first longest read, and returns a mask of those reads."""
    key = t.key[reads]
    length = t.length[reads]
    max_length = np.full(len(t.keys), -1, np.int64)
    np.maximum.at(max_length, key, length)
    top = np.flatnonzero(length == max_length[key])[::-1]
    t.longest[key[top]] = reads[top]  # the last assignment stays: that of the first read
    is_longest: Bools = t.longest[key] == reads
    return is_longest
