"""Descriptors of processes and of memory. Pythons that were built for an old C library, as conda-forge's, lack these calls."""

import ctypes
import errno
import os

_PIDFD_SEND_SIGNAL, _PIDFD_OPEN, _PIDFD_GETFD = 424, 434, 438  # on every architecture but Alpha and MIPS
_CLOSE_ON_EXEC = 1


def of_process(pid: int) -> int:
    """Opens a pidfd for the process, as `os.pidfd_open` does."""
    return _call_libc("syscall", _PIDFD_OPEN, pid, 0)


def of_file_in(pid: int, number: int) -> int:
    """Returns a descriptor of this process for an open file of another process. Raises OSError."""
    process = of_process(pid)
    try:
        return _call_libc("syscall", _PIDFD_GETFD, process, number, 0)
    finally:
        os.close(process)


def send_signal(pidfd: int, number: int) -> None:
    """Signals the process of a pidfd, as `signal.pidfd_send_signal` does."""
    _call_libc("syscall", _PIDFD_SEND_SIGNAL, pidfd, number, 0, 0)


def of_memory(name: str, *, inheritable: bool = False) -> int:
    """Creates an anonymous file in memory, as `os.memfd_create` does."""
    return _call_libc("memfd_create", name.encode(), 0 if inheritable else _CLOSE_ON_EXEC)


def _call_libc(name: str, *arguments: int | bytes) -> int:
    if os.uname().sysname != "Linux":
        raise OSError(errno.ENOSYS, "Only Linux has this call")
    typed = (ctypes.c_long(value) if isinstance(value, int) else value for value in arguments)
    result: int = getattr(ctypes.CDLL(None, use_errno=True), name)(*typed)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
