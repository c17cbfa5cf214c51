"""When a fault is active within its duration: on and off in a pulse, or at random moments."""

import math
import random
import re
from dataclasses import dataclass
from typing import ClassVar

from engine.formats import units

MAX_WINDOWS = 200  # periods in which one step is active


@dataclass(frozen=True)
class Pulse:
    """`2s on, 3s off`: active for `on` seconds, healed for `off` seconds, and so on."""

    key: ClassVar[str] = "pulse"
    on: float
    off: float

    @classmethod
    def read(cls, text: str, duration: float) -> "Pulse":
        """Parses `2s on, 3s off`. Raises ValueError if it is no pulse, or repeats too often in `duration` seconds."""
        match = re.fullmatch(r"\s*(\S+)\s+on,?\s+(\S+)\s+off\s*", text)
        if not match:
            raise ValueError(f"{text!r} is not a pulse; write it like 2s on, 3s off")
        pulse = cls(units.parse(match[1], "duration"), units.parse(match[2], "duration"))
        if pulse.on < 0.001 or pulse.off < 0.001:
            raise ValueError("both parts of a pulse must last at least 1ms")
        if (times := pulse.repetitions(duration)) > MAX_WINDOWS:
            raise ValueError(f"Repeats {times:,} times. Use at most {MAX_WINDOWS}.")
        return pulse

    def text(self) -> str:
        return f"{units.show(self.on, 'duration')} on, {units.show(self.off, 'duration')} off"

    def repetitions(self, duration: float) -> int:
        return max(math.ceil(round(duration / (self.on + self.off), 6)), 1)

    def windows(self, duration: float, dice: random.Random) -> list[tuple[float, float]]:
        """Returns the (start, length) of each `on` part within `duration` seconds. The last may be cut short."""
        whole = self.on + self.off
        starts = [i * whole for i in range(self.repetitions(duration))]
        return [(start, min(self.on, duration - start)) for start in starts]


@dataclass(frozen=True)
class Moments:
    """`3 of 2s`: active three times for two seconds each, at random moments that never overlap."""

    key: ClassVar[str] = "moments"
    count: int
    each: float

    @classmethod
    def read(cls, text: str, duration: float) -> "Moments":
        """Parses `3 of 2s`. Raises ValueError if it names no moments, or they don't fit into `duration` seconds."""
        match = re.fullmatch(r"\s*(\d+)\s+of\s+(\S+)\s*", text)
        if not match or not 1 <= int(match[1]) <= MAX_WINDOWS:
            raise ValueError(
                f"{text!r} is not a valid value for moments; write it like 3 of 2s (at most {MAX_WINDOWS})"
            )
        moments = cls(int(match[1]), units.parse(match[2], "duration"))
        if moments.each < 0.001:
            raise ValueError("a moment must last at least 1ms")
        if moments.count * moments.each > duration:
            raise ValueError(f"{moments.text()} do not fit into {units.show(duration, 'duration')}")
        return moments

    def text(self) -> str:
        return f"{self.count} of {units.show(self.each, 'duration')}"

    def windows(self, duration: float, dice: random.Random) -> list[tuple[float, float]]:
        """Returns the (start, length) of each moment, in order. The same dice give the same moments."""
        spare = duration - self.count * self.each
        gaps = sorted(dice.uniform(0.0, spare) for _ in range(self.count))
        return [(gap + i * self.each, self.each) for i, gap in enumerate(gaps)]
