"""What the rows of a timeline share: the time axis, and the bands of the faults."""

from collections.abc import Sequence
from typing import NamedTuple

from apps import axis
from engine.judge.result import Fault

WIDTH = 1000  # of a strip's viewBox
WINDOW = (-20, 120)  # beyond the edges, so that only its sides show


class Scale(NamedTuple):
    """A time axis from second 0 to `end`."""

    end: float

    def x(self, at: float) -> float:
        return round(at / self.end * WIDTH, 1)

    def percent(self, at: float) -> str:
        return axis.percent(at / self.end * 100)

    def box(self, start: float, stop: float, top: int, height: int) -> str:
        return f"M{self.x(start)} {top}h{max(self.x(stop - start), 1)}v{height}H{self.x(start)}z"

    def windows(self, faults: Sequence[Fault], now: float) -> str:
        return "".join(self.box(fault.injected_at, fault_end_time(fault) or now, *WINDOW) for fault in faults)

    def rollbacks(self, faults: Sequence[Fault], now: float) -> str:
        return "".join(self.box(f.healing_at, f.healed_at or now, *WINDOW) for f in faults if f.healing_at)


def fault_end_time(fault: Fault) -> float | None:
    """Returns when the fault really ended, or else when its rollback began. It is None if that failed."""
    return fault.healed_at and (fault.ended_at or fault.healing_at or fault.healed_at)
