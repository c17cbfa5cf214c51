"""The changes to registers: the values they wrote, and how many were acknowledged, failed, unknown or lost."""

import numpy as np

from engine.history.columns import NEVER, NONE, Bools, Columns, Ints
from engine.records.samples import Outcome


def tally(c: Columns, changes: tuple[str, ...]) -> dict[str, int | None]:
    """Counts the changes by their outcome, without `read_back` and `lost`. `changes` has their `f`."""
    outcomes = np.bincount(c.outcome[c.named(*changes)], minlength=3).tolist()
    return {
        "attempted": sum(outcomes),
        "acknowledged": outcomes[Outcome.OK],
        "failed": outcomes[Outcome.FAIL],
        "unknown": outcomes[Outcome.INFO],
        "read_back": None,
        "lost": None,
    }


def counts(c: Columns, read: str, changes: tuple[str, ...]) -> dict[str, int | None]:
    """Counts the changes by outcome, and the lost ones if each register was read after its last change.

    An acknowledged change is lost where the last read gives the value of a change that had ended before the
    lost one began: with unique values nothing else can have brought that value back. `read_back` is the number
    of registers that were read at the end.
    """
    read_back, lost = last_reads(c, read, changes)
    return tally(c, changes) | {"read_back": read_back, "lost": None if lost is None else len(lost)}


def last_reads(c: Columns, read: str, changes: tuple[str, ...]) -> tuple[int | None, Ints | None]:
    """Returns how many registers were read at the end, and the rows of lost changes. None means unknown."""
    written = np.flatnonzero(c.named(*changes) & (c.outcome != Outcome.FAIL))
    acknowledged = written[c.outcome[written] == Outcome.OK]
    reads = np.flatnonzero(c.named(read) & (c.outcome == Outcome.OK))
    last_end = np.full(len(c.keys), -1, np.int64)  # by key: the end of its last acknowledged change
    np.maximum.at(last_end, c.key[acknowledged], c.completed[acknowledged])
    last_read = np.full(len(c.keys), -1, np.int64)  # by key: the row of its last read
    last_read[c.key[reads]] = reads  # rows are in the order of their calls, so the last assignment stays
    keys = np.unique(c.key[acknowledged])
    if not len(keys) or (last_read[keys] < 0).any() or (c.invoked[last_read[keys]] <= last_end[keys]).any():
        return None, None
    return len(keys), _lost_rows(c, written, acknowledged, last_read)


def _lost_rows(c: Columns, written: Ints, acknowledged: Ints, last_read: Ints) -> Ints | None:
    """Returns the rows of the lost changes, or None if the values don't tell which change was read."""
    if c.named("append").any():
        return None  # the value after an append depends on the one before
    cas = c.named("cas")
    new, _ = written_values(c, ~cas, cas)  # may add values to the table
    pairs = c.key[written] * len(c.values) + new[written]
    order = np.argsort(pairs, kind="stable")
    if (np.diff(pairs[order]) == 0).any():
        return None  # a value was written twice
    keys = np.flatnonzero(last_read >= 0)
    result = c.result[last_read[keys]]
    wanted = keys * len(c.values) + result
    at = np.minimum(np.searchsorted(pairs[order], wanted), len(order) - 1)
    is_written = pairs[order][at] == wanted
    if (~is_written & (result != NONE)).any():
        return None  # a value that nobody wrote: the checkers report it
    # by key: the end of the change that was read at the end
    read_end = np.full(len(last_read), NEVER, np.int64)
    source = written[order[at]]
    # A change with an unknown outcome may take effect at any later time.
    source_end = np.where(c.outcome[source] == Outcome.OK, c.completed[source], NEVER)
    read_end[keys] = np.where(is_written, source_end, -1)
    lost: Ints = acknowledged[c.invoked[acknowledged] > read_end[c.key[acknowledged]]]
    return lost


def written_values(c: Columns, write: Bools, cas: Bools) -> tuple[Ints, Ints]:
    """Returns by row the code of the value written, and of the value that a cas expects, or else -1.

    `write` and `cas` are the rows of these operations. The values of a malformed cas are null.
    """
    new = np.where(write, c.value, -1)
    expected = np.full(len(c), -1, np.int64)
    for row in np.flatnonzero(cas).tolist():
        pair = c.values.values[c.value[row]]
        if not isinstance(pair, list | tuple) or len(pair) != 2:
            pair = (None, None)
        expected[row], new[row] = map(c.values.code, pair)
    return new, expected
