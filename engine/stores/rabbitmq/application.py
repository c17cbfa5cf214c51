"""Test clients of RabbitMQ, which publish with aiormq and wait for the broker's confirm."""

import asyncio

from engine.clients import Dataset, Failed, Session
from engine.clients.application.broker import BrokerLibrary, Timeout, close_soon, numeric_options
from engine.clients.application.library import ConnectsFirst
from engine.clients.application.route import Route, Source
from engine.stores.rabbitmq.client import _Dataset, _Session
from engine.stores.rabbitmq.client_options import amqp_endpoint
from engine.stores.rabbitmq.protocol import Channel
from engine.target import Target
from engine.wire import WireError

# aiormq has no list of hosts. These are pika's defaults for each host in its list, in seconds.
DIAL_TIMEOUT = 10.0  # until the host accepts the connection, which a frozen node still does
NEXT_NODE_AFTER = 15.0  # until the connection is ready


class Aiormq(BrokerLibrary):
    name = "aiormq"
    for_kept = Timeout(
        "heartbeat", 5, "Connect with {}, so that a client leaves a silent node after about 20 s."
    )
    for_new = Timeout(
        "connection_timeout",
        1000,
        "Limit each attempt to connect to 1 s, as with {}, and then try again at another node.",
    )

    def name_on(self, route: Route) -> str:
        is_list = len(route.addresses) > 1
        return f"{self.name} (trying one host after another)" if is_list else self.name

    def advice_for_kept(self, route: Route) -> str:
        """Adds the advice for new connections, since a client may try the silent node first again."""
        return f"{super().advice_for_kept(route)} {self.for_new.advice(route)}".strip()

    def advice_for_url(self) -> str:
        return "Give your client the addresses of all nodes, or put a balancer in front of them."

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        assert isinstance(dataset, _Dataset)
        # No URL gives an order, and the queue's leader is usually the first node.
        if route.source is Source.NODES:
            route = route.rotate(number)
        return _Publisher(dataset, route, self.service)


class _Publisher(_Session, ConnectsFirst):
    """aiormq takes one host and never reconnects. So each new connection tries the route's addresses in order."""

    def __init__(self, dataset: _Dataset, route: Route, service: Target) -> None:
        super().__init__(dataset, 0)
        self.nodes = route.as_service(service).nodes
        options = numeric_options(route, "rabbitmq")
        self.heartbeat = int(options["heartbeat"]) if "heartbeat" in options else None
        self.attempt_timeout: float | None = options.get("connection_timeout", 0) / 1000 or None
        self.dial_timeout: float | None = None
        if len(self.nodes) > 1 and not self.attempt_timeout:
            self.attempt_timeout, self.dial_timeout = NEXT_NODE_AFTER, DIAL_TIMEOUT

    async def establish(self) -> None:
        try:
            await self.connected()
        except asyncio.CancelledError:  # nothing was published
            raise Failed("no answer in time") from None

    async def connected(self) -> Channel:
        """Returns the open channel, or connects to the first node that answers. Raises Failed."""
        if self.connection and self.connection.is_open:
            return self.connection
        self.drop()
        for node in self.nodes:
            self.asked = node.name
            try:
                async with asyncio.timeout(self.attempt_timeout):
                    self.connection = await Channel.open(
                        amqp_endpoint(node)._replace(heartbeat=self.heartbeat), self.dial_timeout
                    )
                return self.connection
            except WireError as error:
                why = str(error)
            except TimeoutError:
                why = "no connection in time"
        raise Failed(why)

    def forget(self) -> None:
        """Keeps the connection after an error. `connected` replaces one that is closed."""

    async def close(self) -> None:
        await close_soon(super().close())
