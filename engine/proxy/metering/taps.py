"""Shows meters what passes on the caller's side of connections. A connection without a tap has no stage for it."""

import socket
from typing import ClassVar, Protocol

from engine.proxy.links import chain
from engine.proxy.links.flow import READ_SIZE, Flow, peek
from engine.proxy.loop import Loop
from engine.proxy.metering.meter import Conversation, Meter
from engine.proxy.toxics import Stage, Toxic

_OPEN = (b"\x01", b"\x02", b"\x03")  # the first byte of TCP_INFO: established, or about to be


class Tapped(Protocol):
    """What a tap needs of a `Connection`."""

    client: socket.socket
    loop: Loop
    tap: "Tap | None"

    def flows(self) -> tuple[Flow, ...]: ...


class Tap:
    """Shows the data of one connection to its meters. While the caller's data stays in its socket, as during a cut, it
    peeks there.
    """

    def __init__(self, connection: Tapped) -> None:
        self.conversations: dict[Meter, Conversation] = {}
        self._connection = connection
        self._peeked = 0  # bytes that the conversations have seen, and the flow has not read
        self._stages: list[tuple[Flow, Stage]] = []
        self._sees_socket = True  # whether that has the same bytes as its stages
        connection.tap = self
        if connection.flows():
            self.enter()
        else:
            connection.loop.forget(connection.client.fileno())  # a connection that is to be reset is watched
            connection.loop.watch(connection.client.fileno(), lambda mask: self.peek())

    def enter(self) -> None:
        """Inserts the tap's stages, once the connection has its flows."""
        up, down = self._connection.flows()
        self._stages = [(up, _Sent(up, self)), (down, _Answered(down, self))]
        for flow, stage in self._stages:
            chain.insert(flow, stage)

    def leave(self, meter: Meter) -> None:
        self.conversations.pop(meter, None)
        if self.conversations:
            return
        for flow, stage in self._stages:
            chain.remove(flow, stage)
        if not self._stages:
            self._connection.loop.forget(self._connection.client.fileno())
        self._connection.tap, self._stages = None, []

    def note_decrypted(self) -> None:
        """Tells the conversations that plain text follows, and stops peeking at the encrypted socket."""
        self._peeked, self._sees_socket = 0, False
        for conversation in self.conversations.values():
            conversation.note_decrypted()

    def peek(self) -> None:
        data = peek(self._connection.client, READ_SIZE) if self._sees_socket else b""
        self._report_sent(data[self._peeked :])
        self._peeked = max(self._peeked, len(data))
        if self._has_left():
            self.ended(by_caller=True)

    def sent(self, data: bytes) -> None:
        seen, self._peeked = self._peeked, max(0, self._peeked - len(data))
        self._report_sent(data[seen:])

    def _report_sent(self, data: bytes) -> None:
        for conversation in self.conversations.values():
            conversation.sent(self._connection.loop.now, data)

    def answered(self, data: bytes) -> None:
        for conversation in self.conversations.values():
            conversation.answered(self._connection.loop.now, data)

    def ended(self, *, by_caller: bool, reset: bool = False) -> None:
        """Tells the conversations that one side has closed or reset the connection."""
        for conversation in self.conversations.values():
            conversation.closed(self._connection.loop.now, by_caller, reset)

    def close(self) -> None:
        """Reports the end of the connection. Call it before the sockets are closed."""
        self.peek()
        self.ended(by_caller=False, reset=True)
        self._connection.tap, self._stages = None, []

    def _has_left(self) -> bool:
        return self._connection.client.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1) not in _OPEN


class _TapStage(Stage):
    fixed: ClassVar[bool] = True

    def __init__(self, flow: Flow, tap: Tap) -> None:
        super().__init__(flow, Toxic("", "", flow.side.stream, 1.0, {}, type(self)))
        self._tap = tap


class _Sent(_TapStage):
    place: ClassVar[int] = -1

    def take(self, data: bytes) -> None:
        self._tap.sent(data)
        self.next.take(data)

    def waits(self) -> None:
        self._tap.peek()

    def end(self) -> None:
        self._tap.ended(by_caller=True)
        self.next.end()


class _Answered(_TapStage):
    place: ClassVar[int] = 1

    def take(self, data: bytes) -> None:
        self._tap.answered(data)
        self.next.take(data)

    def end(self) -> None:
        self._tap.ended(by_caller=False)
        self.next.end()
