"""The base of the libraries with which test clients write, one for each type of service."""

import asyncio
import copy
from abc import abstractmethod
from collections.abc import Sequence
from typing import ClassVar

from engine.clients import REGISTRY, Dataset, Session, Unknown
from engine.clients.application.route import Route, Source
from engine.records.calls import Answer, Call
from engine.target import Target

OWN_CLIENT = "chaosboard's own client"
OWN_TIMEOUT = 2.0  # seconds


class Library:
    """Connects to one service as an application would. This base uses chaosboard's own client.

    Creating one connects to nothing and imports no library, since the plan does that too.
    """

    name: ClassVar[str] = OWN_CLIENT  # as its users call it, such as redis-py

    def __init__(self, service: Target, coordinators: Sequence[Target] = ()) -> None:
        self.service = service
        self.coordinators = coordinators  # the services that it depends on, such as its Sentinels

    async def learn(self) -> None:
        """Asks the running servers what the other methods need to know. It raises nothing if they don't answer."""

    def name_on(self, route: Route) -> str:
        """Returns the name of the client library that writes on this route."""
        return self.name

    def url_route(self, hosts: Sequence[str]) -> Route:
        """Returns the route of a URL with these hosts."""
        return Route(tuple(hosts), self.service.connection, Source.URL)

    def usual_route(self) -> Route:
        """Returns how applications usually reach a cluster of this type, so that they follow a failover."""
        addresses = tuple(node.address for node in self.service.nodes)
        return Route(addresses, self.service.connection, Source.NODES)

    def why_not_following(self, url: Route) -> str:
        """Returns why the URL can't follow every failover, as the rest of "The URL …", or "" if it can."""
        return "names a single node" if len(url.addresses) == 1 else ""

    def advice_for_url(self) -> str:
        """Returns a sentence that tells how to change a URL that can't follow a failover."""
        return "List all nodes in the URL, or put a balancer in front of them."

    def advice_for_kept(self, route: Route) -> str:
        """Returns a sentence with the option that makes an open connection leave a silent or deposed node."""
        return "Give each request a timeout, and connect again after a timeout or an error."

    def advice_for_new(self, route: Route) -> str:
        """Returns a sentence with the option that lets a new connection pass over a silent node."""
        return "Give each attempt to connect a timeout of a few seconds, and then try the next node."

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        """Returns one client object of the library, with its defaults and the route's options, for writes only.

        It connects at its first call. A call waits and retries for as long as the library does, and can be
        canceled at once. Like a pool, the session replaces a connection that is closed or broken, and keeps one
        that only answers with errors. `close` returns within a second, also if the node is silent.
        `number` differs for each session. `dataset` is prepared, and belongs to the service with all its nodes.
        """
        if route.source in (Source.URL, Source.ENTRY) and route.sentinels is None:
            dataset = copy.copy(dataset)
            dataset.follow(route.as_service(self.service))
        if REGISTRY.get(
            self.service.kind
        )._library:  # the own clients of these types look for the leader if odd
            number *= 2
        return _OwnSession(dataset.session(number))


class ConnectsFirst(Session):
    """A session whose library connects in a step of its own, so that the wait for a write can have its own limit."""

    @abstractmethod
    async def establish(self) -> None:
        """Connects, and waits as long as the library does. Raises Failed."""


class _OwnSession(Session):
    """chaosboard's own client moves to the next node after an error or OWN_TIMEOUT."""

    def __init__(self, session: Session) -> None:
        self._session = session

    async def call(self, call: Call) -> Answer:
        try:
            async with asyncio.timeout(OWN_TIMEOUT):
                return await self._session.call(call)
        except TimeoutError:
            raise Unknown(f"no answer within {OWN_TIMEOUT:g} s") from None
        finally:
            self.asked = self._session.asked

    async def close(self) -> None:
        await self._session.close()
