"""Test clients of PostgreSQL, which give all hosts of their route to psycopg."""

import asyncio
import socket
from dataclasses import replace
from functools import partial
from typing import ClassVar

from engine.clients import Dataset, Session
from engine.clients.application.library import Library
from engine.clients.application.route import Route, Source
from engine.formats import text
from engine.stores.postgres.client import Postgres, _Connection
from engine.stores.postgres.client_options import postgres_options
from engine.stores.postgres.protocol import why_not_connected
from engine.stores.sql.application import (
    CHECK_AT_BALANCER,
    CLOSE_AT_BALANCER,
    PooledConnection,
    is_balanced,
    missing_nodes,
)
from engine.stores.sql.connections import Connection, ConnectionLost
from engine.stores.sql.tables import SqlDataset, SqlSession
from engine.target import split_address
from engine.wire import reach, reason

ROLE = "target_session_attrs"
WRITABLE = ("read-write", "primary")  # the values of ROLE that pass over standbys
# Together, these end a connection about 5 s after its host has stopped answering.
CHECK_IN_PODS = (
    "Check how soon the Service selects the new leader. "
    "That depends on the pods' readiness probe, and on how soon their labels change."
)
KEEPALIVES = {"tcp_user_timeout": 5000, "keepalives_idle": 2, "keepalives_interval": 1}


class Psycopg(Library):
    name: ClassVar[str] = "psycopg"

    def usual_route(self) -> Route:
        route = super().usual_route()
        options = route.connection.url_options | {ROLE: WRITABLE[0]}
        return replace(route, connection=replace(route.connection, url_options=options))

    def why_not_following(self, url: Route) -> str:
        if is_balanced(self.service, url):
            return ""
        if len(url.addresses) == 1:
            return super().why_not_following(url)
        names = missing_nodes(self.service, url)
        reasons = [f"does not list {text.join(names)}"] if names else []
        if not _asks_for_primary(url):
            reasons.append(f"lacks `{ROLE}=read-write`")
        return " and ".join(reasons)

    def advice_for_url(self) -> str:
        connection = self.service.connection
        url = Route(tuple(connection.url_hosts), connection, Source.URL)
        if _asks_for_primary(url):
            return super().advice_for_url()
        if missing_nodes(self.service, url):
            return (
                f"List all nodes in the URL and add `{ROLE}=read-write`, or put a balancer in front of them."
            )
        return f"Add `{ROLE}=read-write` to the URL, so that new connections pass over standbys."

    @property
    def _is_in_pods(self) -> bool:
        """Returns whether the nodes are pods. Unlike a balancer, their Service checks and closes nothing."""
        return any(node.control == "kubernetes" for node in self.service.nodes)

    def advice_for_kept(self, route: Route) -> str:
        if is_balanced(self.service, route) and not self._is_in_pods:
            return CLOSE_AT_BALANCER
        advice = (
            "Give each query a deadline in your application, and close the connection when it expires. "
            "No option of psycopg ends the wait for a frozen server."
        )
        given = route.connection.url_options
        if missing := [f"{name}={value}" for name, value in KEEPALIVES.items() if name not in given]:
            advice += f" For a host that is down or cut off, add `{'&'.join(missing)}` to the URL."
        return advice

    def advice_for_new(self, route: Route) -> str:
        if is_balanced(self.service, route):
            return CHECK_IN_PODS if self._is_in_pods else CHECK_AT_BALANCER
        if "connect_timeout" in route.connection.url_options:
            return (
                "Let requests wait longer than `connect_timeout`, "
                "since psycopg waits that long for a silent node before it tries the next one."
            )
        return "Add `connect_timeout=2` to the URL. Without it, psycopg waits 130 s before it tries the next node."

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        assert isinstance(dataset, SqlDataset)
        assert isinstance(dataset.client, Postgres)
        connection = PooledConnection(self.service, partial(_connect, dataset.client, route))
        return SqlSession(dataset.tables, connection, from_replicas=False)


def _asks_for_primary(route: Route) -> bool:
    return route.connection.url_options.get(ROLE) in WRITABLE


async def _connect(client: Postgres, route: Route) -> tuple[Connection, str]:
    import psycopg

    addresses = await _resolve(route.addresses)
    ips, ports = zip(*addresses, strict=True)
    names = [route.connection.server_name or split_address(each)[0] for each in addresses.values()]
    login = client.user, client.password, client.database
    options = postgres_options(route.connection, ips[0], ports[0], *login) | route.connection.url_options
    options |= {"host": ",".join(names), "hostaddr": ",".join(ips), "port": ",".join(map(str, ports))}
    if client.options:
        options["options"] = client.options
    try:
        # Before version 1.21, PgBouncer in transaction mode breaks prepared statements.
        opened = await psycopg.AsyncConnection.connect(autocommit=True, prepare_threshold=None, **options)
    except psycopg.Error as error:
        raise ConnectionLost(why_not_connected(str(error))) from None
    return _Connection(opened), addresses.get((opened.info.hostaddr, opened.info.port), "")


async def _resolve(addresses: tuple[str, ...]) -> dict[tuple[str, int], str]:
    """Returns the addresses by IP address and port, without those that don't resolve or are forbidden.

    psycopg would do the same, but could then check the certificate against no other name than the host's.
    """
    resolved: dict[tuple[str, int], str] = {}
    loop, why = asyncio.get_running_loop(), ""
    for address in addresses:
        try:
            found = await loop.getaddrinfo(*split_address(address), type=socket.SOCK_STREAM)
            reach.permitted(found)  # libpq opens its sockets outside of Python
        except OSError as error:
            why = reason(error)
            continue
        resolved |= {(str(ip), int(port)): address for *_, (ip, port, *_) in found}
    if not resolved:
        raise ConnectionLost(why)
    return resolved
