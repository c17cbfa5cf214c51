"""Test clients of Redis and Valkey, with redis-py: at one server, through Sentinels, or in a Redis Cluster."""

import asyncio
import ssl
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from engine.clients import Dataset, Session, Unknown, first_line
from engine.clients.application.library import OWN_CLIENT, Library
from engine.clients.application.route import Route, Source, name_at, node_at
from engine.formats.json_object import Json
from engine.records.calls import Place
from engine.stores.redis.client import _Dataset, _Session
from engine.stores.redis.operations import Command
from engine.stores.redis.protocol import Redis, ServerError, redis_client
from engine.stores.redis.role import await_hello, info, is_watched, list_from_sentinel
from engine.target import Node, Target, join_address, normalize_address, split_address
from engine.target.connection import Connection
from engine.wire import WireError

CLOSE_TIMEOUT = 0.5  # seconds
FLAGS = ("socket_keepalive", "retry_on_timeout")  # the other options of a URL are numbers


class RedisLibrary(Library):
    name = "redis-py"

    def __init__(self, service: Target, coordinators: Sequence[Target] = ()) -> None:
        super().__init__(service, coordinators)
        known = next((each for each in (service, *coordinators) if each.connection.sentinel), None)
        self._sentinels = tuple(node.address for node in known.nodes) if known else ()
        if known and known.entry_node:  # A Kubernetes Service outlasts the Sentinels' addresses.
            self._sentinels = (known.entry_node.address,)
        self._known = known
        self._of_sentinels = known.connection if known else None
        self._is_cluster = False

    async def learn(self) -> None:
        """Finds out whether the servers are a Redis Cluster, and which Sentinels watch them."""
        for node in () if self._sentinels else self.service.nodes:
            with suppress(WireError, ServerError):
                await self._learn_from(node)
                break
        if self._of_sentinels and not any(await asyncio.gather(*map(self._wants_login, self._sentinels))):
            self._of_sentinels = replace(self._of_sentinels, user="", password="")

    async def _learn_from(self, node: Node) -> None:
        async with redis_client(node) as client:
            self._is_cluster = (await info(client, "cluster")).get("cluster_enabled") == "1"
            if self._is_cluster or len(self.service.nodes) == 1 or not await is_watched(client):
                return
            hello = await await_hello(client)
        others = await list_from_sentinel(redis_client(node, hello.address), "SENTINELS", hello.service)
        addresses = [hello.address, *(join_address(each["ip"], each["port"]) for each in others)]
        self._sentinels = tuple(sorted(addresses))  # the order must not depend on which one spoke first
        self._of_sentinels = replace(node.connection, sentinel=hello.service)

    async def _wants_login(self, sentinel: str) -> bool:
        """Returns whether the Sentinel needs a password. One that does not would refuse the servers' login."""
        assert self._of_sentinels
        tls, server_name = self._of_sentinels.context(), self._of_sentinels.server_name
        try:
            async with Redis(*split_address(sentinel), tls=tls, server_name=server_name) as client:
                await client.call("PING")
        except (WireError, ServerError) as error:
            return str(error).startswith("NOAUTH")
        return False

    def name_on(self, route: Route) -> str:
        """Returns "redis-py", or chaosboard's own client if the route has several servers or its own TLS name."""
        is_one_address = len(route.addresses) == 1 or route.sentinels or self._is_cluster
        return self.name if is_one_address and not route.connection.server_name else OWN_CLIENT

    def url_route(self, hosts: Sequence[str]) -> Route:
        route = super().url_route(hosts)
        names_sentinel = not set(map(normalize_address, hosts)).isdisjoint(
            map(normalize_address, self._sentinels)
        )
        if known := self._known:  # the URL may have a published port, which is an alias of its container
            names_sentinel |= any(node_at(known, host) for host in hosts)
        return replace(route, sentinels=self._of_sentinels) if names_sentinel else route

    def usual_route(self) -> Route:
        if not self._sentinels:
            return super().usual_route()
        return Route(self._sentinels, self.service.connection, Source.SENTINELS, self._of_sentinels)

    def why_not_following(self, url: Route) -> str:
        if url.sentinels:
            return ""
        if self._sentinels and len(url.addresses) > 1:
            return "names servers and not their Sentinels"
        return super().why_not_following(url)

    def advice_for_url(self) -> str:
        if self._is_cluster:
            return "Give the application's cluster client several nodes to start from."
        if self._sentinels:
            return "Let the application ask the Sentinels for the primary, as with a `redis+sentinel://` URL."
        return "Put an address in front of the servers that always reaches the primary."

    def advice_for_kept(self, route: Route) -> str:
        if route.source is Source.ENTRY:
            return (
                "Let the balancer close its connections to a former primary, as HAProxy does with "
                "`on-marked-down shutdown-sessions`, or connect again after a `READONLY` error."
            )
        return (
            "Set a short `socket_timeout`, and connect again after `NOREPLICAS` or a failed `WAIT`. "
            "Only a new connection asks for the primary again."
        )

    def advice_for_new(self, route: Route) -> str:
        if route.source is Source.ENTRY:
            return "Let the balancer check more often which server is the primary."
        if route.sentinels:
            name_all = "Name every Sentinel in the URL, unless its one address reaches all of them. "
            return (name_all if len(route.addresses) == 1 else "") + (
                "Check whether the Sentinels named a server that had restarted as a replica. If so, keep each "
                "server's role in a configuration file that Sentinel can rewrite, and not in its command."
            )
        return "Set a short `socket_connect_timeout` and `socket_timeout`."

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        if self.name_on(route) == OWN_CLIENT:
            return super().session(dataset, route, number)
        assert isinstance(dataset, _Dataset)
        if route.source is Source.SENTINELS:  # no URL gives an order, so each Sentinel is the first in turn
            route = route.rotate(number)
        if route.sentinels:
            return _SentinelSession(dataset, route)
        is_cluster = self._is_cluster and route.source is not Source.ENTRY
        return (_ClusterSession if is_cluster else _ServerSession)(dataset, route)


