"""Moving a thread into other namespaces of Linux, by libc: Python has `os.setns` and `os.unshare` since 3.12 only.

A user or mount namespace can be entered by a process of one thread only.
"""

import ctypes
import os
import threading
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")
MOUNTS, USERS, NETWORK = 0x20000, 0x10000000, 0x40000000  # CLONE_NEWNS, CLONE_NEWUSER, CLONE_NEWNET
OWN_NETWORK = "/proc/thread-self/ns/net"


def setns(descriptor: int, kind: int) -> None:
    """Moves this thread into the namespace of a descriptor; raises OSError."""
    _call_libc("setns", descriptor, kind)


def unshare(kinds: int) -> None:
    """Moves this thread into new namespaces of these kinds; raises OSError."""
    _call_libc("unshare", kinds)


def enter_network(path: str) -> None:
    """Moves this thread into the network namespace at `path`, unless it is there already; raises OSError."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        if os.fstat(descriptor).st_ino != os.stat(OWN_NETWORK).st_ino:
            setns(descriptor, NETWORK)
    finally:
        os.close(descriptor)


def in_thread(work: Callable[[], T]) -> T:
    """Runs `work` in a new thread and returns its result or raises its error. `work` may so enter namespaces without
    moving the caller.
    """
    results: list[T] = []
    errors: list[Exception] = []

    def run() -> None:
        try:
            results.append(work())
        except Exception as error:
            errors.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    thread.join()
    if errors:
        raise errors[0]
    return results[0]


def _call_libc(name: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) != 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
