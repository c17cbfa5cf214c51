"""What the libraries of RabbitMQ, NATS, ZooKeeper and Kafka share: their advice, their options and their end."""

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any, ClassVar, NamedTuple

from engine import kinds
from engine.clients.application.library import Library
from engine.clients.application.route import Route, Source

CLOSE_TIMEOUT = 0.5  # seconds
_closing: set[asyncio.Task[None]] = set()  # the event loop keeps only weak references to its tasks


class Timeout(NamedTuple):
    """An option that shortens a library's wait for a silent node. `{}` in the sentence stands for the option."""

    option: str
    value: float
    sentence: str

    def advice(self, route: Route) -> str:
        """Returns the advice to set this timeout, or "" if the URL already sets one that is as short."""
        if 0 < float(route.connection.url_options.get(self.option, 0)) <= self.value:
            return ""
        return self.sentence.format(f"`{self.option}={self.value:g}`")


class BrokerLibrary(Library):
    """A library with one timeout that helps open connections, and one that helps new connections."""

    for_kept: ClassVar[Timeout]
    for_new: ClassVar[Timeout]

    def advice_for_kept(self, route: Route) -> str:
        return self.for_kept.advice(route) or super().advice_for_kept(route)

    def advice_for_new(self, route: Route) -> str:
        if route.source is Source.ENTRY:
            return "Let the balancer check each node with a request, since a frozen node still accepts connections."
        return self.for_new.advice(route) or "Reuse connections, since each new one may try a silent node."


def numeric_options(route: Route, kind: str) -> dict[str, float]:
    """Returns the URL's options for the library of this type of service, with whole numbers as `int`."""
    given = route.connection.url_options
    numbers = {name: float(given[name]) for name in kinds.facts_of(kind)._library_options if name in given}
    return {name: int(number) if number.is_integer() else number for name, number in numbers.items()}


def close_in_background(closing: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
    """Closes a client without making the caller wait, since a library may wait for a silent node."""

    async def close() -> None:
        with suppress(Exception):  # the client is not used again
            await closing

    task = asyncio.create_task(close())
    _closing.add(task)
    task.add_done_callback(_closing.discard)
    return task


async def close_soon(closing: Coroutine[Any, Any, None]) -> None:
    """Gives a client a moment to close, and lets it finish in the background."""
    await asyncio.wait([close_in_background(closing)], timeout=CLOSE_TIMEOUT)
