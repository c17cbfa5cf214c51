import socket
from contextlib import closing, suppress
from typing import ClassVar

from engine.host.network.segments import Ends, pack_address
from engine.host.network.tcp_sockets import ESTABLISHED, Sockets
from engine.proxy._handshakes import ignore_packets
from engine.proxy.links.connection import Connection
from engine.proxy.links.flow import Flow, peek
from engine.proxy.loop import Timer
from engine.proxy.metering.silenced_connections import POLL_INTERVAL, Silenced
from engine.proxy.toxics import Stage, cut


class HalfOpen(cut.Cut):
    """On connections that are older than the toxic, ignores the client's packets and holds what the node sends."""

    protocols: ClassVar[tuple[str, ...]] = ("tcp",)
    streams: ClassVar[tuple[str, ...]] = ("downstream",)
    holds = False
    flow: Flow
    _timer: Timer | None = None
    _caller: Silenced | None = None

    def start(self, before: Stage | None) -> None:
        super().start(before)
        connection = self.flow.connection
        assert isinstance(connection, Connection)
        self._client = connection.client
        if connection.began >= self.toxic.hits.since:
            return
        self.holds = self.flow.held = True
        self.count()
        with suppress(OSError):  # the client has left, or has a Unix socket
            ignore_packets(self._client)
            conversations = connection.tap.conversations if connection.tap else {}
            in_call = any(each.waiting_since for each in conversations.values())
            self._caller = Silenced(_ends_of_peer(self._client), self.flow.loop.now, in_call=in_call)
            for meter in conversations:
                meter.silences.append(self._caller.silence)
            self._watch(self._caller)

    def _watch(self, caller: Silenced) -> None:
        self._poll(caller)
        if caller.silence["closed"]:
            self.flow.loop.soon(self.flow.connection.abort)
        else:
            self._timer = self.flow.loop.after(POLL_INTERVAL, lambda: self._watch(caller))

    def _poll(self, caller: Silenced) -> None:
        node = self.flow.source
        with suppress(OSError), closing(Sockets()) as sockets:
            is_open = node.family == socket.AF_UNIX or _state(node) == ESTABLISHED
            caller.poll(sockets, self.flow.loop.now, has_message=is_open and bool(peek(node, 1)))

    def take(self, data: bytes) -> None:
        return super().take(data) if self.holds else self.next.take(data)

    def end(self) -> None:
        return super().end() if self.holds else self.next.end()

    def release(self) -> None:
        """Passes on the held data, or resets a connection whose client lost data: TCP may resend that much later."""
        if caller := self._caller:
            self._poll(caller)
            if caller.silence["writes"] or caller.silence["closed"]:
                return self.flow.connection.abort()
        super().release()
        return self.stop()

    def stop(self) -> None:
        super().stop()
        if self._timer:
            self._timer.cancel()
            self._timer = None
        if self.holds:
            with suppress(OSError):
                ignore_packets(self._client, on=False)


def _state(end: socket.socket) -> int:
    return end.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1)[0]


def _ends_of_peer(end: socket.socket) -> Ends:
    peer, own = end.getpeername(), end.getsockname()
    return Ends(pack_address(peer[0]) or b"", peer[1], pack_address(own[0]) or b"", own[1])
