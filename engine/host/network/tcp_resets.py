"""Resets the connections that other hosts have opened to a port, as `ss --kill` does: sock_diag(7)."""

import contextlib
import ipaddress
import socket
import struct

from engine.host.network import netlink
from engine.host.network.tcp_listeners import NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY

SOCK_DESTROY = 21
ESTABLISHED = 1  # a state of TCP
_QUERY = struct.Struct("=BBxxI48s")  # family, protocol, states, id of a socket
_ID = slice(4, 52)  # in an answer
_ENDS = struct.Struct("!H2x16s16s")  # of an id: local port, local address, remote address


def reset(port: int) -> int:
    """Resets the connections from other hosts to `port` in this thread's network, and returns how many. A kernel without
    INET_DIAG_DESTROY resets none.
    """
    count = 0
    with contextlib.suppress(OSError), netlink.connect(NETLINK_SOCK_DIAG) as kernel:
        for family in (socket.AF_INET, socket.AF_INET6):
            for answer in netlink.ask(kernel, _request(SOCK_DIAG_BY_FAMILY, netlink.DUMP, family, b"")):
                if _comes_from_outside(family, answer[_ID], port):
                    with contextlib.suppress(FileNotFoundError):  # it was closed meanwhile
                        netlink.ask(kernel, _request(SOCK_DESTROY, netlink.ACK, family, answer[_ID]))
                        count += 1
    return count


def _request(kind: int, flags: int, family: int, id: bytes) -> bytes:
    return netlink.message(kind, flags, _QUERY.pack(family, socket.IPPROTO_TCP, 1 << ESTABLISHED, id))


def _comes_from_outside(family: int, id: bytes, port: int) -> bool:
    local_port, local, remote = _ENDS.unpack_from(id)
    peer = ipaddress.ip_address(remote[:4] if family == socket.AF_INET else remote)
    peer = getattr(peer, "ipv4_mapped", None) or peer
    return local_port == port and local != remote and not peer.is_loopback
