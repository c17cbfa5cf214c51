"""The base of workloads on many objects: the choice of the next object, and the share of reads."""

import bisect
import itertools
from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from typing import ClassVar

from engine.history import History, Op, register_counts
from engine.parameters import param
from engine.workloads import Counts, Workload


@dataclass(frozen=True)
class Keyed(Workload):
    """The base of workloads on many objects."""

    keys: int = param(20, help="Number of keys.", least=1, most=100_000)
    spread: str = param(
        "uniform",
        choices=("uniform", "zipf"),
        help="Distribution over the keys: uniform or zipf.",
    )
    reads: float = param(0.5, unit="share", help="Share of reads.", least=0, most=0.99)

    def objects(self) -> tuple[str, ...]:
        return tuple(f"k{n}" for n in range(self.keys))

    def chooser(self, dice: Random) -> Callable[[], str]:
        """Returns a function that picks the key of the next operation, uniformly or by Zipf's law."""
        names = self.objects()
        if self.spread == "uniform":
            return lambda: names[int(dice.random() * len(names))]
        cumulative = list(itertools.accumulate(1 / (n + 1) for n in range(len(names))))
        return lambda: names[bisect.bisect(cumulative, dice.random() * cumulative[-1], hi=len(names) - 1)]

    def lost_writes(self, history: History) -> list[Op]:
        rows = register_counts.last_reads(history.columns, self.READ, self.WRITES)[1]
        return [] if rows is None else history.at(rows)

    def overwritten(self, history: History) -> int:
        counts, lost = self.counts(history), self.lost_writes(history)
        intact_keys = (counts["read_back"] or 0) - len({op.key for op in lost})
        return (counts["acknowledged"] or 0) - len(lost) - intact_keys

    def counts(self, history: History) -> Counts:
        return register_counts.counts(history.columns, self.READ, self.WRITES)

    READ: ClassVar[str] = "read"
    WRITES: ClassVar[tuple[str, ...]] = ("write",)
