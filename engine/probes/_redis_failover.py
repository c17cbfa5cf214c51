"""Reads the failover settings of a Redis Cluster, or of the Sentinels that watch a primary."""

import asyncio
import ipaddress
import re
from contextlib import suppress
from dataclasses import replace

import psutil

from engine.host import listening
from engine.kinds import NO_FAILOVER, SETUP, Failover
from engine.kinds.redis import CLUSTER, SENTINEL, cluster_failover, sentinel_failover
from engine.kinds.redis import Redis as Facts
from engine.target import split_address
from engine.wire import WireError
from engine.wire.redis import Redis, ServerError
from engine.wire.redis_role import ask_sentinel, info

NODE_TIMEOUT, DOWN_AFTER = "cluster-node-timeout", "down-after-milliseconds"
SETTINGS = (NODE_TIMEOUT, DOWN_AFTER, "failover-timeout", "quorum")
SENTINEL_PORT = 26379
SENTINEL_CLIENT = re.compile(r" addr=(\S+) .* name=sentinel-\w+-pubsub ")


async def read(client: Redis) -> Failover | None:
    """None where the server does not know the settings. Raises WireError or ServerError."""
    found = await settings(client)
    if not found:
        return None if found is None else NO_FAILOVER
    if found[SETUP] == CLUSTER:
        return cluster_failover(int(found[NODE_TIMEOUT]) if NODE_TIMEOUT in found else None)
    return sentinel_failover(int(found[DOWN_AFTER])) if DOWN_AFTER in found else None


async def settings(client: Redis) -> dict[str, str] | None:
    """Empty without automatic failover, and None for a replica. Raises WireError or ServerError."""
    if client.sentinel:
        return {SETUP: SENTINEL} | await _of_sentinel(client, client.address, b"name", client.sentinel)
    server = await info(client, "default")
    if server.get("cluster_enabled") == "1":
        with suppress(ServerError):  # hosted services disable CONFIG
            _, timeout = await client.call("CONFIG", "GET", NODE_TIMEOUT)
            return {SETUP: CLUSTER, NODE_TIMEOUT: timeout.decode()}
        return {SETUP: CLUSTER}
    if server.get("role") != "master":
        return None
    sockets = SENTINEL_CLIENT.findall((await client.call("CLIENT", "LIST", "TYPE", "pubsub")).decode())
    if not sockets:
        return {}
    addresses = await asyncio.to_thread(_sentinel_addresses, sockets)
    found = await asyncio.gather(*(_of_sentinel(client, at, b"runid", server["run_id"]) for at in addresses))
    return {SETUP: SENTINEL} | max(found, key=lambda each: int(each.get(DOWN_AFTER, 0)), default={})


def _sentinel_addresses(sockets: list[str]) -> list[str]:
    """Where the Sentinels that opened these sockets listen. Their own announcements come only every 2 s."""
    owners = {listening.reached(*c.laddr): c.pid for c in psutil.net_connections("tcp") if c.laddr}
    addresses = []
    for socket in sockets:
        host = split_address(socket)[0]
        if (pid := owners.get(socket)) and psutil.Process(pid).name() in Facts.programs:
            addresses += listening.addresses([pid])
        elif not ipaddress.ip_address(host).is_loopback:
            addresses.append(listening.reached(host, SENTINEL_PORT))
    return addresses


async def _of_sentinel(client: Redis, address: str, key: bytes, value: str) -> dict[str, str]:
    """The settings for the primary whose `key` has `value`."""
    host, port = split_address(address)
    with suppress(ServerError, WireError):
        for row in await ask_sentinel(replace(client, host=host, port=port), "MASTERS"):
            primary = dict(zip(row[::2], row[1::2], strict=True))
            if primary[key].decode() == value:
                return {
                    name: primary[name.encode()].decode() for name in SETTINGS if name.encode() in primary
                }
    return {}
