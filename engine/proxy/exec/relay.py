"""The link of `exec`: it carries all connections of the command, and disturbs those to a destination.

The opener of a connection is a text of labels: its processes, its address, and each name that has had this address.
"""

import json
import os
import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from functools import partial
from typing import Any

from engine.host.network import seccomp
from engine.host.network.segments import Ends
from engine.proxy import Answer, Order, file_limit, marks
from engine.proxy import exec as orders
from engine.proxy._handshakes import Handshake
from engine.proxy.exec.connects import Attempt, Connects
from engine.proxy.links.connection import Connection
from engine.proxy.links.link import Link
from engine.proxy.links.upstream import MAX_THREADS, Address, Resolver, split
from engine.proxy.loop import Loop
from engine.proxy.toxiproxy_api.responder import Responder
from engine.proxy.trust import Grant
from engine.wire import json_line

FIRST_LOOKUP = 0.25  # seconds to wait for a new name, or a connection would meet its fault late
LOOKUP_INTERVAL = 1.0  # seconds between two lookups of a name
DELIVER_TIMEOUT = 5.0  # seconds for which data is still delivered after the command's end
POLL_INTERVAL = 0.01  # seconds


@dataclass(frozen=True)
class _Selection:
    """The connections to any of `to` that the process `pid` or a descendant has opened; 0 means all processes."""

    to: frozenset[str]
    pid: int

    def __contains__(self, opener: object) -> bool:
        labels = str(opener).split()
        return not self.to.isdisjoint(labels) and (not self.pid or str(self.pid) in labels)


class _Connection(Connection):
    __slots__ = ("address", "early")
    address: Address
    early: socket.socket | None  # to the destination, connected before the command's socket

    def close(self) -> None:
        if self.early:
            self.early.close()
        super().close()


