"""The base of workloads of transactions on several objects."""

import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Any, ClassVar

from engine.formats.text import count
from engine.history import History, register_counts
from engine.parameters import param
from engine.records.calls import Call
from engine.workloads import Counts, Workload


@dataclass(frozen=True)
class Transactions(Workload):
    """The base of workloads of transactions."""

    WRITE: ClassVar[str]

    keys: int = param(10, help="Number of keys in use at a time.", least=1, most=1000)
    most_steps: int = param(4, help="Maximum number of reads and writes per transaction.", least=1, most=20)
    reads: float = param(0.5, unit="share", help="Share of reads.", least=0, most=0.99)
    writes_a_key: int = param(
        64,
        help="How many times a key is written before the workload moves on to a new key.",
        least=1,
        most=10_000,
    )

    def action(self) -> str:
        return f"make transactions on {count(self.keys, 'object')}"

    def calls(self, dice: Random) -> Iterator[Call]:
        """Yields random transactions, and replaces each key once it was written `writes_a_key` times."""
        active = list(range(self.keys))
        new_keys = itertools.count(self.keys)
        written: dict[int, int] = {}  # writes by key
        while True:
            steps: list[Any] = []
            for _ in range(dice.randint(1, self.most_steps)):
                place = dice.randrange(self.keys)
                key = active[place]
                if dice.random() < self.reads:
                    steps.append(["r", f"k{key}", None])
                    continue
                written[key] = written.get(key, 0) + 1
                steps.append([self.WRITE, f"k{key}", written[key]])
                if written[key] >= self.writes_a_key:
                    active[place] = next(new_keys)
            yield Call("txn", steps)

    def is_write(self, call: Call) -> bool:
        return any(f == self.WRITE for f, _, _ in call.value)

    def read_of(self, write: Call) -> Call:
        return Call("txn", [["r", self._last_write_step(write)[1], None]])

    def shows(self, write: Call, answer: Any) -> bool:
        """Returns whether the answer has the last value that the transaction `write` wrote."""
        ((_, _, read),) = answer
        return self._last_write_step(write)[2] in (read if isinstance(read, list) else [read])

    def _last_write_step(self, write: Call) -> list[Any]:
        step: list[Any] = next(step for step in reversed(write.value) if step[0] == self.WRITE)
        return step

    def counts(self, history: History) -> Counts:
        return register_counts.tally(history.columns, ("txn",))
