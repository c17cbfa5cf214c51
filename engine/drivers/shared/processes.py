"""What the drivers of this host's processes share."""

import time
from collections.abc import Callable

import psutil

from engine.host import processes
from engine.records.causes import Cause


def wait_until(done: Callable[[], object], seconds: float, interval: float = 0.01) -> bool:
    """Polls `done` every `interval` seconds, and returns whether it became true within `seconds`.

    A `done` that uses much CPU time is polled less often, to leave the processor to the node.
    """
    end, used = time.monotonic() + seconds, time.thread_time()
    while not done():
        if time.monotonic() > end:
            return False
        time.sleep(max(interval, 3 * (time.thread_time() - used)))
        used = time.thread_time()
    return True


def not_running(detail: str = "") -> str:
    """Returns the status text "not running", followed by the detail if there is one."""
    return f"{Cause.NOT_RUNNING}: {detail}" if detail else Cause.NOT_RUNNING.value


def why_not_working(process: processes.Identity) -> str:
    """Returns `not running` or `paused`, or "" if the process runs."""
    word = processes.status(process)
    if word == "gone":
        return not_running()
    return "paused" if word == psutil.STATUS_STOPPED or processes.is_frozen(process["pid"]) else ""
