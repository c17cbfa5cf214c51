"""Leaves attempts to connect unanswered, and measures how long their callers wait. Neither needs root.

A listener ignores all handshakes if it demands more hops than a packet has left. The kernel lists the sockets of this
host that wait for it. To answer one of them, the proxy connects to it from the listener's address, which TCP takes as a
simultaneous open (RFC 9293, 3.5). So a caller need not wait for its next retransmission.
"""

import errno
import ipaddress
import socket
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from dataclasses import dataclass, field
from typing import Protocol

from engine.host.network.segments import Ends, pack_address, text_of
from engine.host.network.tcp_sockets import SYN_SENT, Sockets
from engine.proxy import file_limit
from engine.proxy.links.side import Side
from engine.proxy.metering.measurement import Measurement
from engine.proxy.metering.meter import Conversation

POLL_INTERVAL = 0.01  # seconds between two looks at the waiting sockets
_MIN_TTL, _MIN_HOP_COUNT = 21, 73  # options of IPv4 and IPv6: a socket filter needs root on new kernels
_UNREACHABLE = 255  # hops that a packet must have left; they start with 64


def ignore_packets(end: socket.socket, *, on: bool = True) -> None:
    end.setsockopt(socket.IPPROTO_IP, _MIN_TTL, _UNREACHABLE * on)
    if end.family == socket.AF_INET6:
        end.setsockopt(socket.IPPROTO_IPV6, _MIN_HOP_COUNT, _UNREACHABLE * on)


@dataclass
class Handshake:
    """One attempt to connect. `ends` has the caller as its source, and `inode` is that of its socket."""

    ends: Ends
    inode: int
    opener: str
    pid: int
    began: int  # monotonic ns
    answer: Callable[["Handshake"], None]
    abandon: Callable[[], None] = lambda: None
    conversations: list[Conversation] = field(default_factory=list)


class _Link(Protocol):
    down: Side
    measurements: dict[str, Measurement]


class Handshakes:
    """The attempts to connect that one link leaves unanswered. Use it in the network namespace of the callers."""

    def __init__(self, link: _Link) -> None:
        self._link = link
        self._held: dict[int, Handshake] = {}  # by inode

    def add(self, handshake: Handshake) -> None:
        """Answers an attempt to connect at once, or keeps it waiting if a toxic holds its opener's handshakes."""
        if not (toxics := self._link.down.holding_handshakes(handshake.opener)):
            return handshake.answer(handshake)
        for toxic in toxics:
            toxic.hits.count += 1
        handshake.conversations = [
            measurement.meter.opened(handshake.began, pid=handshake.pid)
            for measurement in self._link.measurements.values()
            if measurement.covers(handshake.opener)
        ]
        if earlier := self._held.get(handshake.inode):  # the caller uses its socket again
            self._abandon(earlier, handshake.began)
        self._held[handshake.inode] = handshake
        return None

    def update(self, now: int, listener: socket.socket | None) -> dict[int, Ends]:
        """Answers or forgets the held attempts that are over, and returns the new ones on `listener` by inode."""
        host, port = listener.getsockname()[:2] if listener else ("", 0)
        ports = {port, *(handshake.ends.destination_port for handshake in self._held.values())}
        waiting = self._list_connecting_sockets(ports)
        for handshake in list(self._held.values()):
            if not waiting.pop(handshake.inode, None):
                self._abandon(handshake, now)
            elif not self._link.down.holding_handshakes(handshake.opener):
                del self._held[handshake.inode]
                _withdraw([handshake])
                handshake.answer(handshake)
        return {inode: ends for inode, ends in waiting.items() if _reaches(ends, host, port)}

    def _list_connecting_sockets(self, ports: set[int]) -> dict[int, Ends]:
        known = {inode: handshake.ends for inode, handshake in self._held.items()}
        try:
            with closing(Sockets()) as sockets:
                listed = {found.inode: ends for ends, found in sockets.open_to(ports, [SYN_SENT])}
                # The list may skip a socket while others come and go.
                for inode in known.keys() - listed.keys():
                    if sockets.find(known[inode]) == (SYN_SENT, inode):
                        listed[inode] = known[inode]
        except OSError:  # no file is left, or the kernel has no inet_diag
            return known
        return listed

    def _abandon(self, handshake: Handshake, now: int) -> None:
        del self._held[handshake.inode]
        for conversation in handshake.conversations:
            conversation.closed(now, by_caller=True)
        handshake.abandon()

    def close(self) -> None:
        _withdraw(self._held.values())


def _withdraw(handshakes: Iterable[Handshake]) -> None:
    for handshake in handshakes:
        for conversation in handshake.conversations:
            conversation.withdraw()


def _reaches(ends: Ends, host: str, port: int) -> bool:
    is_local = ends.source == ends.destination or ipaddress.ip_address(ends.destination).is_loopback
    is_any = host == "::" or (host == "0.0.0.0" and ends.family == socket.AF_INET)
    return ends.destination_port == port and (ends.destination == pack_address(host) or (is_any and is_local))


def accept(listener: socket.socket, ends: Ends) -> socket.socket | None:
    """Completes a waiting caller's handshake by connecting to it from the listener's address. Returns None on failure,
    and the caller then retries.
    """
    if not file_limit.take(2):
        return None
    client = None
    with suppress(OSError):
        client = socket.socket(ends.family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        for end in (client, listener):
            end.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        try:
            client.bind((text_of(ends.destination), ends.destination_port))
        finally:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 0)
        if client.connect_ex((text_of(ends.source), ends.source_port)) in (0, errno.EINPROGRESS):
            return client
    if client:
        client.close()
    file_limit.give_back(2)
    return None
