"""Lets another process answer the connect() calls of a process and its descendants: seccomp_unotify(2).

This needs Linux 5.6, and no rights beyond those of a parent over its children.
"""

import ctypes
import errno
import fcntl
import mmap
import os
import shutil
import struct
from typing import NamedTuple

# By machine: the kernel's name for its calling convention, and the numbers of connect and seccomp
MACHINES = {"x86_64": (0xC000003E, 42, 317), "aarch64": (0xC00000B7, 203, 277)}
SNAP_FOLDERS = ("/snap/bin", "/var/lib/snapd/snap/bin")

_PIDFD_GETFD = 438
_NO_NEW_PRIVS = 38
_SET_FILTER, _SPEC_ALLOW, _NEW_LISTENER, _WAIT_KILLABLE = 1, 4, 8, 32
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_NOTIFY, _ALLOW = 0x7FC00000, 0x7FFF0000
_RECEIVE, _SEND, _IS_VALID = 0xC0502100, 0xC0182101, 0x80082102
_CONTINUE = 1
_NOTIFICATION = struct.Struct("=QI20x3Q24x")  # seccomp_notif
_RESPONSE = struct.Struct("=QqiI")  # seccomp_notif_resp
_MAX_ADDRESS = 28  # bytes of sockaddr_in6


class Connect(NamedTuple):
    """A call of connect() that waits for its answer."""

    id: int
    thread: int
    file: int
    address: int  # in the memory of the thread
    size: int


def call(name: str, *arguments: object) -> int:
    """Calls a function of the C library. Raises OSError if it fails."""
    typed = (ctypes.c_long(value) if isinstance(value, int) else value for value in arguments)
    result: int = getattr(ctypes.CDLL(None, use_errno=True), name)(*typed)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def why_not_available() -> str:
    system = os.uname()
    if system.sysname != "Linux" or system.machine not in MACHINES:
        return "exec needs Linux on x86-64 or ARM64."
    try:
        copy_file(-1, 0)
    except OSError as error:
        if error.errno != errno.EBADF:
            return "exec needs Linux 5.6 or later, outside a container."
    from concurrent.futures import ThreadPoolExecutor  # not above: exec itself must start quickly

    try:
        with ThreadPoolExecutor(1) as thread:  # the filter ends with the thread that has set it
            os.close(thread.submit(intercept_connect).result())
    except OSError as error:
        return f"exec can't intercept connections: {explain(error)}"
    return ""


def explain(error: OSError) -> str:
    """Returns the cause and the remedy of a failure to intercept connect(). A process can have only one listener."""
    if error.errno != errno.EBUSY:
        return f"{error.strerror}. Use Linux 5.6 or later outside a container, or use the link proxy."
    if "microsoft" in os.uname().release.lower():
        return (
            "WSL's mirrored networking or an outer `chaosboard exec` already intercepts this command's connections. "
            "Set networkingMode=nat in .wslconfig, or use the link proxy."
        )
    return "exec or a sandbox intercepts them already. Use exec only once, or use the link proxy."


def why_not_started(program: str) -> str:
    """Returns the cause and the remedy if the program is a snap, whose launcher needs rights that seccomp denies it."""
    path = shutil.which(program)
    if not path or os.geteuid() == 0:
        return ""
    if os.path.dirname(path) not in SNAP_FOLDERS and os.path.basename(os.path.realpath(path)) != "snap":
        return ""
    return "a snap doesn't start under exec. Run the program directly from /snap/NAME/current/bin, or use the link proxy."


def intercept_connect() -> int:
    """Makes each later connect() wait for an answer, and returns the descriptor for answering. Raises OSError."""
    if (machine := MACHINES.get(os.uname().machine)) is None:
        raise OSError(errno.ENOSYS, f"{os.uname().machine} is not supported")
    convention, connect, seccomp = machine
    steps = (
        (_LOAD, 0, 0, 4),
        (_JUMP_IF_EQUAL, 0, 3, convention),
        (_LOAD, 0, 0, 0),
        (_JUMP_IF_EQUAL, 0, 1, connect),
        (_RETURN, 0, 0, _NOTIFY),
        (_RETURN, 0, 0, _ALLOW),
    )
    code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    call("prctl", _NO_NEW_PRIVS, 1, 0, 0, 0)
    try:
        return call("syscall", seccomp, _SET_FILTER, _NEW_LISTENER | _SPEC_ALLOW | _WAIT_KILLABLE, program)
    except OSError:  # before Linux 5.19
        return call("syscall", seccomp, _SET_FILTER, _NEW_LISTENER | _SPEC_ALLOW, program)


def copy_file(pidfd: int, file: int) -> int:
    """Returns a duplicate of the descriptor `file` of the process behind `pidfd`. Raises OSError."""
    return call("syscall", _PIDFD_GETFD, pidfd, file, 0)


class Listener:
    """Receives and answers intercepted calls. It is made before a fork, so one process can answer a call that another
    received before it died.
    """

    def __init__(self) -> None:
        self.file = -1
        self._received = mmap.mmap(-1, _NOTIFICATION.size)

    def receive(self) -> Connect | None:
        """Returns the next connect() once `file` is readable, or None if a signal has interrupted the call."""
        self._received[:] = bytes(_NOTIFICATION.size)
        try:
            fcntl.ioctl(self.file, _RECEIVE, self._received)
        except OSError:
            return None
        return self.last()

    def last(self) -> Connect:
        id, thread, file, address, size = _NOTIFICATION.unpack(self._received)
        return Connect(id, thread, file & 0x7FFFFFFF, address, size & 0xFFFFFFFF)

    def address(self, connect: Connect) -> bytes:
        """Reads the start of the call's sockaddr from its thread's memory. Raises OSError, also if the thread has ended."""
        with open(f"/proc/{connect.thread}/mem", "rb", buffering=0) as memory:
            fcntl.ioctl(self.file, _IS_VALID, struct.pack("=Q", connect.id))
            return os.pread(memory.fileno(), min(connect.size, _MAX_ADDRESS), connect.address % (1 << 56))

    def answer(self, connect: Connect, error: int = 0) -> None:
        """Lets the call fail with `error`; with 0, the kernel carries it out."""
        try:
            fcntl.ioctl(self.file, _SEND, _RESPONSE.pack(connect.id, 0, -error, 0 if error else _CONTINUE))
        except OSError:
            return  # it no longer waits
