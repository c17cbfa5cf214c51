"""Looks for passes in the names and values of the keys of Redis."""

import re
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from engine.journeys.answers import words
from engine.journeys.recording.effects.parts import FULL_SIZES, Place, Trace, why_not_lasting
from engine.journeys.sending import Failure
from engine.journeys.stores import SCAN_COUNT
from engine.records.causes import Cause, Reason
from engine.stores.redis import role as redis_role
from engine.stores.redis.protocol import Redis, ServerError, redis_client
from engine.stores.redis.replies import decode
from engine.target import Target
from engine.wire import WireError, without_arguments

MAX_KEYS = 50_000  # of each database, whose names are read
MAX_VALUES = 2000  # of these, whose values are read
MAX_ELEMENTS = 5000  # of a key; a longer one is not read
_READS = {  # by type: the command for the size, and the words of the one for all elements
    "list": ("LLEN", "lrange", "0", "-1"),
    "set": ("SCARD", "smembers"),
    "zset": ("ZCARD", "zrange", "0", "-1"),
    "hash": ("HLEN", "hgetall"),
    "stream": ("XLEN", "xrange", "-", "+"),
}
_CAPPED = Reason("it seems to keep only the newest entries", Cause.CUT_OFF)
_VARYING = re.compile(r"[0-9a-f-]{16,}|\d+")


async def places(service: Target, traces: Sequence[Trace]) -> AsyncIterator[Place]:
    """Yields the keys in which the traces appear, on every primary. Raises Failure if none can be read."""
    why, is_read = "no node is the primary", False
    for node in service.nodes:
        try:
            async with redis_client(node) as client:
                if (await redis_role.role(client)).name == "slave":
                    continue
                info = redis_role.Info()
                with suppress(ServerError):
                    info = await redis_role.info(client)
            evicts = info.get("maxmemory_policy", "").startswith("allkeys")
            databases = [name.removeprefix("db") for name in info if re.fullmatch(r"db\d+", name)]
            for database in databases or [client.database]:
                async with replace(client, database=database) as own:
                    async for place in _Search(own, service.name, traces, evicts=evicts).places():
                        yield place
            is_read = True
        except (WireError, ServerError) as error:
            why = without_arguments(error)
    if not is_read:
        raise Failure(why)


class _Search:
    """Searches the names and values of the keys of one database."""

    def __init__(self, client: Redis, service: str, traces: Sequence[Trace], *, evicts: bool) -> None:
        self._client, self._service, self._traces, self._evicts = client, service, traces, evicts

    async def places(self) -> AsyncIterator[Place]:
        keys: set[str] = set()
        async for page in self._client.scan("COUNT", SCAN_COUNT):
            keys.update(key.decode() for key in page if key.isascii())
            if len(keys) >= MAX_KEYS:
                break
        patterns = {self._key_pattern(key): key for key in keys}
        for pattern, key in patterns.items():
            if pattern:
                yield await self._describe_place(key, f"keys {pattern}", ["keys", pattern], self._traces[0])
        unmarked = [key for key in keys if not self._key_pattern(key)]
        for key in sorted(unmarked, key=lambda key: (bool(_VARYING.search(key)), len(key)))[:MAX_VALUES]:
            with suppress(ServerError):
                if place := await self._search_value(key):
                    yield place

    def _key_pattern(self, key: str) -> str:
        """Returns a pattern for all keys like this one, or "" if its name contains no traced value."""
        trace = self._traces[0]
        mark = next((mark for mark in trace.values if mark in key), "")
        if not mark or trace.by or trace.is_number:
            return ""
        before, _, after = (
            _VARYING.sub("*", re.sub(r"[][*?\\]", r"\\\g<0>", p)) for p in key.partition(mark)
        )
        return f"{before}{{prefix}}{'?' * 10}{after}"

    async def _search_value(self, key: str) -> Place | None:
        """Returns the key as a place if its elements contain all values of a trace, or else None."""
        if not (read := _READS.get(decode(await self._client.call("TYPE", key)))):
            return None
        size_command, command, *rest = read
        if (size := await self._client.call(size_command, key)) > MAX_ELEMENTS:
            return None
        elements: Any = await self._client.call(command, key, *rest)
        for trace in self._traces:
            if len(trace.within(elements)) == len(trace.values):
                why_not = _CAPPED if size in FULL_SIZES - {5} else ""
                if command == "lrange" and re.search(r"\b(jobs?|tasks?|wait|todo|work)$", words(key)):
                    why_not = "it seems to be a queue"
                return await self._describe_place(key, f"key {key}", [command, key, *rest], trace, why_not)
        return None

    async def _describe_place(
        self, key: str, what: str, command: list[str], trace: Trace, why_not: str = ""
    ) -> Place:
        if await self._client.call("TTL", key) != -1:
            why_not = "it expires"
        elif self._evicts:
            why_not = "the server evicts keys"
        database = {"database": str(self._client.database)} if self._client.database else {}
        return Place(
            words(re.sub(r"\{prefix}|\\", "", command[1])),
            f"{what} of {self._service}",
            {"service": self._service, **database, "redis": command, **trace.keys},
            why_not or why_not_lasting(key),
            shows_duplicates=command[0] in ("lrange", "xrange", "hgetall") or "*" in command[1],
        )
