"""Waiting for a lock that another process holds, but never without end."""

import fcntl
import os
import time
from contextlib import suppress
from pathlib import Path
from typing import IO

from engine.errors import EngineError
from engine.host.processes import identity, status

POLL_INTERVAL = 0.02  # seconds


def wait(file: IO[str], timeout: float) -> bool:
    """Takes the lock on `file`, and returns whether that succeeded within `timeout` seconds.

    It gives up at once where the holder cannot release the lock or has no business with it: it is stopped, or belongs to
    another user.
    """
    end = time.monotonic() + timeout
    while True:
        with suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        if time.monotonic() > end or any(_is_foreign_or_stopped(pid) for pid in holders(file)):
            return False
        time.sleep(POLL_INTERVAL)


def holders(file: IO[str]) -> list[int]:
    """The pids of the processes that took the lock on `file`; empty where the kernel does not tell."""
    this = os.fstat(file.fileno())
    place = f"{os.major(this.st_dev):02x}:{os.minor(this.st_dev):02x}:{this.st_ino}"
    with suppress(OSError):
        lines = [line.split() for line in Path("/proc/locks").read_text().splitlines()]
        return [int(line[4]) for line in lines if line[1:2] == ["FLOCK"] and line[5] == place]
    return []


def is_stopped(pid: int) -> bool:
    """Returns whether a signal such as SIGSTOP has stopped the process."""
    with suppress(EngineError):
        return status(identity(pid)) == "stopped"
    return False


def _is_foreign_or_stopped(pid: int) -> bool:
    with suppress(OSError):
        return os.stat(f"/proc/{pid}").st_uid not in (0, os.geteuid()) or is_stopped(pid)
    return False
