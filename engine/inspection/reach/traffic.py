"""Counts the TCP traffic to a service in the kernel's socket tables, which needs no root: sock_diag(7)."""

import socket
import struct
from collections.abc import Iterator
from contextlib import closing
from functools import partial

from engine import drivers
from engine.host.dns import host_names
from engine.host.network import netlink, networks, segments
from engine.host.network.tcp_listeners import NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY
from engine.host.network.tcp_sockets import LISTEN
from engine.target import Target, split_address
from engine.target.destination import Destination

INET_DIAG_INFO = 2
ALL_BUT_LISTENING = 0xFFF & ~(1 << LISTEN)  # a short connection remains visible in TIME_WAIT
LOOPBACK = {socket.inet_aton("127.0.0.1"), socket.inet_pton(socket.AF_INET6, "::1")}
_QUERY = struct.Struct("=BBBxI48x")  # inet_diag_req_v2: family, protocol, extensions, states
_SOCKET = struct.Struct("!4xHH16s16s4x8s20x")  # inet_diag_msg: ports, addresses, cookie
_INFO = struct.Struct("=156xI")  # tcp_info: data segments sent


class Traffic:
    """Traffic to `service` in the network namespaces of the processes `callers`. Raises OSError or EngineError."""

    def __init__(self, service: Target, callers: list[int]) -> None:
        self._pids = {networks.namespace_inode(pid): pid for pid in callers}.values()
        known = (address for node in service.nodes_and_entry for address in drivers.called_at(node))
        self._servers: set[tuple[bytes, int]] = set()
        for host, port in map(split_address, Destination.of(service.name, known).addresses):
            hosts = (
                {packed} if (packed := segments.pack_address(host)) else host_names.look_up(callers[0], host)
            )
            self._servers |= {(each, port) for each in (hosts | LOOPBACK if hosts & LOOPBACK else hosts)}
        self._sent: dict[bytes, int] = {}

    def has_grown(self) -> bool:
        """Whether a connection was opened or has carried data since the previous call."""
        before = self._sent
        self._sent = {cookie: sent for pid in self._pids for cookie, sent in self._sockets(pid)}
        return any(sent > before.get(cookie, -1) for cookie, sent in self._sent.items())

    def _sockets(self, pid: int) -> Iterator[tuple[bytes, int]]:
        connect = partial(netlink.connect, NETLINK_SOCK_DIAG)
        kernel = (
            networks.inside(f"/proc/{pid}/ns/net", connect)
            if networks.is_in_other_network(pid)
            else connect()
        )
        with closing(kernel):
            for family, size in ((socket.AF_INET, 4), (socket.AF_INET6, 16)):
                query = _QUERY.pack(family, socket.IPPROTO_TCP, 1 << (INET_DIAG_INFO - 1), ALL_BUT_LISTENING)
                for answer in netlink.ask(kernel, netlink.message(SOCK_DIAG_BY_FAMILY, netlink.DUMP, query)):
                    own_port, port, own, other, cookie = _SOCKET.unpack_from(answer)
                    ends = {
                        (segments.unmap_ipv4(own[:size]), own_port),
                        (segments.unmap_ipv4(other[:size]), port),
                    }
                    if ends & self._servers:
                        info = netlink.attributes(answer[_SOCKET.size :]).get(INET_DIAG_INFO, b"")
                        yield cookie, _INFO.unpack_from(info)[0] if len(info) >= _INFO.size else 0
