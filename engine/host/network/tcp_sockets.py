"""The TCP sockets of a network namespace that have a peer, asked of the kernel: sock_diag(7)."""

import socket
import struct
from collections.abc import Collection, Iterator
from typing import NamedTuple

from engine.host.network import netlink
from engine.host.network.segments import Ends, unmap_ipv4
from engine.host.network.tcp_listeners import NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY

ESTABLISHED, SYN_SENT, TIME_WAIT, CLOSE_WAIT, LISTEN = 1, 2, 6, 8, 10
OPEN = (ESTABLISHED, SYN_SENT, CLOSE_WAIT)  # the states of a socket that its program has not closed
_QUERY = struct.Struct("=BBBxI")  # family, protocol, wanted attributes, states
_ID = struct.Struct("!HH16s16sI8s")  # ports, addresses, device, cookie
_INODE = 4 + _ID.size + 16  # its offset in an answer
_WRITE_QUEUE, _USER = _INODE - 8, _INODE - 4
_KEEPALIVE_TIMER = 2
_INFO = 2  # INET_DIAG_INFO: the attribute with struct tcp_info
_LAST_DATA_RECEIVED = 52  # its offset in that struct; milliseconds ago
_BYTES_RECEIVED = 128  # the offset of this 64-bit counter in that struct
_ANY_COOKIE = b"\xff" * 8


class Socket(NamedTuple):
    state: int
    inode: int  # 0 once no process has it open


class Details(NamedTuple):
    state: int
    inode: int
    unacknowledged: int  # bytes that its program has written
    keepalive: bool  # whether that timer runs; a retransmission hides it


class Sockets:
    """Looks up TCP sockets in the network namespace of the thread that creates it. All methods raise OSError."""

    def __init__(self) -> None:
        self._kernel = netlink.connect(NETLINK_SOCK_DIAG)

    def find(self, ends: Ends) -> Socket | None:
        """Returns the socket whose local address is the source of `ends`, or None."""
        found = self.details(ends)
        return Socket(found.state, found.inode) if found else None

    def details(self, ends: Ends) -> Details | None:
        if (answer := self._ask(ends)) is None:
            return None
        (unacknowledged,) = struct.unpack_from("=I", answer, _WRITE_QUEUE)
        return Details(*_socket(answer), unacknowledged, answer[2] == _KEEPALIVE_TIMER)

    def user(self, ends: Ends) -> int | None:
        """Returns the uid that opened the socket with these ends, or None if there is no such socket."""
        answer = self._ask(ends)
        return struct.unpack_from("=I", answer, _USER)[0] if answer else None

    def _ask(self, ends: Ends) -> bytes | None:
        own, other = ends.source.ljust(16, b"\0"), ends.destination.ljust(16, b"\0")
        id = _ID.pack(ends.source_port, ends.destination_port, own, other, 0, _ANY_COOKIE)
        query = _QUERY.pack(ends.family, socket.IPPROTO_TCP, 0, 0) + id
        self._kernel.send(netlink.message(SOCK_DIAG_BY_FAMILY, 0, query))
        kind, answer = next(netlink.messages(self._kernel.recv(4096)))
        return None if kind != SOCK_DIAG_BY_FAMILY or answer[1] == LISTEN else answer

    def open_to(
        self, ports: Collection[int], states: Collection[int] = OPEN
    ) -> Iterator[tuple[Ends, Socket]]:
        """Yields the open sockets whose peer has one of these ports."""
        return ((ends, _socket(answer)) for ends, answer in self._dump(states, ports))

    def receiving(self, seconds: float, *, only_data: bool = False) -> Iterator[tuple[Ends, Socket]]:
        """Yields the established sockets that got data in the last `seconds`. A new connection counts too, unless
        `only_data`.
        """
        for ends, answer in self._dump([ESTABLISHED], range(1 << 16), 1 << (_INFO - 1)):
            info = netlink.attributes(answer[_INODE + 4 :]).get(_INFO)
            if not info or (only_data and not any(info[_BYTES_RECEIVED : _BYTES_RECEIVED + 8])):
                continue
            if struct.unpack_from("=I", info, _LAST_DATA_RECEIVED)[0] < seconds * 1000:
                yield ends, _socket(answer)

    def _dump(
        self, states: Collection[int], ports: Collection[int], attributes: int = 0
    ) -> Iterator[tuple[Ends, bytes]]:
        mask = sum(1 << state for state in states)
        for family, size in ((socket.AF_INET, 4), (socket.AF_INET6, 16)):
            query = _QUERY.pack(family, socket.IPPROTO_TCP, attributes, mask) + bytes(_ID.size)
            for answer in netlink.ask(
                self._kernel, netlink.message(SOCK_DIAG_BY_FAMILY, netlink.DUMP, query)
            ):
                own_port, port, own, other, _, _ = _ID.unpack_from(answer, 4)
                if port in ports:
                    yield Ends(unmap_ipv4(own[:size]), own_port, unmap_ipv4(other[:size]), port), answer

    def close(self) -> None:
        self._kernel.close()


def _socket(answer: bytes) -> Socket:
    return Socket(answer[1], struct.unpack_from("=I", answer, _INODE)[0])
