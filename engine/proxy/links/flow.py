"""One direction of a connection, from a source socket to a sink socket.

Without toxics, data is passed on as it arrives, and large amounts are spliced. With toxics, it passes a chain of
stages, one for each toxic that applies.

The loop reports only changes of the sockets. So a method that leaves data in the source sets `unread`, and one that
cannot write everything to the sink sets `stuck`.
"""

import socket
from base64 import b64decode, b64encode
from collections import deque
from collections.abc import Callable
from typing import Protocol

from engine.proxy.links import arrival, pipes
from engine.proxy.links.chain import refit
from engine.proxy.links.interfaces import AnyConnection, Sink
from engine.proxy.links.side import Side
from engine.proxy.links.splice import Splice
from engine.proxy.loop import IN_OR_OVER, OUT, OVER, Loop
from engine.proxy.succession import FlowState
from engine.proxy.toxics import Stage, Toxic

READ_SIZE = 128 * 1024  # bytes; a flow that fills it is spliced from then on
MAX_READS = 16  # in a row, before other connections have their turn
_BUFFER = bytearray(READ_SIZE)  # shared by all flows: each sends or copies its data at once
_VIEW = memoryview(_BUFFER)


class StreamConnection(AnyConnection, Protocol):
    def half_closed(self, flow: "Flow") -> None: ...