class _ServerSession(_Session):
    """Sends the commands of the usual operations through redis-py."""

    def __init__(self, dataset: _Dataset, route: Route) -> None:
        super().__init__(dataset, [], Place(1, 0, "pinned"), from_replicas=False, last=False)
        self.route = route
        self.client = self.open()

    def open(self) -> Any:
        from redis.asyncio import Redis as Client

        host, port = split_address(self.route.addresses[0])
        return Client(host=host, port=port, **self.options())

    def options(self) -> Json:
        connection = self.route.connection
        return _options(connection) | _url_options(connection) | {"db": int(connection.database or 0)}

    def address(self) -> str:
        """Returns the address of the server that gets the writes, or "" if the library knows none yet."""
        return self.route.addresses[0]

    async def send(self, commands: Sequence[Command]) -> list[Any]:
        """Sends the commands, several in one pipeline, since WAIT covers only its own connection's writes."""
        if len(commands) == 1:
            return [await self.client.execute_command(*commands[0])]
        pipeline = self.client.pipeline(transaction=False)
        for command in commands:
            pipeline.execute_command(*command)
        return list(await pipeline.execute())

    async def at_primary(self, *commands: Command, moved: bool = False) -> list[Any]:
        """Sends the commands to the primary. Any error is Unknown, since the library may have retried."""
        from redis.exceptions import RedisClusterException, RedisError

        try:
            return await self.send(commands)
        except (RedisError, RedisClusterException, OSError) as error:
            raise Unknown(first_line(error)) from None
        finally:
            self.asked = name_at(self.dataset.target, self.address())

    def expire(self) -> None:
        """Does nothing, since the observers set the expiry. A command here would open a second connection."""

    async def close(self) -> None:
        with suppress(Exception):  # a connection that is broken anyway
            await asyncio.wait_for(self.client.aclose(), CLOSE_TIMEOUT)

    def reachable(self, announced: tuple[str, int]) -> tuple[str, int]:
        """Maps the address that a node announces to the one at which this host reaches it."""
        node = node_at(self.dataset.target, join_address(*announced))
        return split_address(node.address) if node else announced


class _SentinelSession(_ServerSession):
    def open(self) -> Any:
        from redis.asyncio import sentinel

        assert self.route.sentinels
        options = _options(self.route.sentinels) | _url_options(self.route.connection)
        open_sentinels: Any = sentinel.Sentinel  # redis-py has no types for it
        self.sentinels = open_sentinels(
            list(map(split_address, self.route.addresses)), sentinel_kwargs=options
        )
        discover = self.sentinels.discover_master

        async def discover_reachable(name: str) -> tuple[str, int]:
            return self.reachable(await discover(name))

        self.sentinels.discover_master = discover_reachable
        return self.sentinels.master_for(self.route.sentinels.sentinel, **self.options())

    def address(self) -> str:
        primary = self.client.connection_pool.master_address
        return join_address(*primary) if primary else ""

    async def close(self) -> None:
        await super().close()
        with suppress(Exception):
            await asyncio.wait_for(self.sentinels.aclose(), CLOSE_TIMEOUT)


class _ClusterSession(_ServerSession):
    def open(self) -> Any:
        from redis.asyncio.cluster import ClusterNode, RedisCluster

        nodes = [ClusterNode(*split_address(address)) for address in self.route.addresses]
        options = {name: value for name, value in self.options().items() if name != "retry_on_timeout"}
        return RedisCluster(startup_nodes=nodes, address_remap=self.reachable, **options)

    def address(self) -> str:
        owners = self.client.nodes_manager.slots_cache.get(self.dataset.slot)
        return join_address(owners[0].host, owners[0].port) if owners else ""

    async def send(self, commands: Sequence[Command]) -> list[Any]:
        """Sends the commands one by one. WAIT has no key, so it goes to the node that took the write."""
        replies = []
        for command in commands:
            to = self.client.get_node_from_key(self.dataset.key()) if command[0] == "WAIT" else None
            replies.append(await self.client.execute_command(*command, target_nodes=to))
        return replies


def _options(connection: Connection) -> Json:
    """Returns the login and the TLS settings as redis-py calls them."""
    user, password = connection.login()
    options: Json = {"username": user or None, "password": password or None}
    if connection.tls:
        options |= {
            "ssl": True,
            "ssl_cert_reqs": "required" if connection.verify else "none",
            "ssl_check_hostname": connection.verify and connection.verify_name,
            "ssl_exclude_verify_flags": [ssl.VERIFY_X509_STRICT],  # as in `make_tls_context`
            "ssl_ca_certs": None if connection.ca in ("", "system") else connection.ca,
            "ssl_certfile": connection.certificate or None,
            "ssl_keyfile": connection.certificate_key or None,
        }
    return options


def _url_options(connection: Connection) -> Json:
    return {
        name: str(value).lower() in ("1", "true", "yes", "y") if name in FLAGS else float(value)
        for name, value in connection.url_options.items()
    }
