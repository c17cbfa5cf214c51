"""A websocket that delivers the events n+1, n+2, … of one channel without gaps or duplicates."""

import asyncio
import contextlib
import logging
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Mapping
from typing import Any
from urllib.parse import parse_qs

from channels.exceptions import StopConsumer
from channels.generic.websocket import AsyncWebsocketConsumer
from django.db import DatabaseError
from uvicorn.protocols.utils import ClientDisconnected

from apps.live.feed import Feed, number

NOT_ALLOWED = 4403
ASK_AGAIN = 30.0  # seconds between two looks whether the reader may still read
DIRECT_SEND = "chaosboard.send"
Scope = dict[str, Any]  # of a connection, as ASGI and its middleware describe it
Application = Callable[[Scope, Any, Any], Awaitable[None]]
log = logging.getLogger(__name__)


class DirectSend:
    """The outermost middleware: keeps the server's own `send`, so that consumers can bypass the others.

    The session middleware of Channels checks on each message whether to set a cookie, which took a quarter of a
    web process with 500 browsers.
    """

    def __init__(self, application: Application) -> None:
        self.application = application

    async def __call__(self, scope: Scope, receive: Any, send: Any) -> None:
        await self.application({**scope, DIRECT_SEND: send}, receive, send)


class EventStream(AsyncWebsocketConsumer, ABC):
    """`?after=n` names the last event that the browser has. Subclasses choose the channel and check access."""

    channel_layer_alias = ""  # events come through `Relay`, not through a channel layer

    @abstractmethod
    async def authorise(self) -> bool:
        """Whether this user may read the channel, now and after each ASK_AGAIN.

        Called before `feed`, so it can look up what `feed` needs.
        """

    @abstractmethod
    def feed(self, after: int) -> Feed:
        """The events after number `after`."""

    async def dispatch(self, message: Mapping[str, object]) -> None:
        """Skips the closing of old database connections that Channels does on each message (channels#2090)."""
        match message["type"]:
            case "websocket.connect":
                await self.connect()
            case "websocket.disconnect":
                await self._stop()
                raise StopConsumer
            case _:
                pass  # messages from browsers are ignored

    async def connect(self) -> None:
        user = self.scope.get("user")
        if user is None or not user.is_authenticated or not await self.authorise():
            await self.accept()  # a refused handshake would hide the close code from the page
            await self.close(code=NOT_ALLOWED)
            return
        await self.accept()
        self._tasks = [
            asyncio.create_task(self._deliver(self.feed(_after(self.scope)))),
            asyncio.create_task(self._ask_again()),
        ]

    async def _ask_again(self) -> None:
        """Closes when the account was deactivated or has left the team."""
        while True:
            await asyncio.sleep(ASK_AGAIN)
            with contextlib.suppress(DatabaseError):  # away for a moment
                if not await self.authorise():
                    self._tasks[0].cancel()
                    await self.close(code=NOT_ALLOWED)
                    return

    async def _stop(self) -> None:
        for task in getattr(self, "_tasks", ()):
            task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task

    async def _deliver(self, feed: Feed) -> None:
        send = self.scope.get(DIRECT_SEND, self.base_send)
        try:
            async with contextlib.aclosing(feed.messages()) as messages:
                async for text in messages:
                    if text:
                        await send({"type": "websocket.send", "text": text})
        except ClientDisconnected:  # the browser left just then
            return
        except Exception:  # close, so that the browser reconnects and resumes instead of waiting in vain
            log.exception("live: %s ended", feed.channel)
            await self.close(code=1011)


def _after(scope: Scope) -> int:
    text = parse_qs(scope.get("query_string", b"").decode("ascii", "replace")).get("after", ["0"])[0]
    return number(text)
