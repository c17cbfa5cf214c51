"""Processes whose threads stand still for a moment. If this process is killed, the kernel lets them go on."""

import contextlib
import ctypes
import os
import threading
import time
from collections.abc import Iterator

from engine.errors import EngineError
from engine.host.process_tracking.ptrace import libc_with_ptrace, thread_ids

_PEEK_USER, _DETACH, _SEIZE, _INTERRUPT = 3, 17, 0x4206, 0x4207
_INSTRUCTION = 16 * 8  # where the registers of x86-64 have the address of the next instruction
_ALL_THREADS = 0x40000000  # __WALL
_EXIT_KILL = 1 << 20  # PTRACE_O_EXITKILL
STOP_TIMEOUT = 5.0  # seconds for a thread to stand still


@contextlib.contextmanager
def pause_threads(pid: int) -> Iterator[list[int]]:
    """Pauses all threads of `pid` for the block, and yields the address of each one's next instruction. Raises
    EngineError.

    For the thread that calls it: the kernel lets no other one work on the process.
    """
    libc = libc_with_ptrace()
    held: dict[int, int] = {}  # by thread, the signal that it was about to get
    try:
        _seize(pid, held, 0)
        yield [libc.ptrace(_PEEK_USER, thread, _INSTRUCTION, None) for thread in held]
    finally:
        for thread, signal in held.items():
            libc.ptrace(_DETACH, thread, None, signal)


def stop(pid: int, *, kill_at_exit: bool) -> None:
    """Stops all threads of `pid` until the calling thread ends. Then they go on, or are killed. Raises EngineError."""
    _seize(pid, {}, _EXIT_KILL if kill_at_exit else 0)


def reap() -> bool:
    """Passes the exits of traced processes on to their parents, and returns whether any process is still traced."""
    try:
        while os.waitpid(-1, os.WNOHANG | _ALL_THREADS)[0]:
            pass
    except ChildProcessError:
        return False
    return True


def _seize(pid: int, held: dict[int, int], options: int) -> None:
    """Stops the threads of `pid`, and adds each to `held` with the signal that it was about to get."""
    libc = libc_with_ptrace()
    while new := [thread for thread in thread_ids(pid) if thread not in held]:
        for thread in new:
            if libc.ptrace(_SEIZE, thread, None, options):
                if thread in thread_ids(pid):
                    why = os.strerror(ctypes.get_errno())
                    raise EngineError(
                        f"pid {pid} can't be changed: {why}.", "Check whether a debugger is attached to it."
                    )
                continue
            held[thread] = 0
            libc.ptrace(_INTERRUPT, thread, None, None)
            held[thread] = _wait_for_stop(thread)


def kill(pid: int) -> None:
    """Has the kernel send SIGKILL, as it does when a tracer ends. Raises EngineError.

    The first process of a container gets no SIGKILL from the others in its namespace (pid_namespaces(7)).
    """
    errors: list[int] = []

    def trace() -> None:
        if libc_with_ptrace().ptrace(_SEIZE, pid, None, _EXIT_KILL):
            errors.append(ctypes.get_errno())

    tracer = threading.Thread(target=trace)
    tracer.start()
    tracer.join()
    if errors:
        raise EngineError(f"Can't kill pid {pid} through ptrace: {os.strerror(errors[0])}.", "Use agents.")


def _wait_for_stop(thread: int) -> int:
    """Waits until the thread stops, and returns the signal that it was about to get, or 0."""
    end = time.monotonic() + STOP_TIMEOUT
    while time.monotonic() < end:
        stopped, status = os.waitpid(thread, os.WNOHANG | _ALL_THREADS)
        if stopped:
            return 0 if status >> 16 or not os.WIFSTOPPED(status) else os.WSTOPSIG(status)
        time.sleep(0.0005)
    raise EngineError(
        f"Thread {thread} did not stop within {STOP_TIMEOUT:g} s.", "It may be blocked on disk I/O."
    )
