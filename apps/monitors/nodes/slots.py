"""The figures of one node in a short time. A bucket stores them as {node: {second: [field, …]}}."""

from collections.abc import Sequence
from itertools import zip_longest
from typing import Any, NamedTuple, TypeVar

from apps.monitors.models import Bucket

WIDTHS = {Bucket.Span.MINUTE: 10, Bucket.Span.HOUR: 3600}  # seconds of a slot, by the span of its bucket
T = TypeVar("T", int, float)


class Slot(NamedTuple):
    """A node's figures in a short time, None where not measured. The rare ones come last, to save space."""

    memory: int | None = None  # bytes, the highest
    millicores: int = 0  # the sum of `cpu_samples`
    cpu_samples: int = 0
    lag: int | None = None  # bytes, the highest
    memory_limit: int | None = None
    cpu_limit: float | None = None
    restarts: int = 0

    @property
    def cpu(self) -> float | None:
        """Returns the average CPU use in cores."""
        return round(self.millicores / self.cpu_samples / 1000, 4) if self.cpu_samples else None

    @classmethod
    def merge(cls, slots: Sequence[Sequence[Any]]) -> "Slot":
        """Returns one slot for the time of all these slots, which may be in their stored form."""
        memory, millicores, cpu_samples, lag, memory_limit, cpu_limit, restarts = zip_longest(_EMPTY, *slots)
        return cls(
            _highest(memory),
            _sum(millicores),
            _sum(cpu_samples),
            _highest(lag),
            _highest(memory_limit),
            _highest(cpu_limit),
            _sum(restarts),
        )

    def to_stored(self) -> Sequence[Any]:
        """Returns the fields as a list, without the empty ones at the end."""
        fields = list(self)
        while fields and fields[-1] == _EMPTY[len(fields) - 1]:
            fields.pop()
        return fields


_EMPTY = Slot()


def _highest(values: Sequence[T | None]) -> T | None:
    return max([value for value in values if value is not None], default=None)


def _sum(values: Sequence[int | None]) -> int:
    return sum(filter(None, values))