class Flow:
    datagrams = False
    __slots__ = (
        "_backlog", "_closing", "_early", "_receive", "_send", "_sink", "_source", "_stamped", "backlog",
        "chain", "connection", "done", "ended", "held", "loop", "pending", "side", "skipped", "splice",
        "stuck", "unread", "version",
    )  # fmt: skip

    def __init__(
        self, connection: StreamConnection, side: Side, source: socket.socket, sink: socket.socket, loop: Loop
    ) -> None:
        self.connection = connection
        self.side = side
        self.loop = loop
        self._source = source
        self._sink = sink
        self._receive = source.recv_into
        self._send = sink.send
        self._stamped = False  # the source's data has time stamps
        self.version = 0  # of the side's toxics, as this flow knows them
        self.chain: tuple[Stage, ...] = ()
        self.skipped: set[Toxic] | None = None  # toxics that do not apply to this flow, by chance
        self.held = False  # by a cut: it neither reads nor writes
        self.ended = False  # the source has sent its end
        self.pending = 0  # bytes, in the chain
        self._backlog: deque[bytes] | None = None  # data for the sink, which would not take it yet
        self.backlog = 0  # its bytes
        self.splice: Splice | None = None
        self.stuck = False  # the sink did not take all data
        self.unread = False  # the source has more data
        self._closing = False  # the end comes after the backlog
        self._early = False  # a stage ended the flow
        self.done = False  # its end has been passed on

    @property
    def source(self) -> socket.socket:
        return self._source

    @property
    def is_cut_off(self) -> bool:
        """Returns whether a toxic has ended this flow before its source did."""
        return self._early

    # Events of the sockets

    def listener(self, other: "Flow") -> Callable[[int], None]:
        """Returns the event handler for the source socket, which this flow reads and the flow `other` writes to.

        It handles the most frequent case itself: a small message, and no toxics.
        """
        side, receive, send = self.side, self._receive, self._send

        def handle(mask: int) -> None:
            if other.stuck and mask & OUT:
                other.writable()
            if not mask & IN_OR_OVER:
                return None
            if (
                mask & OVER
                or self.chain
                or self.stuck
                or self.splice is not None
                or self.ended
                or self.version != side.version
            ):
                return self.read(mask & OVER)
            try:
                size = receive(_BUFFER)
            except OSError as error:
                return None if isinstance(error, BlockingIOError) else self.connection.abort()
            if not size:
                return self.finish()
            side.received += size
            try:
                sent = send(_VIEW[:size])
            except BlockingIOError:
                sent = 0
            except OSError:
                return self.connection.abort()
            side.sent += sent
            if sent < size:
                self._add_to_backlog(bytes(_VIEW[sent:size]))
                self.unread = True
            elif size == READ_SIZE:
                self._splice()
            return None

        return handle

    def read(self, over: int) -> None:
        """Reads from the source; to its end if `over` is set, because the other side has closed or failed."""
        if self.connection.closed:
            return None
        if self.version != self.side.version:
            refit(self)
        if self.chain:
            return self._read_into_chain(over)
        if self.stuck or self.ended:
            self.unread = True
            return None
        if self.splice is not None:
            return self._splice()
        side, receive = self.side, self._receive
        while True:
            try:
                size = receive(_BUFFER)
            except BlockingIOError:
                return None
            except OSError:
                return self.connection.abort()
            if not size:
                return self.finish()
            side.received += size
            if not self._send_buffer(size):
                self.unread = True
                return None
            if size == READ_SIZE:
                return self._splice()
            if not over:
                return None

    def _send_buffer(self, size: int) -> bool:
        """Sends the first `size` bytes of the buffer. False if the sink did not take all of them."""
        try:
            sent = self._send(_VIEW[:size])
        except BlockingIOError:
            sent = 0
        except OSError:
            self.connection.abort()
            return False
        self.side.sent += sent
        if sent < size:
            self._add_to_backlog(bytes(_VIEW[sent:size]))
            return False
        return True

    def writable(self) -> None:
        """Sends the backlog when the sink can take more, and then resumes reading."""
        if self.version != self.side.version:
            refit(self)
        if not self.stuck or self.held:
            return
        self.stuck = False
        backlog = self._backlog
        while backlog and not self.stuck:
            data = backlog.popleft()
            self.backlog -= len(data)
            self.take(data, first=True)
        if self.stuck or self.connection.closed:
            return
        if self._closing:
            self._shut_down_sink()
        elif self.splice is not None:
            self._splice()
        else:
            self.resume()

    def resume(self) -> None:
        """Goes on reading if the source has more data."""
        if self.unread and not self.connection.closed:
            self.unread = False
            self.read(1)

    def _splice(self) -> None:
        if self.splice is None:
            pipe = pipes.take()
            if pipe is None:
                self.unread = True
                return self.loop.soon(self.resume)
            self.splice = Splice(self, pipe, self._source.fileno(), self._sink.fileno())
        return self.splice.run()

    # With toxics

    def _read_into_chain(self, over: int) -> None:
        loop = self.loop
        for _ in range(MAX_READS):
            if self.ended:
                return None
            if self.held or self.pending + self.backlog >= min(stage.max_pending for stage in self.chain):
                self.unread = True
                if self.held:
                    self._hold()
                return None
            try:
                size, ancillary, _, _ = self._source.recvmsg_into([_BUFFER], arrival.ANCILLARY_SIZE)
            except BlockingIOError:
                return None
            except OSError:
                return self.connection.abort()
            if not size:
                return self.finish()
            self.side.received += size
            now = loop.now
            loop.now = arrival.arrival_time(ancillary, now)
            self.chain[0].take(bytes(_VIEW[:size]))
            loop.now = now
            if self.connection.closed or (size < READ_SIZE and not over):
                return None
            if not self.chain:
                break
        self.unread = True
        return loop.soon(self.resume)

    def _hold(self) -> None:
        """Leaves the data in the source during a cut, and counts the connection as hit if data waits there."""
        self.side.holding.add(self)
        has_data = bool(peek(self._source, 1))
        for stage in self.chain:
            stage.waits()
            if stage.holds and has_data:
                stage.count()

    def update_stages(self) -> None:
        """Rebuilds the chain of stages if the side's toxics have changed."""
        if self.version != self.side.version and not self.connection.closed:
            refit(self)
            if self.chain and not self._stamped and not self.connection.closed:
                self._stamped = True
                arrival.enable(self._source)
        if self.held and (self.unread or self.pending):
            self.side.holding.add(self)

    def stop_splicing(self) -> None:
        if self.splice is not None:
            data, self.splice = self.splice.end(), None
            if data:
                self._add_to_backlog(data)
                self.loop.soon(self.writable)  # the sink may be writable already, which is not reported again

    # The end of the chain

    def take(self, data: bytes, first: bool = False) -> None:
        """Writes `data`, or keeps it for later: in front of the backlog if `first`, else behind it."""
        if self.stuck or self.connection.closed:
            return self._add_to_backlog(data)
        try:
            sent = self._send(data)
        except BlockingIOError:
            sent = 0
        except OSError:
            return self.connection.abort()
        self.side.sent += sent
        if sent < len(data):
            self._add_to_backlog(data[sent:], first)
        return None

    def _add_to_backlog(self, data: bytes, first: bool = False) -> None:
        self.stuck = True
        if self._backlog is None:
            self._backlog = deque()
        (self._backlog.appendleft if first else self._backlog.append)(data)
        self.backlog += len(data)

    def finish(self) -> None:
        """Passes the end of the source into the chain of stages."""
        self.ended = True
        if self.chain:
            self.chain[0].end()
        else:
            self.end()

    def finish_with(self, data: bytes) -> None:
        """Sends `data` and the end, in place of what the source may still send."""
        if self.ended:
            return
        self.stop_splicing()
        next((stage for stage in self.chain if stage.place >= -1), self).take(data)
        if not self.connection.closed:
            self.finish()

    def finish_early(self, rest: Sink) -> None:
        """Lets no more data pass. What is in the `rest` of the chain still arrives, then the connection closes."""
        if not self._early:
            self._early = self.ended = True
            rest.end()

    def end(self) -> None:
        """Shuts the sink down once the end has passed the chain, but only after the backlog."""
        if self.stuck or self._closing:
            self._closing = True
        else:
            self._shut_down_sink()

    def _shut_down_sink(self) -> None:
        self._closing = True
        try:
            self._sink.shutdown(socket.SHUT_WR)
        except OSError:
            return self.connection.abort()
        return self.connection.close() if self._early else self.connection.half_closed(self)

    # Succession

    def state(self, unparsed: bytes) -> FlowState | None:
        """Returns what the proxy's successor needs to go on without toxics. `unparsed` comes behind the backlog.

        None if a toxic has ended the flow early.
        """
        if self._early:
            return None
        self.stop_splicing()
        unsent = b"".join(self._backlog or ()) + unparsed
        return {
            "unsent": b64encode(unsent).decode(),
            "ended": self.ended,
            "closing": self._closing,
            "done": self.done,
        }

    def restore(self, state: FlowState) -> None:
        self.ended, self._closing, self.done = state["ended"], state["closing"], state["done"]
        if unsent := b64decode(state["unsent"]):
            self._add_to_backlog(unsent)

    def clear(self) -> None:
        """Drops all data and timers when the connection is closed."""
        for stage in self.chain:
            stage.stop()
        self.side.holding.discard(self)
        self.chain, self._backlog, self.backlog, self.pending = (), None, 0, 0
        if self.splice is not None:
            self.splice.drop()
            self.splice = None


def peek(source: socket.socket | None, size: int) -> bytes:
    """Returns up to `size` received bytes without taking them out of the socket, or b"" after its end or an error."""
    try:
        return source.recv(size, socket.MSG_PEEK) if source is not None else b""
    except OSError:
        return b""
