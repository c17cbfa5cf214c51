"""Monotonic time for measurements, and an anchor that relates it to wall-clock time."""

import ctypes
import os
import struct
import sys
import time
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache

NS = 1_000_000_000
now_ns = time.monotonic_ns


@dataclass(frozen=True)
class Anchor:
    """One instant on both clocks."""

    monotonic_ns: int
    wall_ns: int

    def iso(self, monotonic_ns: int) -> str:
        """The wall time of a monotonic time, as ISO 8601 in UTC."""
        wall = self.wall_ns + monotonic_ns - self.monotonic_ns
        return datetime.fromtimestamp(wall / NS, UTC).isoformat(timespec="milliseconds")


def wall(monotonic: float) -> float:
    """Converts monotonic seconds to epoch seconds, by the wall clock as it is set now."""
    return time.time() + monotonic - time.monotonic()


def monotonic(wall: float) -> float:
    """Converts epoch seconds to monotonic seconds, by the wall clock as it is set now."""
    return time.monotonic() + wall - time.time()


def anchor() -> Anchor:
    """Reads both clocks together, and keeps the quickest of a few tries, since a preemption in between falsifies one."""
    tries = []
    for _ in range(5):
        before, wall, after = now_ns(), time.time_ns(), now_ns()
        tries.append((after - before, Anchor((before + after) // 2, wall)))
    return min(tries, key=lambda t: t[0])[1]


def hurry() -> bool:
    """Asks the kernel to run this process and its children before others; returns whether it may (as root).

    For the prober, because a check that this machine delays would look like a slow target; and for healing.
    """
    try:
        os.setpriority(os.PRIO_PROCESS, 0, -15)
    except (PermissionError, AttributeError):
        return False
    return True


def timer_fd(first_ns: int, every_ns: int) -> int | None:
    """Creates a timer descriptor that turns readable at `first_ns`, and then every `every_ns` unless that is 0.

    Event loops round their timers to a millisecond; the kernel does not. None where there is no
    timerfd. (`os.timerfd_create` came with Python 3.13.)
    """
    if not sys.platform.startswith("linux"):
        return None
    fd: int = _libc().timerfd_create(time.CLOCK_MONOTONIC, os.O_NONBLOCK | os.O_CLOEXEC)
    if fd < 0:
        return None
    if not set_timer(fd, first_ns, every_ns):
        os.close(fd)
        return None
    return fd


def set_timer(fd: int, first_ns: int, every_ns: int = 0) -> bool:
    """Sets the timer of a `timer_fd` again; returns whether the kernel took it."""
    times = struct.pack("qqqq", every_ns // NS, every_ns % NS, first_ns // NS, first_ns % NS)
    absolute = 1
    return bool(_libc().timerfd_settime(fd, absolute, times, None) >= 0)


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)
