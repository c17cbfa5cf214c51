"""Test clients of NATS, which write to the workload's bucket with nats-py."""

import asyncio
from typing import Any

from engine.clients import Dataset, Failed, Session
from engine.clients.application.broker import (
    BrokerLibrary,
    Timeout,
    close_in_background,
    close_soon,
    numeric_options,
)
from engine.clients.application.route import Route, name_at
from engine.records.calls import Answer, Call
from engine.stores.nats.client import _Dataset, _Session
from engine.stores.nats.client_options import nats_options
from engine.target import Target
from engine.wire import reason


class NatsPy(BrokerLibrary):
    name = "nats-py"
    for_kept = Timeout(
        "ping_interval",
        2,
        "Connect with {}, so that a client leaves a silent node after about 6 s.",
    )
    for_new = Timeout(
        "connect_timeout", 1, "Connect with {}, so that a client tries the next node after 1 s."
    )

    def advice_for_url(self) -> str:
        return "List all nodes in the URL. A client learns of the others only after it has connected."

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        assert isinstance(dataset, _Dataset)
        return _Writer(dataset, route, self.service)


class _Writer(_Session):
    """nats-py chooses a server and reconnects by itself. It buffers writes meanwhile, but sends none twice."""

    def __init__(self, dataset: _Dataset, route: Route, service: Target) -> None:
        super().__init__(dataset, dataset.place(0))
        self.service = service
        self.servers = [f"nats://{address}" for address in route.addresses]
        self.options = nats_options(route.as_service(service).nodes[0]) | numeric_options(route, "nats")
        self.options.pop("tls_hostname", None)  # each server has its own, unless the TLS context names one
        self.client: Any = None

    async def call(self, call: Call) -> Answer:
        answer = await super().call(call)
        self._note_server()  # a buffered write went to the server after the reconnect
        return answer

    async def connected(self) -> Any:
        """Returns the nats-py client, and connects first if it is missing or closed."""
        if self.client is None or self.client.is_closed:
            self.asked = ""
            self.client = await self._connect()
        self._note_server()
        return self.client

    async def _connect(self) -> Any:
        from nats.aio.client import Client
        from nats.errors import Error as NatsError

        client = Client()
        connecting = asyncio.create_task(client.connect(self.servers, self._on_error, **self.options))
        try:
            await asyncio.shield(connecting)  # the library may take a cancellation for a failed attempt
        except BaseException as error:
            close_in_background(_abandon(client, connecting))
            if isinstance(error, NatsError | OSError):
                raise Failed(reason(self.last_error)) from None
            raise
        return client

    def _note_server(self) -> None:
        if url := self.client.connected_url:
            self.asked = name_at(self.service, url.netloc)

    def _jetstream(self, connection: Any) -> Any:
        return connection.jetstream()

    def _forget(self) -> None:
        """Keeps the connection after an error or a timeout, as nats-py does."""

    async def close(self) -> None:
        client, self.client = self.client, None
        if client:
            await close_soon(client.close())


async def _abandon(client: Any, connecting: asyncio.Task[None]) -> None:
    while connecting.cancel():
        await asyncio.sleep(0)
    await client.close()
