"""Which member of a service opened a connection, found by the members' processes.

The kernel knows the inode of the socket at the other end (netlink's sock_diag), and /proc the process that has it
open. This needs no root if the members run as the user of the proxy. It only works on this host: connections from
other hosts belong to no member.
"""

import os
import socket
import struct
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from engine.errors import EngineError, Refused
from engine.host.processes import tree

Members = Mapping[str, Sequence[str | int]]  # pid files or pids, by the name of the member
NOBODY = ""  # the opener is no member, but a client

_SOCK_DIAG, _BY_FAMILY, _REQUEST = 4, 20, 1
_ALL_STATES = 0xFFFFFFFF
_HEADER = struct.Struct("=IHHIIBBBxI")  # nlmsghdr, and inet_diag_req_v2 up to the id
_ENDS = struct.Struct("!HH16s16sI8s")  # inet_diag_sockid
_INODE = 16 + 4 + _ENDS.size + 4 * 4  # its offset in inet_diag_msg
_ANY_COOKIE = b"\xff" * 8


def owners_of_connections(accepted: Sequence[socket.socket], members: Members) -> list[tuple[str, int]]:
    """Returns the member and the pid at the other end of each accepted connection, or else NOBODY and 0."""
    return owners([_inode_of_other_end(connection) for connection in accepted], members)


def owners(inodes: Sequence[int], members: Members) -> list[tuple[str, int]]:
    """Returns for each socket's inode the member and the pid that have it open, or else NOBODY and 0."""
    wanted = {f"socket:[{inode}]" for inode in inodes if inode}
    names: dict[str, tuple[str, int]] = {}  # by the socket
    for name, processes in members.items():
        for pid in _pids(processes) if wanted - names.keys() else ():
            names |= dict.fromkeys(_open_in(pid, wanted - names.keys()), (name, pid))
    return [names.get(f"socket:[{inode}]", (NOBODY, 0)) for inode in inodes]


def refuse(listener: socket.socket, members: Members) -> None:
    """Raises Refused if the openers of connections to `listener` cannot be found."""
    if not _inode(listener.family, listener.getsockname(), None):
        raise Refused("This kernel can't report which process opened a connection: it has no inet_diag.")
    for name, processes in members.items():
        for pid in _pids(processes):
            try:
                os.listdir(f"/proc/{pid}/fd")
            except PermissionError:
                raise Refused(
                    f"{name}, pid {pid}, belongs to another user, so the link proxy can't "
                    "identify its connections.",
                    "Run the link proxy as that user.",
                ) from None
            except OSError:
                continue  # it has just ended


def _pids(processes: Sequence[str | int]) -> list[int]:
    """The running processes of a member, with their descendants."""
    pids = []
    for process in processes:
        with suppress(OSError, ValueError, IndexError, EngineError):
            pid = process if isinstance(process, int) else int(Path(process).read_text().split()[0])
            pids += [descendant["pid"] for descendant in tree(pid)]
    return pids


def _open_in(pid: int, wanted: set[str]) -> set[str]:
    """Returns which of the `wanted` sockets the process has open."""
    sockets: set[str] = set()
    folder = f"/proc/{pid}/fd"
    with suppress(OSError):
        for file in reversed(os.listdir(folder)):  # the newest are mostly last
            with suppress(OSError):
                sockets |= wanted & {os.readlink(f"{folder}/{file}")}
            if len(sockets) == len(wanted):
                break
    return sockets


def _inode_of_other_end(connection: socket.socket) -> int:
    """Returns the inode of the peer's socket, or 0 if this host no longer has it."""
    try:
        return _inode(connection.family, connection.getpeername(), connection.getsockname())
    except OSError:  # it is closed already
        return 0


def _inode(family: int, own: Any, other: Any) -> int:
    """The inode of the TCP socket between two addresses, or of the one that listens on `own`; 0 if there is none."""
    family, (own_host, own_port), (other_host, other_port) = _pack_ends(family, own, other)
    ends = _ENDS.pack(own_port, other_port, own_host, other_host, 0, _ANY_COOKIE)
    header = _HEADER.pack(
        _HEADER.size + len(ends), _BY_FAMILY, _REQUEST, 0, 0, family, socket.IPPROTO_TCP, 0, _ALL_STATES
    )
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _SOCK_DIAG) as kernel:
            kernel.send(header + ends)
            answer = kernel.recv(4096)
    except OSError:
        return 0
    kind = struct.unpack_from("=H", answer, 4)[0]
    return struct.unpack_from("=I", answer, _INODE)[0] if kind == _BY_FAMILY else 0


def _pack_ends(family: int, own: Any, other: Any) -> tuple[int, tuple[bytes, int], tuple[bytes, int]]:
    mapped = "::ffff:"
    if family == socket.AF_INET6 and own[0].startswith(mapped):  # the other end is an IPv4 socket
        family, own = socket.AF_INET, (own[0].removeprefix(mapped), own[1])
        other = other and (other[0].removeprefix(mapped), other[1])
    return family, _pack_address(family, own), _pack_address(family, other) if other else (bytes(16), 0)


def _pack_address(family: int, address: Any) -> tuple[bytes, int]:
    return socket.inet_pton(family, address[0]).ljust(16, b"\0"), address[1]
