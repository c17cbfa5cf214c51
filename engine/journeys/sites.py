"""Where the requests of a journey go: the nodes of a service, its entry address, or another host. Connections are kept."""

import re
from collections.abc import Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import unquote, urlsplit

from engine.errors import Refused
from engine.target import Target
from engine.target.connection import Connection
from engine.wire.http import Http
from engine.wire.names import ascii_authority, ascii_host

if TYPE_CHECKING:
    from engine.clients.grpc import Channel

PORTS = {"http": 80, "https": 443}
LOOPBACK = ("localhost", "127.0.0.1", "::1")
MAX_HOSTS = 50  # beside its services, to which the redirects and links of one journey may lead


class Origin(NamedTuple):
    scheme: str
    host: str
    port: int

    @property
    def authority(self) -> str:
        """Returns the value of the header Host, without a default port, with which some servers miss their site."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == PORTS[self.scheme] else f"{host}:{self.port}"

    @property
    def usual(self) -> "Origin":
        """Returns the origin with `localhost` for any name of the loopback address."""
        return self._replace(host="localhost") if self.host in LOOPBACK else self


def split_url(url: str) -> tuple[Origin, str]:
    """Splits a URL into its origin, and its path with the query. Raises ValueError unless it is of a web page."""
    parts = urlsplit(url)
    host = ascii_host(unquote(parts.hostname or "")).lower()
    if parts.scheme not in PORTS or not re.fullmatch(r"[a-z0-9._:%-]+", host):
        raise ValueError("not a URL")
    origin = Origin(parts.scheme, host, parts.port or PORTS[parts.scheme])
    return origin, (parts.path or "/") + (f"?{parts.query}" if parts.query else "")


class Endpoint(NamedTuple):
    origin: Origin
    authority: str
    host_line: bytes  # the header Host
    pool: Http


class Site:
    """The nodes of one service, or one other host. All nodes share the cookies of `cookie_host`."""

    def __init__(
        self, name: str, connection: Connection, origins: Iterable[Origin], connections: int
    ) -> None:
        self.name = name
        self.connection = connection
        self.endpoints: list[Endpoint] = []
        self._connections = connections
        self._all: dict[Origin, Endpoint] = {}  # also those that it had before
        self._channels: dict[Origin, Channel] = {}
        self.move(origins)
        host = self.endpoints[0].authority.lower()
        host = re.sub(r":\d+$", "", host).strip("[]")
        self.cookie_host = "localhost" if host in LOOPBACK else host

    def move(self, origins: Iterable[Origin]) -> None:
        self.endpoints = [self._endpoint(origin) for origin in origins]

    def _endpoint(self, origin: Origin) -> Endpoint:
        if origin not in self._all:
            connection = self.connection
            given = {name.lower(): value for name, value in connection.headers.items()}.get("host", "")
            authority = ascii_authority(connection.host or given or origin.authority)
            tls, name = connection.context(), connection.server_name
            pool = Http(origin.host, origin.port, self._connections, tls=tls, server_name=name)
            self._all[origin] = Endpoint(origin, authority, f"Host: {authority}\r\n".encode(), pool)
        return self._all[origin]

    def channel(self, endpoint: Endpoint) -> "Channel":
        from engine.clients.grpc import Channel

        if (origin := endpoint.origin) not in self._channels:
            self._channels[origin] = Channel(origin.host, origin.port, endpoint.authority, self.connection)
        return self._channels[origin]

    def has(self, origin: Origin) -> bool:
        """Returns whether a URL with that origin means this site, by a node's address or by its header Host."""
        return any(
            origin.usual == end.origin.usual
            or (origin.scheme, origin.authority) == (end.origin.scheme, end.authority)
            for end in self.endpoints
        )

    async def close(self) -> None:
        for endpoint in self._all.values():
            await endpoint.pool.close()
        for channel in self._channels.values():
            await channel.close()


class Sites:
    """Those of one journey. `services` are all that it may name; each pool has at most `connections`.

    `quotable` turns False once the journey uses a service with `logs: false`, whose values any later step may carry.
    """

    def __init__(self, services: Iterable[Target], connections: int) -> None:
        self.services = {service.name: service for service in services}
        self.quotable = True
        self.is_calm = True  # no fault has begun; see `Http.browse`
        self._connections = connections
        self._of_services: dict[str, Site] = {}
        self._others: dict[tuple[Origin, str, bool], Site] = {}

    def service(self, name: str) -> Target:
        if name not in self.services:
            raise Refused(f"A journey names the unknown service “{name}”.", "Add it, or correct the name.")
        return self.services[name]

    def of_service(self, name: str) -> Site:
        """Returns the site of the service with this name. Raises Refused if requests can't be sent to it."""
        if name not in self._of_services:
            service = self.service(name).for_clients()
            self.quotable &= service.quotable
            if service.connection.http2:
                raise Refused(
                    f"Journeys speak HTTP/1.1, but {name} is set to HTTP/2 only.", "Turn that setting off."
                )
            if not (origins := _origins(service)):
                raise Refused(
                    f"{name} has no node with a port, so it can't receive requests.",
                    "Send the journey to another service.",
                )
            self._of_services[name] = Site(name, service.connection, origins, self._connections)
        return self._of_services[name]

    def of_origin(self, origin: Origin, ca: str = "", *, verify: bool = True) -> Site:
        """Returns the site of a whole URL. A service at that address lends its certificates, but not its login."""
        if own := next((site for site in self._of_services.values() if site.has(origin)), None):
            return own
        if (origin, ca, verify) not in self._others:
            if len(self._others) >= MAX_HOSTS:
                raise Refused(f"The journey was sent to more than {MAX_HOSTS} hosts, which is the limit.")
            known = there.connection if (there := self.service_at(origin)) else Connection()
            self.quotable &= there is None or there.quotable
            connection = Connection(ca=ca or known.ca, verify=verify and known.verify)
            connection = replace(connection, tls=origin.scheme == "https", server_name=known.server_name)
            self._others[origin, ca, verify] = Site(
                origin.usual.host, connection, [origin], self._connections
            )
        return self._others[origin, ca, verify]

    def service_at(self, origin: Origin) -> Target | None:
        both = (way for service in self.services.values() for way in (service.for_clients(), service))
        return next((s for s in both for o in _origins(s) if o.usual == origin.usual), None)

    def follow(self, service: Target) -> None:
        """Sends requests to the nodes of the service at their new addresses from now on."""
        self.services[service.name] = service
        if service.name in self._of_services and (origins := _origins(service.for_clients())):
            self._of_services[service.name].move(origins)

    async def close(self) -> None:
        for site in (*self._of_services.values(), *self._others.values()):
            await site.close()


def _origins(service: Target) -> list[Origin]:
    scheme = "https" if service.connection.tls else "http"
    return [Origin(scheme, node.host.lower(), node.port) for node in service.nodes if node.address]
