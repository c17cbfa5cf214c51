"""The search for a serial order of register transactions whose written values are unique.

Each read names its write. So a version must stay until all of its readers are placed, and the set of placed
transactions tells the state (Biswas and Enea, On the complexity of checking transactional consistency, 2019).
Memory and the cost of a step therefore don't grow with the number of keys.
"""

import random
import time
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

MAX_CHOICES = 256  # transactions that are considered for the next place
MAX_DEAD_ENDS = 200_000  # that are remembered


class Access(NamedTuple):
    """A transaction. A version is any number from 0, or `~key` for the initial one of a key."""

    start: int
    end: int
    reads: dict[int, int]  # key -> version
    writes: dict[int, int]


def serial_order(transactions: Sequence[Access], deadline: float, *, real_time: bool) -> list[int] | None:
    """Returns the positions of `transactions`, which are sorted by start, in an order that explains all reads.

    None where none was found, which does not prove that there is none. With `real_time`, a transaction that ended
    comes before those that began later: most stores keep that order, and it leaves few choices.
    """
    state = _State(transactions, real_time)
    dead_ends: set[int] = set()
    untried = [state.choices()]  # by place
    while len(state.placed) < len(transactions):
        if len(dead_ends) > MAX_DEAD_ENDS or time.monotonic() > deadline:
            return None
        if untried[-1]:
            state.place(untried[-1].pop())
            untried.append([] if state.name in dead_ends else state.choices())
        elif state.placed:
            dead_ends.add(state.name)
            untried.pop()
            state.unplace()
        else:
            return None
    return [i for i, _ in state.placed]


class _State:
    """The transactions that are placed, and a linked list of the others."""

    def __init__(self, transactions: Sequence[Access], real_time: bool) -> None:
        self._transactions = transactions
        self._real_time = real_time
        self._current: dict[int, int] = {}  # key -> version
        self._readers = Counter(version for t in transactions for version in t.reads.values())  # not placed
        count = len(transactions)  # also the head of the list
        self._next = [*range(1, count + 1), 0]
        self._previous = [count, *range(count)]
        dice = random.Random(0)
        self._names = [dice.getrandbits(64) for _ in transactions]
        self.name = 0  # of the set of placed transactions
        self.placed: list[tuple[int, dict[int, int]]] = []  # each with the versions that it replaced

    def choices(self) -> list[int]:
        """Returns the transactions that can come next, the most promising last."""
        transactions = self._transactions
        ready = []
        i = self._next[-1]
        first_end = transactions[i].end if i < len(transactions) else 0
        for _ in range(MAX_CHOICES):
            if i == len(transactions) or (self._real_time and transactions[i].start > first_end):
                break
            t = transactions[i]
            first_end = min(first_end, t.end)
            if self._is_ready(t):
                if all(key in t.reads or not self._readers[version] for key, version in t.writes.items()):
                    return [i]  # it makes no writer wait that did not have to, so no other choice is better
                ready.append(i)
            i = self._next[i]
        return sorted(ready, key=lambda i: -transactions[i].end)

    def _is_ready(self, t: Access) -> bool:
        """Returns whether `t` reads only current versions, and overwrites none that others must still read."""
        current = self._current
        return all(current.get(key, ~key) == version for key, version in t.reads.items()) and all(
            self._readers[current.get(key, ~key)] == (key in t.reads) for key in t.writes
        )

    def place(self, i: int) -> None:
        t = self._transactions[i]
        self.placed.append((i, {key: self._current.get(key, ~key) for key in t.writes}))
        self._current.update(t.writes)
        for version in t.reads.values():
            self._readers[version] -= 1
        self._next[self._previous[i]], self._previous[self._next[i]] = self._next[i], self._previous[i]
        self.name ^= self._names[i]

    def unplace(self) -> None:
        i, replaced = self.placed.pop()
        self._current.update(replaced)
        for version in self._transactions[i].reads.values():
            self._readers[version] += 1
        self._next[self._previous[i]] = self._previous[self._next[i]] = i
        self.name ^= self._names[i]
