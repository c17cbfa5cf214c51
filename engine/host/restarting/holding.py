"""Keeping the successors of a process from running, for as long as this process lives.

A successor is held as soon as it is started, before it listens: its supervisor sees a program that starts slowly, and
does not give it up. It is held by ptrace(2), so that the kernel lets it go on when this process ends, however it ends.
One that listens already is killed, and so is one that cannot be held.
"""

import contextlib
import ctypes
import os
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

from engine.errors import Unreachable
from engine.host import processes
from engine.host.restarting import successors
from engine.host.restarting.successors import Place
from engine.runtime.clock import hurry

POLL_INTERVAL = 0.005  # seconds between two looks at what the supervisor started
SEARCH_INTERVAL = 0.25  # seconds between two searches for successors that it did not start
REST = 9  # a look is followed by a pause so many times as long: a supervisor may have many descendants
MAX_REST = 0.05  # seconds
STOP_TIMEOUT = 0.5  # seconds for a process to be held
_SEIZE, _INTERRUPT, _WALL = 0x4206, 0x4207, 0x40000000  # ptrace(2), waitpid(2)


def keep_down(place: Place, alive: Callable[[], bool]) -> None:
    """Holds or kills each process that starts in the place of the ended one, while `alive()`."""
    searched = rests_until = 0.0

    def find_successors() -> list[int]:
        nonlocal searched, rests_until
        if time.monotonic() < rests_until:
            return []
        used = time.thread_time()
        successor = successors.newest_child(place)
        rests_until = time.monotonic() + min(REST * (time.thread_time() - used), MAX_REST)
        if not successor and time.monotonic() - searched > SEARCH_INTERVAL:
            successor = successors.successor(place)
            searched = time.monotonic()
        return [successor] if successor else []

    hold_all(place, find_successors, alive)


def hold_all(place: Place, started: Callable[[], list[int]], alive: Callable[[], bool]) -> None:
    """Freezes each process that `started` finds, while `alive()`. It kills one that listens or can't be frozen."""
    hurry()  # the supervisor must not be quicker, also on a busy machine
    held = set[int]()
    while alive():
        for successor in started():
            for pid in _family(successor):  # a wrapper may have started the server already
                if pid not in held and (not (hold(pid) or _has_ended(pid)) or successors.listens(place, pid)):
                    kill(successor)
                    break
                held.add(pid)
        _reap()
        time.sleep(POLL_INTERVAL)


def _has_ended(pid: int) -> bool:
    """Returns whether the process is gone or a zombie, as a wrapper's short command may be before it is held."""
    try:
        return processes.status(processes.identity(pid)) == "gone"
    except Unreachable:
        return True


def _family(pid: int) -> list[int]:
    with contextlib.suppress(Unreachable):
        return [pid, *processes.descendants(pid)]
    return [pid]


def hold(pid: int) -> bool:
    """Stops all threads of the process by ptrace until this process ends, and returns whether that worked."""
    if sys.platform != "linux":
        return False
    libc = ctypes.CDLL(None, use_errno=True)
    libc.ptrace.argtypes = [ctypes.c_long, ctypes.c_long, ctypes.c_void_p, ctypes.c_void_p]
    libc.ptrace.restype = ctypes.c_long
    try:
        threads = [int(thread.name) for thread in Path(f"/proc/{pid}/task").iterdir()]
    except OSError:
        return False
    if any(libc.ptrace(order, thread, None, None) for thread in threads for order in (_SEIZE, _INTERRUPT)):
        return False
    end = time.monotonic() + STOP_TIMEOUT
    while time.monotonic() < end:
        with contextlib.suppress(ChildProcessError):
            if os.waitpid(pid, os.WNOHANG | _WALL)[0] == pid:
                return True
        time.sleep(0.001)
    return False


def kill(pid: int) -> None:
    """Kills a process and its descendants."""
    with contextlib.suppress(Unreachable):
        for process in processes.tree(pid):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.kill(process["pid"], signal.SIGKILL)


def _reap() -> None:
    """Collects the exits of held processes, so that their supervisors learn of them."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG | _WALL)[0]:
            pass
