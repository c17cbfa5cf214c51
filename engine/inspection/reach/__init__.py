"""Finds out before a run which request makes an application call a service. `find` sends no request that changes data."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from enum import IntEnum
from functools import partial
from typing import NamedTuple

from engine.errors import EngineError
from engine.inspection import checks
from engine.inspection.dependencies.call_map import family_of
from engine.inspection.reach import pages
from engine.inspection.reach.traffic import Traffic
from engine.journeys import Journey, trial
from engine.journeys.health_requests import asks_only_for_health
from engine.target import Target

ROUNDS = 4  # of each request
MIN_CALLS = 2  # rounds with traffic; a single one may be that of another client
TIME_LIMIT = 8.0  # seconds for all requests


class Reach(IntEnum):
    """Whether a request calls the service, from the worst to the best."""

    FAILS = 0
    MISSES = 1
    UNKNOWN = 2  # the callers are on another host, or the service is busy with other calls
    CALLS = 3


class Found(NamedTuple):
    path: str  # of a GET request; empty for the journeys, or without any for the health check
    reach: Reach


class Route(NamedTuple):
    """Requests arrive at `entry`, and should make one of `callers` call `service`."""

    entry: Target
    callers: Sequence[Target]
    service: Target


def find(route: Route, journeys: Sequence[Journey], path: str = "", *, follow_links: bool = True) -> Found:
    """Returns the request that best makes the application call the service. It tries only `path` if given, or else the
    journeys, pages and health check.
    """
    search = _Search(route)
    journeys = [journey for journey in journeys if not asks_only_for_health(journey.line)]
    with suppress(TimeoutError, EngineError, OSError):
        asyncio.run(asyncio.wait_for(search.run(journeys, path, follow_links), TIME_LIMIT))
    return max(search.tried, key=lambda found: found.reach, default=Found(path, Reach.UNKNOWN))


def misses(route: Route, send: Callable[[], bool]) -> bool:
    """Returns whether most of a few good requests were seen to cause no traffic to the service.

    `send` sends one, and returns whether it succeeded. The first may fail on a connection that was reset.
    """
    end = time.monotonic() + TIME_LIMIT
    calls: list[bool] = []
    with suppress(EngineError, OSError):
        if not ((traffic := _traffic_of(route)) and (send() or send())):
            return False
        while len(calls) < ROUNDS and sum(calls) < MIN_CALLS and (not calls or time.monotonic() < end):
            traffic.has_grown()
            if not send():
                return False
            calls.append(traffic.has_grown())
        return sum(calls) < min(MIN_CALLS, len(calls))
    return False


def _traffic_of(route: Route) -> Traffic | None:
    """Returns a counter of the callers' traffic to the service, or None if their sockets can't be seen from this host."""
    families = [family_of(caller) for caller in route.callers]
    with suppress(OSError, EngineError):
        if families and all(families):
            # A web server closes first, so a short connection stays visible only in its own namespace.
            families += [family_of(route.service)] if route.service.kind == "http" else []
            traffic = Traffic(route.service, [pid for family in families for pid in family])
            traffic.has_grown()
            return traffic
    return None


class _Search:
    def __init__(self, route: Route) -> None:
        self.tried: list[Found] = []
        self._route = route
        self._traffic = _traffic_of(route)

    async def run(self, journeys: Sequence[Journey], given: str, follow_links: bool) -> None:
        if given:
            await self._try_request(given, partial(self._play, pages.journey_of(given)), page=given)
            return
        if any(request.changes_data for journey in journeys for request in journey.requests):
            await self._add_page(follow_links)
            return
        for journey in journeys:
            if await self._try_request("", partial(self._play, journey)):
                return
        for path in await self._pages(follow_links):
            if await self._try_request(path, partial(self._play, pages.journey_of(path))):
                return
        if not journeys:
            await self._try_request("", self._check_health, page=self._route.entry.connection.path)

    async def _add_page(self, follow_links: bool) -> None:
        """Looks for a page that calls the service, since a journey that writes can't be tried and may miss it."""
        if self._route.service.kind != "http" or self._traffic is None:
            return
        for path in await self._pages(follow_links):
            send = partial(self._play, pages.journey_of(path))
            if await send() and await self._measure(send) == Reach.CALLS:
                self.tried.append(Found(path, Reach.CALLS))
                return

    async def _pages(self, follow_links: bool) -> Sequence[str]:
        entry = self._route.entry
        paths = await pages.find(entry, follow_links=follow_links) if entry.kind == "http" else ()
        return [path for path in paths if not asks_only_for_health(f"GET {path}")]

    async def _play(self, journey: Journey) -> bool:
        return (await trial.perform(journey, [self._route.entry, *self._route.callers], effects=False)).ok

    async def _check_health(self) -> bool:
        return not await asyncio.to_thread(checks.unreachable, self._route.entry)

    async def _try_request(self, path: str, send: Callable[[], Awaitable[bool]], page: str = "") -> bool:
        """Sends a request, records whether it reaches the service, and returns whether the search can stop. A health
        `page` never counts as reaching it.
        """
        if not await send():
            reach = Reach.FAILS
        elif asks_only_for_health(f"GET {page}"):
            reach = Reach.MISSES
        else:
            reach = await self._measure(send)
        self.tried.append(Found(path, reach))
        return reach >= (Reach.CALLS if self._traffic else Reach.UNKNOWN)

    async def _measure(self, send: Callable[[], Awaitable[bool]]) -> Reach:
        """Repeats a request to see whether it causes traffic to the service. Equal pauses show if other clients cause it."""
        if self._traffic is None:
            return Reach.CALLS if self._route.entry.name == self._route.service.name else Reach.UNKNOWN
        busy_pauses = 0
        self._traffic.has_grown()
        for _ in range(ROUNDS):
            began = time.monotonic()
            await send()
            took = time.monotonic() - began
            if not self._traffic.has_grown():
                return Reach.MISSES
            await asyncio.sleep(took)
            busy_pauses += self._traffic.has_grown()
        return Reach.UNKNOWN if busy_pauses > ROUNDS // 2 else Reach.CALLS
