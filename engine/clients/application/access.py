"""Chooses the library and the route of a service's test clients, and describes them."""

import asyncio
import copy
import pkgutil
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from engine.clients import REGISTRY
from engine.clients.application.library import OWN_CLIENT, Library
from engine.clients.application.route import Route, Source, node_at
from engine.errors import EngineError
from engine.formats import text
from engine.target import Target

LEARN_TIMEOUT = 5.0  # seconds
LIMITS_WAITING = re.compile(r"^(socket_?|read_|request_)?timeout|^heartbeat$|^ping_interval", re.IGNORECASE)
MAX_SHOWN = 3  # addresses in a sentence


class Access(NamedTuple):
    """How the test clients reach a service."""

    library: Library
    route: Route
    url: Route | None = None  # the application's URL if it can't follow a failover. One more client uses it

    def with_own_client(self) -> "Access":
        """Returns a copy that uses chaosboard's own client, for when the library can't connect."""
        own = Library(self.library.service)
        return Access(own, self.route if self.route.source is Source.ENTRY else own.usual_route())

    def at_new_addresses(self, service: Target) -> "Access":
        """Returns the access to the same nodes at their new addresses. It asks no server, since one may be silent."""
        library = copy.copy(self.library)
        library.service = service
        return _choose_route(library)

    @property
    def limits_waiting(self) -> bool:
        """Returns whether the URL tells the library when to give up an open connection to a frozen node."""
        return any(map(LIMITS_WAITING.search, self.route.connection.url_options))

    @property
    def words(self) -> str:
        """Describes the library and its route, as in `redis-py and its defaults, through 3 Sentinels`."""
        name, options = self.library.name_on(self.route), self.route.connection.url_options
        if name != OWN_CLIENT:
            given = [f"`{option}={value}`" for option, value in options.items()]
            name = text.join([name, *(given or ["its defaults"])])
        return f"{name}, {_describe_route(self.route)}"

    @property
    def url_hosts(self) -> str:
        return _describe_hosts(self.url) if self.url else ""

    @property
    def note(self) -> str:
        """Returns a note on why the test clients don't use the application's URL, or "" if they do."""
        if not self.url:
            return ""
        why = self.library.why_not_following(self.url)
        return f"The URL {why}, so it can't follow every failover. One more client stays on {self.url_hosts}."


async def access_to(service: Target, others: Sequence[Target], *, live: bool = True) -> Access:
    """Chooses the library and route of a service's test clients. Without `live`, it asks no server.

    `others` may have the services that it depends on.
    """
    name = REGISTRY.get(service.kind)._library
    library_type: type[Library] = pkgutil.resolve_name(name) if name else Library
    library = library_type(service, [each for each in others if each.name in service.depends_on])
    if live:
        with suppress(TimeoutError, EngineError):
            await asyncio.wait_for(library.learn(), LEARN_TIMEOUT)
    return _choose_route(library)


def _choose_route(library: Library) -> Access:
    service = library.service
    if entry := service.entry_node:
        return Access(library, Route((entry.address,), entry.connection, Source.ENTRY))
    if not service.connection.url_hosts:
        return Access(library, library.usual_route())
    url = library.url_route(service.connection.url_hosts)
    if not (url.sentinels or any(node_at(service, address) for address in url.addresses)):
        return Access(library, replace(url, source=Source.ENTRY))  # a balancer or pooler
    if len(service.nodes) == 1 or not library.why_not_following(url):
        return Access(library, url)
    return Access(library, library.usual_route(), url)


def _describe_route(route: Route) -> str:
    if route.sentinels and len(route.addresses) == 1:
        return f"through Sentinel at {_describe_hosts(route)}"
    if route.sentinels:
        return f"through {text.count(len(route.addresses), 'Sentinel')}"
    if route.source is Source.ENTRY:
        return f"through {_describe_hosts(route)}"
    if route.source is Source.NODES and len(route.addresses) > 1:
        return f"given the addresses of all {len(route.addresses)} nodes"
    return f"at {_describe_hosts(route)}"


def _describe_hosts(route: Route) -> str:
    shown, more = route.addresses[:MAX_SHOWN], len(route.addresses) - MAX_SHOWN
    return text.join([*shown, f"{more} more"] if more > 0 else shown)
