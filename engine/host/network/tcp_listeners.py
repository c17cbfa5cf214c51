"""The listening TCP sockets of a network, asked of the kernel: sock_diag(7).

/proc/net/tcp also has all connections, and the kernel goes through a table of those that grows with the memory of
the host: 15 ms a read on one with 24 GiB, and under 1 ms this way.
"""

import os
import socket
import struct
import sys
from collections.abc import Iterator

from engine.host.process_tracking import host_snapshot

FAMILIES = {"tcp": socket.AF_INET, "tcp6": socket.AF_INET6}  # by the names of the tables in /proc/net

NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
REQUEST_DUMP = 0x301  # NLM_F_REQUEST | NLM_F_DUMP
ERROR, DONE = 2, 3  # types of messages
LISTEN = 10  # a state of TCP
TIMEOUT = 2.0  # seconds for the kernel to answer
HEADER = struct.Struct("=IHHII")  # length, type, flags, sequence, port
QUERY = struct.Struct("=BBBxI48x")  # family, protocol, extensions, states
ANSWER = struct.Struct("=4x2s2x16s28x12xII")  # local port, local address, user, inode


def endpoints(pid: int | str) -> dict[str, str] | None:
    """Returns the address of each listening TCP socket by its link in /proc/PID/fd. It is None if the process is in
    another network, or the kernel doesn't answer.
    """
    if sys.platform != "linux":
        return None
    try:
        if not os.path.samefile(f"/proc/{pid}/ns/net", "/proc/thread-self/ns/net"):
            return None
        return dict(_in_network(os.stat("/proc/thread-self/ns/net").st_ino))
    except OSError:
        return None


@host_snapshot.once
def _in_network(network: int) -> dict[str, str]:
    """Asks the kernel for the listening sockets of this thread's network. `network` is only the key of the cache."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_SOCK_DIAG) as kernel:
        kernel.settimeout(TIMEOUT)
        return {name: address for table in FAMILIES for name, address in _listening(kernel, table)}


def _listening(kernel: socket.socket, table: str) -> Iterator[tuple[str, str]]:
    """Asks the kernel for the listening sockets, and yields each one's link in /proc/PID/fd and its address as in
    /proc/net.
    """
    family = FAMILIES[table]
    query = QUERY.pack(family, socket.IPPROTO_TCP, 0, 1 << LISTEN)
    kernel.send(HEADER.pack(HEADER.size + len(query), SOCK_DIAG_BY_FAMILY, REQUEST_DUMP, 0, 0) + query)
    words = struct.Struct("=I" if family == socket.AF_INET else "=4I")
    while True:
        answers, start = kernel.recv(1 << 16), 0
        while start < len(answers):
            length, kind, *_ = HEADER.unpack_from(answers, start)
            if kind == DONE:
                return
            if kind == ERROR:
                raise OSError("the kernel does not list sockets")
            port, address, _, inode = ANSWER.unpack_from(answers, start + HEADER.size)
            text = "".join(f"{word:08X}" for word in words.unpack_from(address))
            yield f"socket:[{inode}]", f"{table} {text}:{port.hex().upper()}"
            start += length + -length % 4
