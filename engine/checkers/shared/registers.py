"""Registers as columns: the values that were written and read, and the keys whose values are ambiguous."""

from typing import NamedTuple

import numpy as np

from engine.history.columns import NEVER, NONE, Bools, Columns, Ints
from engine.history.register_counts import written_values
from engine.records.calls import MISMATCH
from engine.records.samples import Outcome

NUMBER_LIMIT = 1 << 62


class Words(NamedTuple):
    """The `f` of the operations on a register."""

    read: str
    write: str
    cas: str = ""


WORDS = {
    "register": Words("read", "write"),
    "cas-register": Words("read", "write", "cas"),
    "kv": Words("get", "put"),
}


class Registers(NamedTuple):
    """Columns have one element per row of the history, except `rows` and `hard`."""

    read: Bools  # is the row an answered read?
    rows: Ints  # the rows of writes and cas that may have taken effect
    new: Ints  # the code of the value written, -1 for other operations
    old: Ints  # the code of the value that a cas expects, -1 for other operations
    hard: Bools  # by code of the key: is it unclear which write was read, or are there other operations?


def registers(c: Columns, words: Words) -> Registers:
    read = c.named(words.read) & (c.outcome == Outcome.OK)
    write = c.named(words.write) & (c.outcome != Outcome.FAIL)
    cas = c.named(words.cas) if words.cas else np.zeros(len(c), bool)
    change = write | (cas & (c.outcome != Outcome.FAIL))
    new, old = written_values(c, write, cas & change)
    rows = np.flatnonzero(change)
    return Registers(read, rows, new, old, _hard_keys(c, words, read, cas, new, rows))


def scaled_times(c: Columns, blocks: int) -> tuple[Ints, Ints, int]:
    """Returns the starts and ends as small numbers, and a bound above all of them.

    Starts are even and ends odd, so that an end equals no start: operations that touch are concurrent. The numbers
    are so small that the bound times the number of keys and `blocks` fits into 64 bits.
    """
    if not len(c):
        return c.invoked, c.completed, 4
    has_end = (c.outcome == Outcome.OK) & (c.completed != NEVER)
    first = int(c.invoked.min())
    last = int(max(c.invoked.max(), np.where(has_end, c.completed, first).max()))
    start = c.invoked - first
    end = np.where(has_end, c.completed, last + 1) - first
    span = last - first + 1
    if span * 2 + 6 > NUMBER_LIMIT // (len(c.keys) + blocks + 1):
        ranks = np.unique(np.concatenate([start, end]), return_inverse=True)[1].ravel()
        start, end = np.split(ranks, 2)
        span = int(ranks.max()) + 1
    return 2 * start + 2, 2 * end + 3, 2 * span + 6


def _hard_keys(c: Columns, words: Words, read: Bools, cas: Bools, new: Ints, rows: Ints) -> Bools:
    """Marks the keys that only a search can judge: those with ambiguous values or other operations."""
    hard = np.zeros(len(c.keys), bool)
    if others := c.names() - {*words}:
        hard[c.key[c.named(*others) & (c.outcome != Outcome.FAIL)]] = True
    if c.values.opaque:  # equal lists or objects have different codes
        opaque = np.zeros(len(c.values), bool)
        opaque[c.values.opaque] = True
        hard[c.key[read & opaque[c.result]]] = True
        hard[c.key[rows[opaque[new[rows]]]]] = True
    hard[c.key[rows[new[rows] == NONE]]] = True
    hard[c.key[cas & (c.outcome == Outcome.FAIL) & (c.error == c.errors.known(MISMATCH))]] = True
    if len(rows) and np.bincount(new[rows]).max() > 1:  # some value is written twice, maybe to one key
        pairs = c.key[rows] * len(c.values) + new[rows]
        order = np.argsort(pairs, kind="stable")
        again = pairs[order][1:] == pairs[order][:-1]
        hard[c.key[rows[order[1:][again]]]] = True
    return hard
