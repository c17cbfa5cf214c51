"""Finds the Sentinels that watch a server, by what they announce to it."""

import time
from collections import Counter
from contextlib import suppress
from typing import Any

from engine.errors import Unreachable
from engine.stores.redis.blocking import RedisServers
from engine.stores.redis.replies import HELLO_CHANNEL, Hello, parse_hello
from engine.target.capabilities import Captured

HELLO_TIMEOUT = 4.5  # seconds within which every Sentinel is heard; each announces itself every two


def count_sentinels(servers: RedisServers, address: str) -> int:
    (_, number), *_ = _subscriber_counts(servers.ask(address, "PUBSUB", "NUMSUB", HELLO_CHANNEL))
    return number


def find_sentinels(servers: RedisServers, address: str) -> Captured:
    """Returns the Sentinels that watch the server and their name for its service, or {} without any."""
    number = count_sentinels(servers, address)
    if not number:
        return {}
    said = _collect_hellos(servers, address, number)
    if not said:
        raise Unreachable(
            f"Sentinels monitor {address}, but chaosboard could not find their addresses.", "Try again."
        )
    names = Counter(hello.service for hello in said)
    places = sorted({hello.address for hello in said})
    return {"sentinels": places, "master": names.most_common(1)[0][0]}


def _collect_hellos(servers: RedisServers, address: str, number: int) -> list[Hello]:
    """Returns the announcements of `number` Sentinels, or of those that are heard in time."""
    import redis

    heard: dict[str, Hello] = {}
    end = time.monotonic() + HELLO_TIMEOUT
    try:
        with servers.client(address) as client, client.pubsub() as line:
            line.subscribe(HELLO_CHANNEL)
            while len(heard) < number and time.monotonic() < end:
                message = line.get_message(timeout=0.2)
                if message and message["type"] == "message":
                    with suppress(ValueError):
                        hello = parse_hello(message["data"])
                        heard[hello.id] = hello
    except redis.RedisError as error:
        raise Unreachable(f"{address} is not responding: {error}.", "Start it and try again.") from None
    return list(heard.values())


def _subscriber_counts(flat: Any) -> list[tuple[Any, int]]:
    """Returns (channel, count) pairs from a NUMSUB reply, which redis-py gives as pairs or as a flat list."""
    if flat and isinstance(flat[0], list | tuple):
        return [(name, int(number)) for name, number in flat]
    return [(flat[0], int(flat[1]))]
