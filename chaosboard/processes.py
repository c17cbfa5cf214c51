"""The board's processes, marked by an environment variable."""

from contextlib import suppress

import psutil

from engine.host.marked import find_processes, is_alive, launch, stop
from engine.state import PART

__all__ = ["find_processes", "is_alive", "launch", "part", "stop"]


def part(process: psutil.Process) -> str:
    """The name of the board's part that the process belongs to; "" for a process of a demo system."""
    with suppress(psutil.Error):
        return process.environ().get(PART, "")
    return ""