class Relay(Link):
    def __init__(self, loop: Loop, listener: seccomp.Listener, grant: Grant | None = None) -> None:
        super().__init__("exec", "", "", loop, Resolver(loop))
        self._grant = grant
        file_limit.raise_limit()
        self._names: dict[str, set[str]] = {}  # the present addresses of each destination in use
        self._looking: set[str] = set()
        self._lookups = ThreadPoolExecutor(MAX_THREADS, "names")
        self._following = False
        self._connects = Connects(loop, listener, self)
        server = _OwnUser(socket.AF_UNIX)
        server.bind(orders.address(os.getpid()))
        server.listen()
        Responder(loop, server, self._respond)

    def grant(self) -> Grant | None:
        return self._grant

    # Connections

    def is_cut(self, attempt: Attempt) -> bool:
        """Returns whether an active fault keeps this attempt to connect from reaching its destination."""
        opener = self._opener(attempt)
        return bool(self.up.cuts(opener) or self.up.resets(opener) or self.down.holding_handshakes(opener))

    def admit(
        self,
        attempt: Attempt,
        ends: Ends,
        inode: int,
        answer: Callable[[], None],
        abandon: Callable[[], None],
    ) -> None:
        """Calls `answer` as soon as no fault holds the handshake, or `abandon` if its caller gives up first."""
        if self._handshakes:
            opener, pid = self._opener(attempt), attempt.processes[0]
            self._handshakes.add(
                Handshake(ends, inode, opener, pid, attempt.began, lambda _: answer(), abandon)
            )
        else:
            answer()

    def carry(self, attempt: Attempt, client: socket.socket, node: socket.socket | None) -> None:
        connection = _Connection(self, client, self._loop)
        connection.began, connection.opener = attempt.began, self._opener(attempt)
        connection.address, connection.early = (attempt.family, (attempt.host, attempt.port)), node
        connection.pid = attempt.processes[0]
        self._begin(connection)
        own = label(attempt.host, attempt.port)
        for name, addresses in list(self._names.items()):  # the name may have a new address
            if own not in addresses and name.endswith(f":{attempt.port}"):
                self._look_up(name)

    def _connect(self, connection: Connection) -> None:
        assert isinstance(connection, _Connection)
        node, connection.early = connection.early, None
        connection.adopt(node) if node else connection.connect([connection.address])

    def failed(self, attempt: Attempt) -> None:
        if attempt.host == "::1":
            return  # `localhost` is tried at 127.0.0.1 next
        for measurement in self.measurements.values():
            if measurement.covers(self._opener(attempt)):
                measurement.meter.opened(attempt.began).closed(self._loop.instant(), by_caller=False)

    def when_delivered(self, then: Callable[[], None], left: float = DELIVER_TIMEOUT) -> None:
        """Calls `then` when all that the command has sent is passed on."""
        connections = (c for c in self.connections if isinstance(c, Connection))
        if left > 0 and not all(c.up and c.up.done for c in connections):
            self._loop.after(POLL_INTERVAL, partial(self.when_delivered, then, left - POLL_INTERVAL))
        else:
            then()

    # Destinations

    def _opener(self, attempt: Attempt) -> str:
        own = label(attempt.host, attempt.port)
        names = [name for name, addresses in self._names.items() if own in addresses]
        return " ".join([own, *names, *map(str, attempt.processes)])

    def selected(self, order: Order) -> _Selection:
        """Returns the connections that an order selects, and starts to follow the addresses of its destinations."""
        for name in order["to"]:
            if name not in self._names:
                self._names[name] = set()
                self._look_up(name, FIRST_LOOKUP)
        if not self._following:
            self._following = True
            self._loop.after(LOOKUP_INTERVAL, self._refresh_names)
        return _Selection(frozenset(order["to"]), order.get("pid", 0))

    def _refresh_names(self) -> None:
        """Resolves the destinations' host names again at intervals, as long as a fault or a meter needs them."""
        used = {name for each in self._selections() if isinstance(each, _Selection) for name in each.to}
        self._names = {name: addresses for name, addresses in self._names.items() if name in used}
        for name in used:
            self._look_up(name)
        self._following = bool(used)
        if used:
            self._loop.after(LOOKUP_INTERVAL, self._refresh_names)

    def _look_up(self, name: str, patience: float = 0.0) -> None:
        """Resolves a name in a thread. The relay waits at most `patience` seconds, and takes a later answer when it
        comes.
        """
        if name in self._looking:
            return
        self._looking.add(name)
        lookup = self._lookups.submit(labels, name)

        def take() -> None:
            self._update_addresses(name, lookup.result())

        if wait([lookup], patience).done:
            take()
        else:
            lookup.add_done_callback(lambda _: self._loop.from_thread(take))

    def _update_addresses(self, name: str, labels: set[str]) -> None:
        """Stores the new addresses of a name, and labels the open connections to them with it."""
        self._looking.discard(name)
        if not labels or name not in self._names:
            return
        self._names[name] = labels
        changed = False
        for connection in self.connections:
            known = str(connection.opener).split()
            if known[0] in labels and name not in known:
                connection.opener, changed = f"{connection.opener} {name}", True
                for measurement in self.measurements.values():
                    measurement.follow(connection, midstream=True)
        if changed:
            self.up.version += 1
            self.down.version += 1
            self._schedule_update()

    # Orders

    def _respond(self, received: bytearray) -> tuple[bytes, bool] | None:
        answer = json_line.answer(received, self._answer_line)
        return None if answer is None else (answer, True)

    def _answer_line(self, line: bytes) -> Answer:
        try:
            return marks.answer(self._loop, self, json.loads(line))
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            return {
                "error": f"The `chaosboard exec` relay does not understand the command: {error!r}. Restart the service."
            }


class _OwnUser(socket.socket):
    """Accepts only root and the user of this process: an abstract socket has no permissions."""

    def accept(self) -> tuple[socket.socket, Any]:
        while True:
            client, address = super().accept()
            if orders.peer(client)[1] in (0, os.geteuid()):
                return client, address
            client.close()


def labels(name: str) -> set[str]:
    """Resolves "host:port" to the labels of its addresses. It avoids `Resolver`, which would take the command's REDIS_URL
    for chaosboard's own.
    """
    try:
        host, port = split(name)
        return {
            label(str(info[4][0]), port) for info in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        }
    except (OSError, ValueError):
        return set()


def label(host: str, port: int) -> str:
    """Returns "host:port" for an address, with the same text for both addresses of `localhost`."""
    return f"127.0.0.1:{port}" if host in ("::1", "0.0.0.0", "::") else f"{host}:{port}"
