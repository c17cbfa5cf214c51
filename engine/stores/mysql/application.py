"""Test clients of MySQL and MariaDB. asyncmy takes one host, so they try several in order, as other connectors do."""

import asyncio
import math
from dataclasses import replace
from functools import partial
from typing import ClassVar

from engine.clients import Dataset, Session
from engine.clients.application.library import Library
from engine.clients.application.route import Route
from engine.formats import text
from engine.stores.mysql.client import Mysql, open_connection
from engine.stores.mysql.client_options import mariadb_options
from engine.stores.sql.application import (
    CHECK_AT_BALANCER,
    CLOSE_AT_BALANCER,
    PooledConnection,
    is_balanced,
    missing_nodes,
)
from engine.stores.sql.connections import Connection, ConnectionLost, SqlError
from engine.stores.sql.tables import SqlDataset, SqlSession
from engine.target import split_address

TIMEOUTS = ("connect_timeout", "read_timeout")  # in seconds


class Asyncmy(Library):
    name: ClassVar[str] = "asyncmy"

    def name_on(self, route: Route) -> str:
        if len(route.addresses) == 1:
            return self.name
        return f"{self.name} (chaosboard tries the hosts in order)"

    def why_not_following(self, url: Route) -> str:
        if is_balanced(self.service, url):
            return ""
        names = missing_nodes(self.service, url)
        return super().why_not_following(url) or (f"does not list {text.join(names)}" if names else "")

    def advice_for_url(self) -> str:
        return (
            "Connect through a router such as ProxySQL, MaxScale or MySQL Router, "
            "or list all nodes in a connector that takes several hosts."
        )

    def advice_for_kept(self, route: Route) -> str:
        if is_balanced(self.service, route):
            return CLOSE_AT_BALANCER
        advice = "Close a connection when its server answers that it is read-only or not ready."
        if "read_timeout" in route.connection.url_options:
            return advice
        return f"Add `read_timeout=5` to the URL. {advice}"

    def advice_for_new(self, route: Route) -> str:
        if is_balanced(self.service, route):
            return CHECK_AT_BALANCER
        if "read_timeout" in route.connection.url_options:
            return (
                "Let requests wait longer than `read_timeout`, "
                "since a new connection waits that long for a silent node before it tries the next one."
            )
        return "Add `read_timeout=5` to the URL. `connect_timeout` does not end the wait for a frozen server."

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        assert isinstance(dataset, SqlDataset)
        assert isinstance(dataset.client, Mysql)
        begin = (f"SET TRANSACTION ISOLATION LEVEL {dataset.client.level}", "BEGIN")
        tables = replace(dataset.tables, dialect=replace(dataset.tables.dialect, begin=begin))
        connection = PooledConnection(self.service, partial(self._first_writable, dataset.client, route))
        return SqlSession(tables, connection, from_replicas=False)

    async def _first_writable(self, client: Mysql, route: Route) -> tuple[Connection, str]:
        """Connects to the first host that is a source. Skips replicas even if this user could write there.

        A single router is not asked for its role, because it may send that question to a replica.
        """
        is_router = len(route.addresses) == 1 and is_balanced(self.service, route)
        reasons = []
        for address in route.addresses:
            try:
                connection = await _open(client, route, address)
                if not is_router:
                    await _require_source(connection)
                return connection, address
            except (SqlError, ConnectionLost) as error:
                reasons.append(str(error))
        raise ConnectionLost(", ".join(dict.fromkeys(reasons)))


async def _open(client: Mysql, route: Route, address: str) -> Connection:
    login = client.user, client.password, client.database
    timeouts = _timeouts(route)
    options = mariadb_options(route.connection, *split_address(address), *login) | timeouts
    try:
        # This expires before asyncmy's own timeout, whose broken handshakes could get this host blocked.
        async with asyncio.timeout(timeouts.get("read_timeout")):
            return await open_connection(options)
    except TimeoutError:
        raise ConnectionLost("no answer in time") from None


def _timeouts(route: Route) -> dict[str, float]:
    """Returns the URL's timeouts in seconds, without those of 0, which asyncmy refuses."""
    given = route.connection.url_options
    try:
        seconds = {name: float(given[name]) for name in TIMEOUTS if name in given}
    except ValueError:
        raise ConnectionLost("a timeout in the URL is not a number; write it as in read_timeout=5") from None
    return {name: value for name, value in seconds.items() if 0 < value < math.inf}


async def _require_source(connection: Connection) -> None:
    """Closes the connection and raises ConnectionLost unless writes belong on its server."""
    try:
        claim = await Mysql.claim(connection)
        if not claim.leads:
            raise ConnectionLost(claim.why_not)
    except BaseException:
        connection.drop()
        raise
