"""What ends a fault before its duration is over."""

import re
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import ClassVar

from engine.formats import units
from engine.formats.text import count

# The conditions without a number, and their fields
WORDS = {
    "detected": "detected",
    "steady": "steady",
    "new leader": "new_leader",
    "discarded": "discarded",
    "healthy": "healthy",
    "looked up": "looked_up",
    "closed loop": "closed_loop",
    "replaced": "replaced",
    "recovered": "recovered",
}
NOUNS = {
    "pass": "passes",
    "passes": "passes",
    "good pass": "good_passes",
    "good passes": "good_passes",
    "timeout": "timeouts",
    "timeouts": "timeouts",
    "call": "calls",
    "calls": "calls",
    "write": "writes",
    "writes": "writes",
}
MAX_COUNT = 1_000_000
_TIME = re.compile(r"(at most )?((?:[0-9.]+ ?(?:ms|s|min|m|h|d) ?)+)")


@dataclass(frozen=True)
class Until:
    """`2s, 10 passes, detected`: the fault ends when all of these hold. Each counts from when it became active."""

    key: ClassVar[str] = "until"
    seconds: float = 0.0
    passes: int = 0  # of each journey, which began and ended; without journeys, checks of each probe
    timeouts: int = 0  # calls that the caller gave up, while none waits longer than those did
    detected: bool = False  # where a journey fails, a probe of its service has failed too
    steady: bool = False  # the steady state has held for `recovery.stable`
    new_leader: bool = False  # a node without the fault leads
    calls: int = 0  # that the fault has hit; `passes` and `detected` then count from the first of them
    at_most: float = 0.0  # seconds after its first hit at which the fault ends, whatever the others say
    discarded: bool = False  # the caller has closed the silent connections that it used, or does without them
    good_passes: int = 0  # the latest passes of each journey, which all succeeded
    healthy: bool = False  # the latest checks of the target have passed; `at most` waits for that too
    looked_up: bool = False  # the caller has looked up the name that the fault has moved
    writes: int = 0  # of the workload, which nodes without the fault have acknowledged
    closed_loop: bool = False  # `passes` follow each other at once, and `seconds` apply only on a suspicion
    replaced: bool = False  # the nodes that it ended work again; `writes` then count from there, on any node
    recovered: bool = False  # users have recovered under the fault, or the limit on that time has passed

    @classmethod
    @lru_cache(256)  # a plan reads the same few texts for each of its faults
    def read(cls, text: str) -> "Until":
        """Parses conditions such as `2s, 10 passes`. Raises ValueError if a part of `text` is no condition."""
        until = cls()
        for part in (" ".join(part.split()) for part in text.split(",")):
            number, _, noun = part.partition(" ")
            if part in WORDS:
                until = replace(until, **{WORDS[part]: True})
            elif noun in NOUNS and re.fullmatch(r"[0-9]{1,7}", number) and 0 < int(number) <= MAX_COUNT:
                until = replace(until, **{NOUNS[noun]: int(number)})  # type: ignore[arg-type]  # all are counts
            elif (time := _TIME.fullmatch(part)) and (seconds := units.parse(time[2], "duration")):
                until = replace(until, at_most=seconds) if time[1] else replace(until, seconds=seconds)
            else:
                raise ValueError(
                    f"{part!r} is not a condition. Use 2s, 5 calls, 10 passes, 3 timeouts, 20 writes, "
                    f"{', '.join(WORDS)}, at most 10s."
                )
        return until

    def text(self) -> str:
        parts = [
            self.seconds and units.show(self.seconds, "duration"),
            self.calls and count(self.calls, "call").replace(",", ""),
            self.passes and f"{self.passes} {'pass' if self.passes == 1 else 'passes'}",
            self.good_passes and f"{self.good_passes} good {'pass' if self.good_passes == 1 else 'passes'}",
            self.timeouts and count(self.timeouts, "timeout").replace(",", ""),
            self.writes and count(self.writes, "write").replace(",", ""),
            *(word for word, name in WORDS.items() if getattr(self, name)),
            self.at_most and f"at most {units.show(self.at_most, 'duration')}",
        ]
        return ", ".join(part for part in parts if part)
