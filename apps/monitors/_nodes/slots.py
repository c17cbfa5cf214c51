"""The figures of one node in a short time. A bucket stores them as {node: {second: [field, …]}}."""

from collections.abc import Sequence
from typing import Any, NamedTuple, TypeVar

from apps.monitors.models import Bucket

WIDTHS = {Bucket.Span.MINUTE: 10, Bucket.Span.HOUR: 3600}  # seconds of a slot, by the span of its bucket
T = TypeVar("T", int, float)


class Slot(NamedTuple):
    """A figure that was not measured is None. The rarer ones come last, so that they are seldom stored."""

    memory: int | None = None  # bytes, the highest
    millicores: int = 0  # the sum of `cpu_samples`
    cpu_samples: int = 0
    lag: int | None = None  # bytes, the highest
    memory_limit: int | None = None
    cpu_limit: float | None = None
    restarts: int = 0

    @property
    def cpu(self) -> float | None:
        """Cores, on average."""
        return round(self.millicores / self.cpu_samples / 1000, 4) if self.cpu_samples else None

    def merged(self, other: "Slot") -> "Slot":
        return Slot(
            _highest(self.memory, other.memory),
            self.millicores + other.millicores,
            self.cpu_samples + other.cpu_samples,
            _highest(self.lag, other.lag),
            _highest(self.memory_limit, other.memory_limit),
            _highest(self.cpu_limit, other.cpu_limit),
            self.restarts + other.restarts,
        )

    def stored(self) -> Sequence[Any]:
        """The fields without the empty ones at the end."""
        fields = list(self)
        while fields and fields[-1] == _EMPTY[len(fields) - 1]:
            fields.pop()
        return fields


_EMPTY = Slot()


def _highest(first: T | None, second: T | None) -> T | None:
    if first is None or second is None:
        return second if first is None else first
    return max(first, second)
