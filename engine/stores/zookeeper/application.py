"""Test clients of ZooKeeper, which write with kazoo."""

import asyncio
import logging
import socket
import threading
import time
from contextlib import suppress
from typing import Any

from engine.clients import Dataset, Failed, Session
from engine.clients.application.broker import BrokerLibrary, Timeout, numeric_options
from engine.clients.application.route import Route
from engine.records.calls import Answer, Call
from engine.stores.zookeeper.client import POLL_INTERVAL, _Dataset, _Session, stop_client
from engine.stores.zookeeper.client_options import zookeeper_options
from engine.target import Target

START_TIMEOUT = 15.0  # seconds; the default of `KazooClient.start`
COST = "Sessions and their ephemeral nodes then expire sooner."


class Kazoo(BrokerLibrary):
    name = "kazoo"
    for_kept = Timeout(
        "timeout",
        4,
        f"Lower the session timeout with {{}}, so that a client leaves a silent node sooner. {COST}",
    )
    for_new = Timeout(
        "timeout",
        4,
        f"Lower the session timeout with {{}}, so that a client tries the next node sooner. {COST}",
    )

    def advice_for_url(self) -> str:
        return (
            "List all nodes of the ensemble in the connection string. A client does not learn of the others."
        )

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        assert isinstance(dataset, _Dataset)
        return _Writer(dataset, route.as_service(self.service), numeric_options(route, "zookeeper"))


class _Writer(_Session):
    """kazoo chooses a server and reconnects by itself. It queues writes meanwhile, but sends none twice."""

    def __init__(self, dataset: _Dataset, servers: Target, options: dict[str, float]) -> None:
        super().__init__(dataset, dataset.place(0), from_replicas=False, last=False)
        self.nodes = servers.nodes
        self.options = zookeeper_options(self.nodes[0]) | options
        self.server = ""  # the name of the node to which kazoo has connected last

    async def call(self, call: Call) -> Answer:
        answer = await super().call(call)
        self.asked = self.server  # a queued write went to the server after the reconnect
        return answer

    async def connected(self) -> Any:
        """Returns the kazoo client, and starts a new one if there is none or it has given up."""
        from kazoo.protocol.states import KeeperState

        ended = (KeeperState.CLOSED, KeeperState.AUTH_FAILED)  # in these states, kazoo does not reconnect
        try:
            if self.connection is None or self.connection.client_state in ended:
                await self._start()
        except asyncio.CancelledError:
            self.drop()
            raise Failed("no answer in time, and nothing was sent") from None
        finally:
            self.asked = self.server
        return self.connection

    async def _start(self) -> None:
        from kazoo.client import KazooClient

        logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # it logs each attempt that fails
        self.drop()
        hosts = [node.address for node in self.nodes]
        self.connection = KazooClient(hosts, handler=self._handler(), **self.options)
        started, end = self.connection.start_async(), time.monotonic() + START_TIMEOUT
        while not started.is_set():
            if time.monotonic() > end:
                self.drop()
                raise Failed(f"no connection within {START_TIMEOUT:g} s")
            await asyncio.sleep(POLL_INTERVAL)

    def _handler(self) -> Any:
        """Returns kazoo's default handler, extended to note the server, which the client does not report."""
        from kazoo.handlers.threading import SequentialThreadingHandler

        handler = SequentialThreadingHandler()
        connect = handler.create_connection

        def connect_and_note(address: tuple[str, int], **options: Any) -> Any:
            if self.connection and self.connection.handler is handler:
                self.server = self._node_name_at(address)
            return connect(address=address, **options)

        handler.create_connection = connect_and_note
        return handler

    def _node_name_at(self, address: tuple[str, int]) -> str:
        """Returns the name of the node with this IP address and port, or "". It runs in kazoo's thread."""
        for node in self.nodes:
            with suppress(OSError):
                if any(record[4][:2] == address for record in socket.getaddrinfo(node.host, node.port)):
                    return node.name
        return ""

    def forget(self) -> None:
        """Keeps the client after an error, since kazoo reconnects by itself."""

    def drop(self) -> None:
        """Stops the client in a thread of its own. At a silent server, it would block one of the loop's few threads."""
        if self.connection is not None:
            threading.Thread(target=stop_client, args=(self.connection,), daemon=True).start()
        self.connection = None

    async def close(self) -> None:
        self.drop()
