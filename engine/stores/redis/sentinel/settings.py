"""Reads the failover settings of the Sentinels that watch a primary."""

import asyncio
import ipaddress
import re
from contextlib import suppress
from dataclasses import replace

import psutil

from engine.host.network import listening
from engine.stores.redis.kind import Redis as Facts
from engine.stores.redis.protocol import Redis, ServerError, redis_client
from engine.stores.redis.role import info, list_from_sentinel
from engine.stores.redis.sentinel import DOWN_AFTER, SETTINGS
from engine.target import Node, split_address
from engine.wire import WireError

SENTINEL_PORT = 26379
SENTINEL_CLIENT = re.compile(r" addr=(\S+) .* name=sentinel-\w+-pubsub ")


async def read(node: Node) -> dict[str, str] | None:
    """Returns the Sentinels' settings for this primary, or None without any. Raises WireError or ServerError."""
    async with redis_client(node) as client:
        if client.sentinel:
            return await _read_from_sentinel(client, client.address, "name", client.sentinel)
        sockets = SENTINEL_CLIENT.findall((await client.call("CLIENT", "LIST", "TYPE", "pubsub")).decode())
        if not sockets:
            return None
        run_id = (await info(client, "server"))["run_id"]
    addresses = await asyncio.to_thread(_sentinel_addresses, sockets)
    found = await asyncio.gather(*(_read_from_sentinel(client, at, "runid", run_id) for at in addresses))
    return max(found, key=lambda each: int(each.get(DOWN_AFTER, 0)), default={})


def _sentinel_addresses(sockets: list[str]) -> list[str]:
    """Returns where the Sentinels behind these sockets listen, without the 2 s wait for their announcements."""
    connections = [each for each in psutil.net_connections("tcp") if each.raddr and each.pid]
    addresses = []
    for socket in sockets:
        host = split_address(socket)[0]
        # The kernel gives the same local port to several connections if their destinations differ.
        owners = [each.pid for each in connections if listening.reachable_address(*each.laddr) == socket]
        if sentinels := [
            pid for pid in owners if pid and listening.of_process(pid).program in Facts.programs
        ]:
            addresses += listening.addresses(sentinels)
        elif not ipaddress.ip_address(host).is_loopback:
            addresses.append(listening.reachable_address(host, SENTINEL_PORT))
    return addresses


async def _read_from_sentinel(client: Redis, address: str, key: str, value: str) -> dict[str, str]:
    """Returns the Sentinel's settings for the primary whose field `key` has `value`, or {}."""
    host, port = split_address(address)
    with suppress(ServerError, WireError):
        for primary in await list_from_sentinel(replace(client, host=host, port=port), "MASTERS"):
            if primary[key] == value:
                return {name: primary[name] for name in SETTINGS if name in primary}
    return {}
