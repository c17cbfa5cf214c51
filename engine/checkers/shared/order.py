"""A linearization of a register's operations, built from its zones: for a replay to confirm, even for long histories.

Where `zones` finds no violation, forward zones do not overlap, and each backward zone has a moment outside of all
forward ones, at which its whole cluster can take effect. Clusters that cas operations connect share one zone.
"""

from collections.abc import Sequence

import numpy as np

from engine.checkers.shared.replay import Step
from engine.checkers.shared.zones import roots
from engine.history.columns import NEVER, Bools, Ints


def candidate_order(steps: Sequence[Step]) -> list[int] | None:
    """Proposes an order of the steps' positions. Returns None unless all are reads, writes and cas of unique values.

    The result is a candidate: only a replay shows whether it is a linearization.
    """
    made = _clusters(steps)
    if made is None:
        return None
    cluster, parent = made
    start, end = _ranks(steps)
    start = 2 * start
    end = np.where([step.optional for step in steps], NEVER, 2 * end + 1)
    exists = _find_existing_values(cluster, parent, end)
    root, depth = roots(np.where(exists, parent, -1))
    if (root[exists] < 0).any():
        return None
    is_taken = exists[cluster]
    block = root[cluster]
    first_end = np.full(len(parent), NEVER, np.int64)
    last_start = np.full(len(parent), -1, np.int64)
    np.minimum.at(first_end, block[is_taken], end[is_taken])
    np.maximum.at(last_start, block[is_taken], start[is_taken])
    first_end[0] = -1  # the initial value was written before all others
    moment = _moments(first_end, last_start)
    is_read = np.array([step.call[0] == "read" for step in steps], bool)
    is_forward = first_end < last_start
    in_order = np.lexsort((start, is_read, depth[cluster], block, is_forward[block], moment[block]))
    return [int(i) for i in in_order[is_taken[in_order]]]


def _clusters(steps: Sequence[Step]) -> tuple[Ints, Ints] | None:
    """Numbers the values. Returns each step's value, and for each value the one that its cas replaced, or -1.

    Number 0 is the initial value. Returns None for other operations, or if a value is written twice.
    """
    numbers: dict[object, int] = {None: 0}
    written: set[object] = set()
    expected: dict[object, object] = {}  # by the new value of a cas
    for step in steps:
        f, value = step.call[0], step.call[-1]
        if f not in ("read", "write", "cas") or (f != "read" and (value in written or value is None)):
            return None
        if f != "read":
            written.add(value)
        if f == "cas":
            expected[value] = step.call[1]
            numbers.setdefault(step.call[1], len(numbers))
        numbers.setdefault(value, len(numbers))
    parent = np.full(len(numbers), -1, np.int64)
    for value, old in expected.items():
        parent[numbers[value]] = numbers[old]
    return np.array([numbers[step.call[-1]] for step in steps], np.int64), parent


def _find_existing_values(cluster: Ints, parent: Ints, end: Ints) -> Bools:
    """Marks the values that were acknowledged or read, and their ancestors. Others may never have existed."""
    exists = np.zeros(len(parent), bool)
    exists[0] = True
    exists[cluster[end != NEVER]] = True
    fresh = np.flatnonzero(exists)
    while len(fresh):
        fresh = np.unique(parent[fresh])
        fresh = fresh[fresh >= 0]
        fresh = fresh[~exists[fresh]]
        exists[fresh] = True
    return exists


def _ranks(steps: Sequence[Step]) -> tuple[Ints, Ints]:
    """Returns the steps' starts and ends as ranks among all times."""
    times = np.array([step.start for step in steps] + [step.end for step in steps], np.int64)
    ranks = np.unique(times, return_inverse=True)[1].ravel()
    return ranks[: len(steps)], ranks[len(steps) :]


def _moments(first_end: Ints, last_start: Ints) -> Ints:
    """Returns when each block of operations takes effect: a forward zone at its first end, a backward one outside all
    forward ones.
    """
    is_forward = first_end < last_start
    forward = np.flatnonzero(is_forward)
    forward = forward[np.argsort(first_end[forward])]
    moment = np.where(is_forward, first_end, last_start)
    if len(forward):
        container = forward[np.maximum(np.searchsorted(first_end[forward], last_start) - 1, 0)]
        is_inside = ~is_forward & (first_end[container] < last_start) & (last_start < last_start[container])
        moment[is_inside] = last_start[container[is_inside]]
    return moment
