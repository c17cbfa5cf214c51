"""UDP links: each client has a session, which ends when it has been idle for a while.

A datagram is passed on whole, late, or not at all. During a cut, or when too many wait, datagrams are lost.
"""

import socket
from typing import Any, ClassVar

from engine.proxy import file_limit
from engine.proxy.links.chain import refit
from engine.proxy.links.interfaces import Sink
from engine.proxy.links.link import MAX_BATCH, Link
from engine.proxy.links.listening import bind_on
from engine.proxy.links.side import Side
from engine.proxy.links.upstream import Address, Resolver
from engine.proxy.loop import IN_OR_OVER, Loop
from engine.proxy.metering.hits import Hits
from engine.proxy.toxics import MAX_PENDING, Stage, Toxic

IDLE_TIMEOUT = 60.0  # seconds after which a session ends
_BUFFER = bytearray(65536)  # the largest datagram


class DatagramLink(Link):
    protocol = "udp"

    def __init__(self, name: str, listen: str, upstream: str, loop: Loop, resolver: Resolver) -> None:
        super().__init__(name, listen, upstream, loop, resolver)
        self._sessions: dict[Any, Session] = {}  # by the client's address

    def _open(self) -> socket.socket:
        return bind_on(self.listen)

    def _accept(self, mask: int = 0) -> None:
        for _ in range(MAX_BATCH):
            if self._listener is None:
                return
            try:
                size, client = self._listener.recvfrom_into(_BUFFER)
            except BlockingIOError:
                return
            except OSError:
                continue
            session = self._sessions.get(client) or self._begin_session(client)
            if session is not None:
                session.up.receive(bytes(_BUFFER[:size]))
        self._loop.soon(self._accept)

    def _begin_session(self, client: Any) -> "Session | None":
        if not file_limit.take(2):
            return None
        session = self._sessions[client] = Session(self, client, self._loop)
        self.connections.add(session)
        self._resolver.find(self.upstream, session.connect)
        return session

    def answer(self, client: Any, data: bytes) -> None:
        if self._listener is not None:
            self._listener.sendto(data, client)

    def forget(self, session: "Session") -> None:
        self._sessions.pop(session.client, None)


class Session:
    """The counterpart of `Connection` for datagrams."""

    http2: ClassVar[None] = None
    unparsed = False
    hit_by: tuple[Hits, ...] = ()  # stays empty: single datagrams are counted
    opener: str | None = None  # UDP has no connection whose other end could be found

    def __init__(self, link: DatagramLink, client: Any, loop: Loop) -> None:
        self.link = link
        self.client = client  # its address
        self.loop = loop
        self.began = loop.now
        self.closed = False
        self._active = True  # since the last check
        self._node: socket.socket | None = None
        self._early: list[bytes] = []  # datagrams, while the name of the node is looked up
        self.up = DatagramFlow(self, link.up)
        self.down = DatagramFlow(self, link.down)
        self._timer = loop.after(IDLE_TIMEOUT, self._close_if_idle)
        for flow in self.flows():
            flow.update_stages()

    def connect(self, addresses: list[Address]) -> None:
        if self.closed:
            return
        if not addresses:
            return self.close()
        family, name = addresses[0]
        try:
            self._node = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
            self._node.connect(name)
        except OSError:
            return self.close()
        self.loop.watch(self._node.fileno(), self._read_node)
        for data in self._early:
            self.send(self.up, data)
        self._early.clear()
        return None

    def _read_node(self, mask: int) -> None:
        while mask & IN_OR_OVER and self._node is not None:
            try:
                size = self._node.recv_into(_BUFFER)
            except BlockingIOError:
                return
            except OSError:
                continue  # nothing listens there: the datagram is lost, and the client is not told
            self.down.receive(bytes(_BUFFER[:size]))

    def send(self, flow: "DatagramFlow", data: bytes) -> None:
        self._active = True
        try:
            if flow is self.down:
                self.link.answer(self.client, data)
            elif self._node is not None:
                self._node.send(data)
            elif len(self._early) < MAX_BATCH:
                self._early.append(data)
        except OSError:
            return  # lost
        flow.side.sent += len(data)

    def flows(self) -> "tuple[DatagramFlow, ...]":
        return (self.up, self.down)

    def _close_if_idle(self) -> None:
        if not self._active:
            return self.close()
        self._active = False
        self._timer = self.loop.after(IDLE_TIMEOUT, self._close_if_idle)
        return None

    def close(self) -> None:
        if self.closed:
            return
        self.closed = True
        self._timer.cancel()
        self.link.connections.discard(self)
        self.link.forget(self)
        file_limit.give_back(2)
        for flow in self.flows():
            flow.clear()
        if self._node is not None:
            self.loop.forget(self._node.fileno())
            self._node.close()
            self._node = None

    abort = close

    def answer_instead(self, data: bytes) -> None:
        """Does nothing: only streams are answered."""


class DatagramFlow:
    """The counterpart of `Flow` for datagrams. Only its stages hold data."""

    datagrams = True
    stuck = unread = held = False

    def __init__(self, connection: Session, side: Side) -> None:
        self.connection = connection
        self.side = side
        self.loop = connection.loop
        self.chain: tuple[Stage, ...] = ()
        self.skipped: set[Toxic] | None = None
        self.version = self.pending = 0

    def receive(self, data: bytes) -> None:
        self.update_stages()
        self.side.received += len(data)
        if not self.chain:
            self.take(data)
        elif self.pending < MAX_PENDING:
            self.chain[0].take(data)

    def update_stages(self) -> None:
        if self.version != self.side.version and not self.connection.closed:
            refit(self)

    def take(self, data: bytes) -> None:
        if not self.connection.closed:
            self.connection.send(self, data)

    def end(self) -> None:
        """Does nothing: datagrams have no end."""

    def finish_early(self, rest: Sink) -> None:
        """Does nothing: later datagrams are lost."""

    def resume(self) -> None:
        """Does nothing: no data waits in the sockets."""

    writable = stop_splicing = resume

    def clear(self) -> None:
        for stage in self.chain:
            stage.stop()
        self.chain, self.pending = (), 0
