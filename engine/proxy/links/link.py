"""A link: the address on which clients connect, the one of the node, and the toxics in between."""

import errno
import itertools
import socket
import time
from collections.abc import Container, Iterable

from engine.errors import Refused
from engine.proxy import Order, _handshakes, file_limit, succession, trust
from engine.proxy.links.connection import Connection
from engine.proxy.links.interfaces import AnyConnection
from engine.proxy.links.listening import listen_on, name_of
from engine.proxy.links.side import Side
from engine.proxy.links.upstream import Resolver
from engine.proxy.loop import IN_OR_OVER, Loop
from engine.proxy.metering.measurement import Measurement
from engine.proxy.metering.openers import NOBODY, Members, owners, owners_of_connections, refuse
from engine.proxy.toxics import Toxic
from engine.proxy.toxics.bases import reset_toxics
from engine.runtime.clock import NS

MAX_BATCH = 64  # connections to accept or to update in a row, before other events have their turn
NO_RESOURCES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)


class Link:
    """Forwards TCP connections from `listen` to `upstream`, both "host:port", while it is `enabled`."""

    protocol = "tcp"

    def __init__(self, name: str, listen: str, upstream: str, loop: Loop, resolver: Resolver) -> None:
        self.name = name
        self.listen = listen
        self.upstream = upstream
        self.up = Side("upstream")  # from the clients to the node
        self.down = Side("downstream")
        self.connections: set[AnyConnection] = set()
        self._loop = loop
        self._resolver = resolver
        self._waiting: list[Connection] = []  # new ones, for the end of a cut
        self._listener: socket.socket | None = None
        self._handshakes: _handshakes.Handshakes | None = None  # while a toxic holds them
        self._updating = False
        self._requested = listen  # where it was asked to listen, as on port 0
        self.members: Members = {}  # see `tell_apart`
        self.measurements: dict[str, Measurement] = {}  # by mark
        self.retry_for = 0.0  # seconds for which a new connection waits until the node listens
        self.began = 0  # when it began to listen, in monotonic nanoseconds

    @property
    def enabled(self) -> bool:
        return self._listener is not None

    def start(self, listener: socket.socket | None = None) -> None:
        """Begins to listen, or takes over a `listener`. Raises OSError or ValueError."""
        if self._listener is not None:
            return
        self._requested = self.listen
        self._listener = listener = listener or self._open()
        self.listen = name_of(listener)
        self.began = time.monotonic_ns()
        self._loop.priority.update(self, bool(self.toxics()))
        self._loop.watch(listener.fileno(), self._accept)
        self._hold_handshakes()

    def grant(self) -> trust.Grant | None:
        return trust.stored_grant()

    def _open(self) -> socket.socket:
        return listen_on(self.listen)

    def listens_on(self, address: str) -> bool:
        """Returns whether the link listens on `address`, or was asked to, as with port 0."""
        return address in (self.listen, self._requested)

    def stop(self) -> None:
        """Stops listening, and closes all connections."""
        if self._listener is None:
            return
        self._loop.priority.update(self, False)
        self._loop.forget(self._listener.fileno())
        self._release_handshakes()
        self._listener.close()
        self._listener = None
        for connection in [*self.connections, *self._waiting]:
            connection.close()
        self._waiting.clear()

    def _accept(self, mask: int = 0) -> None:
        for _ in range(MAX_BATCH):
            if self._listener is None:
                return
            if not file_limit.take(2):
                self._loop.after(file_limit.RETRY_INTERVAL, self._accept)  # new clients wait in the kernel
                return
            try:
                client, _ = self._listener.accept()
            except OSError as error:
                file_limit.give_back(2)
                if isinstance(error, BlockingIOError):
                    return
                if error.errno in NO_RESOURCES:
                    self._loop.after(file_limit.RETRY_INTERVAL, self._accept)
                    return
                continue  # the client has left already
            if self._handshakes:  # it has inherited the listener's option
                _handshakes.ignore_packets(client, on=False)
            self._begin(Connection(self, client, self._loop))
        self._loop.soon(self._accept)

    def _begin(self, connection: Connection) -> None:
        self.connections.add(connection)
        if any(openers is not None for openers in self._selections()):
            self._find_openers([connection])
        for measurement in self.measurements.values():
            measurement.follow(connection, midstream=False)
        if self.up.is_cut(connection.opener):
            for toxic in self.up.cuts(connection.opener):
                toxic.hits.add(connection)
            self._waiting.append(connection)
        elif resets := self.up.resets(connection.opener):
            self._reset(connection, min(resets, key=lambda toxic: toxic.attributes["timeout"]))
        else:
            self._connect(connection)

    def _reset(self, connection: Connection, toxic: Toxic) -> None:
        """Resets a new connection without connecting to the node: MySQL bans a host for broken handshakes."""
        wait = int(toxic.attributes["timeout"] * NS / 1000)

        def reset() -> None:
            if connection.closed or (
                wait and (connection not in self._waiting or toxic not in self.up.toxics)
            ):
                return
            if wait:
                self._waiting.remove(connection)
            toxic.hits.add(connection)
            connection.abort()

        self._loop.at(connection.began + reset_toxics.GRACE + wait, reset)
        if wait:
            self._waiting.append(connection)  # it reaches the node if the toxic ends first
        else:
            self._loop.forget(connection.client.fileno())
            self._loop.watch(connection.client.fileno(), lambda mask: reset() if mask & IN_OR_OVER else None)

    def _connect(self, connection: Connection) -> None:
        self._resolver.find(self.upstream, connection.connect)

    # Handshakes

    def _hold_handshakes(self) -> None:
        if self.down.handshake_toxics:
            if self._listener:
                _handshakes.ignore_packets(self._listener)
            if not self._handshakes:
                self._handshakes = _handshakes.Handshakes(self)
                self._poll_handshakes(self._handshakes)

    def _poll_handshakes(self, handshakes: _handshakes.Handshakes) -> None:
        if handshakes is self._handshakes:
            self._update_handshakes(handshakes)
            self._loop.after(_handshakes.POLL_INTERVAL, lambda: self._poll_handshakes(handshakes))

    def _update_handshakes(self, handshakes: _handshakes.Handshakes) -> None:
        now = self._loop.instant()
        new = handshakes.update(now, self._listener)
        for (inode, ends), owner in zip(new.items(), owners(list(new), self.members), strict=True):
            handshakes.add(_handshakes.Handshake(ends, inode, *owner, now, self._answer))
        if not self.down.handshake_toxics:
            self._release_handshakes()

    def _answer(self, handshake: _handshakes.Handshake) -> None:
        if self._listener and (client := _handshakes.accept(self._listener, handshake.ends)):
            connection = Connection(self, client, self._loop)
            connection.began, connection.opener, connection.pid = (
                handshake.began,
                handshake.opener,
                handshake.pid,
            )
            self._begin(connection)

    def _release_handshakes(self) -> None:
        if self._handshakes:
            self._handshakes.close()
            self._handshakes = None
            if self._listener:
                _handshakes.ignore_packets(self._listener, on=False)

    # Succession

    def state(self) -> succession.LinkState:
        """Returns what the proxy's successor needs to take over this link, which has no toxics."""
        assert self._listener is not None
        connections = [c.state() for c in self.connections if isinstance(c, Connection)]
        return {
            "listen": self.listen,
            "listener": self._listener.fileno(),
            "began": self.began,
            "connections": [connection for connection in connections if connection],
        }

    def restore(self, state: succession.LinkState) -> None:
        """Takes over the listener and the connections that the proxy's predecessor has left."""
        self.start(succession.socket_from_descriptor(state["listener"]))
        self.began = state["began"]
        for connection_state in state["connections"]:
            file_limit.take(2)
            connection = Connection(
                self, succession.socket_from_descriptor(connection_state["client"]), self._loop
            )
            connection.began = connection_state["began"]
            if connection_state["flows"]:
                self.connections.add(connection)
                connection.restore(connection_state)
            else:
                self._begin(connection)

    # Openers

    def tell_apart(self, members: Members) -> None:
        """Makes the link identify which of these `members` opened each connection. Raises Refused if it can't."""
        if self._listener is None or self.protocol != "tcp":
            raise Refused(f"The link proxy can't tell which node sends traffic to {self.listen}.")
        older = {name: processes for name, processes in self.members.items() if name not in members}
        known = {**members, **older}  # the first name counts where two have the same process
        if known == self.members and all(c.opener is not None for c in self.connections):
            return
        refuse(self._listener, members)
        self.members = known
        before = {connection: connection.opener for connection in self.connections}
        for connection in self.connections:
            connection.opener = None
        self._find_openers(self.connections)
        for connection, opener in before.items():  # its process may have ended since
            connection.opener = connection.opener or opener or NOBODY

    def selected(self, order: Order) -> Container[str | None] | None:
        """Returns the openers whose connections the order is for, or None for all. Raises ValueError."""
        if "openers" not in order:
            return None
        if unknown := set(order["openers"]) - self.members.keys() - {NOBODY}:
            raise ValueError(f"not told apart: {', '.join(sorted(unknown))}")
        return frozenset(order["openers"])

    def _selections(self) -> list[Container[str | None] | None]:
        """Returns for each toxic and measurement the openers whose connections it applies to. None means all."""
        return [*(t.openers for t in self.toxics()), *(m.openers for m in self.measurements.values())]

    def _find_openers(self, connections: Iterable[AnyConnection]) -> None:
        unknown = [
            connection
            for connection in connections
            if isinstance(connection, Connection) and connection.opener is None
        ]
        found = (
            owners_of_connections([connection.client for connection in unknown], self.members)
            if unknown
            else []
        )
        for connection, owner in zip(unknown, found, strict=True):
            connection.opener, connection.pid = owner

    def measure(self, mark: str, openers: Container[str | None] | None) -> Measurement:
        """Starts or continues measuring the calls of `openers`, or of all for None, also on open connections."""
        measurement = self.measurements.setdefault(mark, Measurement())
        measurement.openers = openers
        if openers is not None:
            self._find_openers(self.connections)
        for connection in self.connections:
            measurement.follow(connection, midstream=True)
        return measurement

    def stop_measuring(self, mark: str) -> None:
        if measurement := self.measurements.pop(mark, None):
            measurement.end(self.connections)

    # Toxics

    def side(self, stream: str) -> Side:
        return self.up if stream == "upstream" else self.down

    def toxics(self) -> list[Toxic]:
        return [*self.up.toxics, *self.down.toxics]

    def toxic(self, name: str) -> Toxic | None:
        return next((toxic for toxic in self.toxics() if toxic.name == name), None)

    def add(self, toxic: Toxic) -> None:
        """Adds a toxic, which also applies to open connections."""
        if toxic.openers is not None:
            self._find_openers(self.connections)
        self.side(toxic.stream).add(toxic)
        self._schedule_update()

    def replace(self, old: Toxic, new: Toxic) -> None:
        self.side(old.stream).replace(old, new)
        self._schedule_update()

    def remove(self, *toxics: Toxic) -> None:
        for toxic in toxics:
            self.side(toxic.stream).remove(toxic)
        if toxics:
            self._schedule_update()

    def _schedule_update(self) -> None:
        """Schedules an update of all flows after a change of toxics. One that receives data earlier updates itself."""
        self._loop.priority.update(self, bool(self.toxics()))
        self._hold_handshakes()
        if not self._updating:
            self._updating = True
            self._loop.soon(self._update_flows)

    def _update_flows(self) -> None:
        """Updates first the flows that hold data back, and then the others in batches."""
        self._updating = False
        if self._handshakes:
            self._update_handshakes(self._handshakes)
        waiting, self._waiting = self._waiting, []
        for connection in waiting:
            if not connection.closed:
                self._begin(connection)  # or it goes on waiting
        for side in (self.up, self.down):
            holding, side.holding = side.holding, set()
            for flow in holding:
                flow.update_stages()
        connections = iter(list(self.connections))

        def update_batch() -> None:
            batch = list(itertools.islice(connections, MAX_BATCH))
            for connection in batch:
                if isinstance(connection, Connection):
                    connection.reopen_encrypted()
                for flow in connection.flows():
                    if not connection.closed:
                        flow.update_stages()
            if batch:
                self._loop.soon(update_batch)

        self._loop.soon(update_batch)
