"""What the drivers of this host's processes share."""

import time
from collections.abc import Callable

import psutil

from engine.host import processes
from engine.records.causes import Cause


def wait_until(done: Callable[[], object], seconds: float, interval: float = 0.01) -> bool:
    """Whether `done` came true in time; it is asked every `interval` seconds.

    A question that reads all processes is asked less often, so that it leaves the processor to the node.
    """
    end, used = time.monotonic() + seconds, time.thread_time()
    while not done():
        if time.monotonic() > end:
            return False
        time.sleep(max(interval, 3 * (time.thread_time() - used)))
        used = time.thread_time()
    return True


def not_running(detail: str = "") -> str:
    """The answer of `why_not_running` for a node without a process."""
    return f"{Cause.NOT_RUNNING}: {detail}" if detail else Cause.NOT_RUNNING.value


def why_not_working(process: processes.Identity) -> str:
    """Returns `not running` or `paused`, or "" if the process runs."""
    word = processes.status(process)
    if word == "gone":
        return not_running()
    return "paused" if word == psutil.STATUS_STOPPED or processes.is_frozen(process["pid"]) else ""
