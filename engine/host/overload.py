"""Measures whether this host has far more work than processors, or gives chaosboard too little of them."""

import os
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from engine.errors import EngineError
from engine.formats import text
from engine.host.control_groups import hierarchies

SETTING = "CHAOSBOARD_MAX_LOAD"
MAX_LOAD = 5.0  # runnable threads for each core
MAX_HELD_UP = 0.5  # share of the time in which chaosboard was throttled, or waited for a processor


@dataclass(frozen=True)
class Overload:
    """`start` and `end` are monotonic ns, and `text` is the evidence, as in `load 15 on 2 cores`."""

    start: int
    end: int
    text: str


class _Counters(NamedTuple):
    """The monotonic time, and how long chaosboard has waited for a processor and was throttled, all in ns."""

    now: int
    waited: int
    throttled: int


class Gauge:
    """Detects overload, for use in one thread. It counts runnable threads, since the kernel's load average lags by a
    minute.
    """

    def __init__(self) -> None:
        self._limit = _max_load()
        self._group: Path | None = None
        with suppress(EngineError):
            self._group = hierarchies.group_directory(os.getpid(), "cpu")
        self._before = self._counters()
        self._loads: list[int] = []

    def sample(self) -> None:
        self._loads.append(runnable())

    def read(self) -> Overload | None:
        """Returns the overload since the previous call, if there was one."""
        self.sample()
        before, after, loads = self._before, self._counters(), self._loads
        self._before, self._loads = after, []
        if self._limit is None:
            return None
        load, cores, elapsed = sum(loads) / len(loads), os.cpu_count() or 1, max(after.now - before.now, 1)
        throttled = min((after.throttled - before.throttled) / elapsed, 1.0)
        waited = (after.waited - before.waited) / elapsed
        if throttled >= MAX_HELD_UP:
            evidence = f"chaosboard was throttled {throttled:.0%} of the time"
        elif load >= self._limit * cores:
            evidence = f"load {load:.0f} on {text.count(cores, 'core')}"
        elif waited >= MAX_HELD_UP:
            evidence = f"chaosboard waited for a processor {waited:.0%} of the time"
        else:
            return None
        return Overload(before.now, after.now, evidence)

    def _counters(self) -> _Counters:
        schedule = _fields(Path("/proc/thread-self/schedstat"))
        fields = _fields(self._group / "cpu.stat") if self._group else []
        group = dict(zip(fields[::2], fields[1::2], strict=True))
        throttled = int(group.get("throttled_time", 0)) + 1000 * int(group.get("throttled_usec", 0))  # v1, v2
        return _Counters(time.monotonic_ns(), int(schedule[1]) if schedule else 0, throttled)


def runnable() -> int:
    """Returns how many other threads of this host run or wait for a processor now."""
    fields = _fields(Path("/proc/loadavg"))
    return max(int(fields[3].partition("/")[0]) - 1, 0) if fields else 0


def runnable_in(pids: Iterable[int]) -> int:
    """Returns how many threads of these processes run or wait for a processor now."""
    count = 0
    for pid in pids:
        with suppress(OSError):  # it has ended
            for thread in Path(f"/proc/{pid}/task").iterdir():
                count += (thread / "stat").read_bytes().rpartition(b") ")[2].startswith(b"R")
    return count


def _fields(file: Path) -> list[str]:
    try:
        return file.read_text().split()
    except OSError:  # not every kernel has it
        return []


def _max_load() -> float | None:
    """Returns the configured limit of runnable threads per core, or None if the check is off."""
    value = os.environ.get(SETTING, "").strip() or str(MAX_LOAD)
    if value == "off":
        return None
    with suppress(ValueError):
        if float(value) > 0:
            return float(value)
    raise EngineError(f"{SETTING} is {value!r}.", "Set it to a number above 0, such as 5, or to off.")
