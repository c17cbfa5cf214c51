"""The requests that a server has read and not answered yet, according to the kernel: sock_diag(7)."""

import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass

from engine.host.network import netlink, networks
from engine.host.network.tcp_listeners import NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY
from engine.host.network.tcp_sockets import ESTABLISHED, LISTEN
from engine.runtime.clock import NS, now_ns

INET_DIAG_INFO = 2
MIN_OPEN = NS // 100  # a server that closes an idle connection, or rejects a request, does so sooner
_QUERY = struct.Struct("=BBBxI48x")  # inet_diag_req_v2: family, protocol, extensions, states
_SOCKET = struct.Struct("=xB2x2s46x4xI8xI")  # inet_diag_msg: state, own port, unread bytes, inode
# tcp_info: ms since data was last sent and received, bytes received, data segments sent
_INFO = struct.Struct("=44xI4xI72xQ20xI")


@dataclass
class Request:
    """Times are monotonic ns."""

    received: int
    first_seen: int
    last_seen: int
    is_late: bool  # it came on a kept connection after the server had stopped listening
    has_overtaken: bool = False  # connections waited in the listen backlog when it came

    @property
    def is_accepted(self) -> bool:
        return not self.is_late and self.last_seen - self.first_seen >= MIN_OPEN


class OpenRequests:
    """Watches `port` in the network of `pid`, or all ports if that is a network of its own.

    Raises Refused or OSError where the kernel can't be asked.
    """

    def __init__(self, pid: int, port: int) -> None:
        self.seen: dict[tuple[int, int], Request] = {}  # by socket, and the bytes that it had received
        self.listened_at = now_ns()
        if networks.is_in_other_network(pid):
            self._kernel = networks.inside(f"/proc/{pid}/ns/net", lambda: netlink.connect(NETLINK_SOCK_DIAG))
            self._ports = {int.from_bytes(_SOCKET.unpack_from(each)[1]) for each in self._dump(LISTEN)}
        else:
            self._kernel, self._ports = netlink.connect(NETLINK_SOCK_DIAG), {port}

    def poll(self) -> list[Request]:
        """Returns the requests that are open now. One in the listen backlog has no inode, and is unread."""
        now, found, backlog = now_ns(), [], 0
        for answer in self._dump(LISTEN, ESTABLISHED):
            state, port, unread, inode = _SOCKET.unpack_from(answer)
            if int.from_bytes(port) not in self._ports:
                continue
            info = netlink.attributes(answer[_SOCKET.size :]).get(INET_DIAG_INFO, b"")
            if state == LISTEN:
                self.listened_at, backlog = now, backlog + unread
            elif inode and not unread and len(info) >= _INFO.size:
                since_sent, since_received, size, has_sent = _INFO.unpack_from(info)
                # Equal times are too coarse to tell a request from an answer. The judge matches it with a client's.
                if size and (since_received <= since_sent or not has_sent):
                    found.append(
                        (
                            (inode, size),
                            now - since_received * 10**6,
                            since_received < since_sent or not has_sent,
                        )
                    )
        requests = []
        for key, received, is_sure in found:
            request = self.seen.setdefault(
                key, Request(received, now, now, self.listened_at < now, backlog > 0)
            )
            request.last_seen = now
            requests += [request] * is_sure
        return requests

    def _dump(self, *states: int) -> Iterator[bytes]:
        mask = sum(1 << state for state in states)
        for family in (socket.AF_INET, socket.AF_INET6):
            query = _QUERY.pack(family, socket.IPPROTO_TCP, 1 << (INET_DIAG_INFO - 1), mask)
            yield from netlink.ask(self._kernel, netlink.message(SOCK_DIAG_BY_FAMILY, netlink.DUMP, query))

    def close(self) -> None:
        self._kernel.close()
