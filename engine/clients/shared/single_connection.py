import asyncio
from abc import abstractmethod
from typing import Generic, TypeVar

from engine.clients import Failed, Session
from engine.records.calls import Place
from engine.target import Node, Target

C = TypeVar("C")


class SingleConnection(Session, Generic[C]):
    """A session with one connection at a time, to the node whose turn it is.

    It is never repaired: a new one is made for the next operation. Each operation begins with `place.next()`,
    so that all its requests go to one node.
    """

    connect_timeout: float  # seconds

    def __init__(self, target: Target, place: Place) -> None:
        self.target = target
        self.place = place
        self.connection: C | None = None
        self.node: Node | None = None  # at the other end

    async def connected(self) -> C:
        """Returns the connection to the node whose turn it is, and opens it if needed. Raises Failed."""
        node = self.target.nodes[self.place.at]
        self.asked = node.name
        if self.connection is not None and self.node is node and self.is_open(self.connection):
            return self.connection
        self.drop()
        self.node = node
        try:
            async with asyncio.timeout(self.connect_timeout):
                self.connection = await self.connect(node)
                if await self.is_ready(self.connection):
                    return self.connection
        except TimeoutError:
            pass
        self.forget()
        raise Failed(f"no connection to {node.name} at {node.address}")

    @abstractmethod
    async def connect(self, node: Node) -> C:
        """Starts a connection to the node. `is_ready` waits until it is established."""

    @abstractmethod
    async def is_ready(self, connection: C) -> bool:
        """Waits until the connection is established, and returns False if that failed."""

    def is_open(self, connection: C) -> bool:
        return True

    def forget(self) -> None:
        """Drops the connection, and turns to the next node unless the client is pinned to this one."""
        self.place.failed()
        self.drop()

    @abstractmethod
    def drop(self) -> None:
        """Ends the connection, if there is one, without waiting for its end."""
