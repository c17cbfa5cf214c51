"""How a process ended that is not a child of chaosboard. Which source knows it depends on kernel and privileges."""

import fcntl
import os
import signal as signals
import socket
import struct
from array import array
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from engine.host import processes
from engine.host.network import netlink

PIDFD_GET_INFO, PIDFD_INFO_EXIT = 0xC040FF0B, 8  # linux/pidfd.h
NETLINK_CONNECTOR, SO_ATTACH_FILTER = 11, 26
CN_PROC, LISTEN, IGNORE, EXEC, EXIT = 1, 1, 2, 2, 0x80000000  # linux/cn_proc.h
HOST_PID_NAMESPACE = "pid:[4026531836]"
_PIDFD_INFO = struct.Struct("=Q52xi")  # mask, wait status
_EVENT = struct.Struct("=36xI12xI4xI")  # type, pid, wait status


@dataclass(frozen=True)
class Exit:
    """The end of the life with the id `life`, or of a worker. Times are in monotonic ns, and None means unknown."""

    life: str
    at: int
    started: int | None = None
    status: int | None = None
    signal: str | None = None
    out_of_memory: bool | None = None
    worker: bool = False


def signal_name(number: int) -> str:
    try:
        return signals.Signals(number).name
    except ValueError:
        return f"signal {number}"


def code_of_reaped(pidfd: int) -> int | None:
    """The exit status, or the negative signal, once the parent has reaped the process. Needs Linux 6.15."""
    with suppress(OSError):
        answer = fcntl.ioctl(pidfd, PIDFD_GET_INFO, _PIDFD_INFO.pack(PIDFD_INFO_EXIT, 0))
        mask, status = _PIDFD_INFO.unpack(answer)
        if mask & PIDFD_INFO_EXIT:
            return os.waitstatus_to_exitcode(status)
    return None


def code_of_zombie(process: processes.Identity) -> int | None:
    """Returns the exit status or negative signal of a process that is not reaped yet, or None. The kernel shows 0 to a
    user who may not inspect the process.
    """
    with suppress(OSError, IndexError, ValueError):
        fields = Path(f"/proc/{process['pid']}/stat").read_bytes().rpartition(b")")[2].split()
        if fields[0] in b"ZX" and int(fields[19]) == process["started"]:
            return os.waitstatus_to_exitcode(int(fields[49]))
    return None


class Connector:
    """The kernel's process events. Raises OSError outside the host's namespaces, and without root before Linux 6.6."""

    def __init__(self) -> None:
        if processes.link("/proc/self/ns/pid") != HOST_PID_NAMESPACE:
            raise OSError("process events carry the pids of the host")
        self.socket = netlink.connect(NETLINK_CONNECTOR)
        try:
            self.socket.setblocking(False)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2**21)
            self._filter()
            self.socket.bind((0, CN_PROC))
            self._send(LISTEN)
        except OSError:
            self.socket.close()
            raise

    def codes(self) -> Iterator[tuple[int, int]]:
        """The pid and the exit code of each process that has ended since the last call."""
        with suppress(OSError):  # no more events, or the kernel has dropped some
            while True:
                kind, pid, status = _EVENT.unpack_from(self.socket.recv(256))
                if kind == EXIT:
                    yield pid, os.waitstatus_to_exitcode(status)

    def close(self) -> None:
        with self.socket, suppress(OSError):
            self._send(IGNORE)

    def _send(self, operation: int) -> None:
        body = struct.pack("=IIIIHHI", CN_PROC, CN_PROC, 0, 0, 4, 0, operation)
        self.socket.send(netlink.message(netlink.DONE, 0, body))

    def _filter(self) -> None:
        """Has the kernel drop all events but the exec and the exit of processes. Threads would cause far more."""
        steps = [
            (0x20, 0, 0, 36),  # load the type
            (0x15, 5, 0, socket.htonl(EXEC)),  # accept an exec
            (0x15, 0, 5, socket.htonl(EXIT)),  # drop what is no exit
            (0x20, 0, 0, 52),  # load the thread's id
            (0x07, 0, 0, 0),  # keep it
            (0x20, 0, 0, 56),  # load the process's id
            (0x1D, 0, 1, 0),  # compare them
            (0x06, 0, 0, 256),  # accept
            (0x06, 0, 0, 0),  # drop
        ]
        program = array("B", b"".join(struct.pack("HBBI", *step) for step in steps))
        pointer = struct.pack("HP", len(steps), program.buffer_info()[0])
        self.socket.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, pointer)
