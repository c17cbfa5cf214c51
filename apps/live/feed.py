"""The events n+1, n+2, … of a channel for one browser, without gaps or duplicates.

Events whose message was lost, by Redis or by a slow browser, are read from the database.
"""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from functools import lru_cache

import orjson

from apps.live.relay import Message, Relay

MIN_INTERVAL = 0.04  # seconds between two messages to a browser
POLL_INTERVAL = 1.0  # seconds between two database queries while Redis is unreachable
IDLE_POLL_INTERVAL = 5.0  # seconds without a message until the next query: the newest message may be lost

Replay = Callable[[int], Awaitable[Sequence[Mapping[str, object]]]]


class Feed:
    """`replay(n)` returns the stored events after number n, in order, up to the size of one message.

    `head` is a JSON object of which each message repeats the keys.
    """

    def __init__(self, channel: str, replay: Replay, after: int, head: Mapping[str, object]) -> None:
        self.channel = channel
        self.replay = replay
        self.head = head
        self.next = after + 1
        self._told_at = 0.0
        self._watching = -1

    async def messages(self) -> AsyncIterator[str]:
        """JSON texts without end; an empty one when there was no news for a while."""
        relay = Relay.here()
        with relay.listen(self.channel) as box:
            while True:
                news = await box.wait(IDLE_POLL_INTERVAL if relay.connected else POLL_INTERVAL)
                await self._pace()
                messages, missed = box.take()
                watching = relay.listening(self.channel)
                if missed or not news:
                    async for text in self._catch_up(watching):
                        yield text
                async for text in self._fresh(messages, watching):
                    yield text
                if not news:
                    yield ""

    async def _fresh(self, messages: list[Message], watching: int) -> AsyncIterator[str]:
        bodies, following = [], self.next
        for message in messages:
            if message.first == following <= message.last:
                bodies.append(message.body)
                following = message.last + 1
            elif message.last >= following or message.first > following:
                async for text in self._catch_up(
                    watching
                ):  # a gap, or a message of which some events are sent
                    yield text
                return
        if bodies:
            yield self._told(bodies, following, watching)

    async def _catch_up(self, watching: int) -> AsyncIterator[str]:
        while events := await self.replay(self.next - 1):
            following = self.next
            for event in events:
                if event["n"] != following:
                    raise LookupError(f"event {following} of {self.channel} is missing")
                following += 1
            await self._pace()
            yield self._told([orjson.dumps(events)[1:-1]], following, watching)

    def _told(self, bodies: list[bytes], following: int, watching: int) -> str:
        self.next = following
        self._told_at = time.monotonic()
        return _framed(self._head(watching), tuple(bodies))

    def _head(self, watching: int) -> bytes:
        if watching != self._watching:
            self._watching = watching
            self._headed = orjson.dumps({**self.head, "watching": watching})
        return self._headed

    async def _pace(self) -> None:
        if (wait := self._told_at + MIN_INTERVAL - time.monotonic()) > 0:
            await asyncio.sleep(wait)


@lru_cache(maxsize=64)
def _framed(head: bytes, bodies: tuple[bytes, ...]) -> str:
    """One message, cached because nearly all browsers of a run get the same."""
    return (b'%s,"events":[%s]}' % (head[:-1], b",".join(bodies))).decode()


def number(text: str) -> int:
    """The number of the last event that a browser has; 0 for any text that is not a number."""
    return int(text) if text.isascii() and text.isdecimal() and len(text) < 10 else 0
