"""The Sentinels that watch a Redis server, read from its list of clients."""

import re
from contextlib import suppress

from engine.errors import EngineError, Refused, Unreachable
from engine.managers import Elector
from engine.stores.redis.blocking import RedisServers
from engine.stores.redis.sentinel import watchers
from engine.target import Node, split_address

COMMAND_LINK = re.compile(r"sentinel-\w+-cmd")  # a Sentinel sends its pings on the connection of this name
REPLICATION_FLAGS = frozenset("SM")  # of a replica's connection, and of the primary's


def read(node: Node) -> list[Elector]:
    """Returns the Sentinels that are connected to the node, each with the time since its last ping."""
    if node.connection.sentinel:  # the node is a Sentinel itself
        return []
    clients = [client for client in _list_clients(node) if "U" not in client["flags"]]  # without Unix sockets
    own_hosts = {_host(client) for client in clients if client["cmd"] in ("client", "client|list")}
    node_hosts = {_host(client) for client in clients if REPLICATION_FLAGS & set(client["flags"])}
    latest: dict[str, Elector] = {}
    for client in sorted(clients, key=lambda client: int(client["idle"])):
        if COMMAND_LINK.fullmatch(name := client["name"]) and name not in latest:
            host, port = split_address(client["addr"])
            silent_for = int(client["idle"]) + 1  # the server counts whole seconds
            latest[name] = Elector(name, host, port, silent_for, host in own_hosts, host in node_hosts)
    return list(latest.values())


def _host(client: dict[str, str]) -> str:
    return client["addr"].rpartition(":")[0].strip("[]")


def _list_clients(node: Node) -> list[dict[str, str]]:
    """Returns the rows of CLIENT LIST. If that is forbidden, it raises Refused where Sentinels watch."""
    servers, is_watched = RedisServers(node.connection), False
    try:
        return list(servers.ask(node.own_address, "CLIENT LIST"))
    except Unreachable:
        raise
    except EngineError:
        with suppress(EngineError):
            is_watched = watchers.count_sentinels(servers, node.own_address) > 0
    if is_watched:
        raise Refused(
            f"Can't find the Sentinels of {node.name}: it refuses `CLIENT LIST`.",
            "Allow that command, or set `coordinator: keep`.",
        )
    return []
