"""Freezes or crashes a container for as long as this process lives, by tracing the container's processes.

Tracing also stops the first process of a container from inside, which SIGSTOP can't. The kernel ends it with the tracer.
"""

import contextlib
import ctypes
import errno
import os
import signal
import socket
import time
from collections.abc import Callable
from pathlib import Path

from engine.errors import EngineError, Refused, Unreachable
from engine.host import processes
from engine.host.control_groups import hierarchies
from engine.host.process_tracking import descriptors
from engine.host.processes import Identity
from engine.host.ptrace import traced

POLL_INTERVAL = 0.1  # seconds


def freeze(main: Identity, alive: Callable[[], bool]) -> None:
    """Stops the process with its descendants. They go on when the calling process ends."""
    _stop_all(main, kill_at_exit=False)
    # A killed process ends for its parent only once its tracer has seen that.
    while alive() and traced.reap():
        time.sleep(POLL_INTERVAL)


def crash(main: Identity, alive: Callable[[], bool]) -> None:
    """Kills the descendants. The process never runs again and loses its sockets, but is killed only when the caller ends.

    Its peers see a crash at once. Its supervisor sees no exit, and so does not restart it.
    """
    for process in _stop_all(main, kill_at_exit=True)[1:]:
        processes.send(process, signal.SIGKILL)
    for number in os.listdir(f"/proc/{main['pid']}/fd"):
        with contextlib.suppress(OSError):  # Most files are not sockets.
            copy = descriptors.of_file_in(main["pid"], int(number))
            try:
                ctypes.CDLL(None).shutdown(copy, socket.SHUT_RDWR)
            finally:
                os.close(copy)
    while alive():
        time.sleep(POLL_INTERVAL)


def is_held(main: Identity) -> bool:
    """Returns whether the process is stopped, or has ended under a tracer that hides its exit."""
    with contextlib.suppress(OSError, Unreachable):
        lines = Path(f"/proc/{main['pid']}/status").read_text().splitlines()
        fields = {key: value.strip() for key, _, value in (line.partition(":") for line in lines)}
        state, is_traced = fields["State"][0], fields["TracerPid"] != "0"
        return processes.identity(main["pid"]) == main and (state in "tT" or (state == "Z" and is_traced))
    return False


def refuse_crash(main: Identity) -> None:
    """Raises Refused where `crash` could not reach the sockets of the process."""
    try:
        os.close(descriptors.of_file_in(main["pid"], 0))
    except OSError as error:
        if error.errno != errno.EBADF:
            raise Refused(
                f"Can't keep the container down: its sockets can't be closed ({error.strerror}).",
                "That needs Linux 5.6 and the right to trace processes. Leave out keep_down.",
            ) from None


def _stop_all(main: Identity, *, kill_at_exit: bool) -> list[Identity]:
    """Stops the process and its descendants, also those that start meanwhile, and returns them with `main` first."""
    stopped: list[Identity] = []
    while new := [process for process in _family(main) if process not in stopped]:
        for process in new:
            try:
                traced.stop(process["pid"], kill_at_exit=kill_at_exit)
            except EngineError:
                if processes.status(process) != "gone":
                    raise
        stopped += new
    return stopped


def _family(main: Identity) -> list[Identity]:
    """Returns `main` and its descendants, without the orphans of chaosboard's ephemeral container that `main` has
    adopted.
    """

    def groups(pid: int) -> str:
        return hierarchies.read(Path(f"/proc/{pid}/cgroup"))

    ours = {groups(os.getpid())} - {groups(main["pid"])}
    return [process for process in processes.current_family([main]) if groups(process["pid"]) not in ours]
