"""Redis and Valkey: a primary with replicas, their Sentinels, or a Redis Cluster."""

import asyncio
from contextlib import suppress
from dataclasses import replace

from engine.formats.json_object import Json
from engine.formats.text import join, shorten
from engine.probes.membership import NO_ELECTION, Membership
from engine.stores.redis.cluster import cluster_members
from engine.stores.redis.protocol import Redis, ServerError, redis_client
from engine.stores.redis.replies import replica_endpoints
from engine.stores.redis.role import ask_sentinel, await_hello, info, is_watched, list_from_sentinel
from engine.target import Node
from engine.target.reported_addresses import address_of
from engine.wire import Lost

HELLO_TIMEOUT = 3.0  # seconds; each Sentinel announces itself every two
# A full check goes on to the primary, which would refuse it without the servers' login.
WITHOUT_LOGIN: Json = {"user": "", "password": "", "port_only": True}


async def read(node: Node) -> Membership:
    """Asks a server or a Sentinel for its role and for the other members of its group."""
    try:
        async with redis_client(node, node.address) as client:
            with suppress(ServerError):  # it is a server
                return await _read_sentinel_members(client, node.connection.sentinel)
            server = await info(client)
            own = Membership("primary" if server["role"] == "master" else "replica", node_id=server["run_id"])
            if server.get("cluster_enabled") == "1":
                return await _add_cluster_members(client, own)
            return await _add_replication_members(client, own, server)
    except ServerError as error:
        raise Lost(str(error)) from None


async def _read_sentinel_members(client: Redis, wanted: str) -> Membership:
    primaries = {row["name"]: row for row in await list_from_sentinel(client, "MASTERS")}
    if not primaries:
        return Membership("sentinel", cluster="Sentinels", connection={"port_only": True}, is_helper=True)
    name = wanted or min(primaries)
    if name not in primaries:
        raise Lost(f"this Sentinel watches no primary called {name}")
    servers = [primaries.pop(name), *await list_from_sentinel(client, "SLAVES", name)]
    ids = {address_of(row["ip"], row["port"]): row["runid"] for row in servers}
    sentinels = await list_from_sentinel(client, "SENTINELS", name)
    node_id = ""
    with suppress(ServerError):  # before Redis 6.2
        node_id = (await ask_sentinel(client, "MYID")).decode()
    others = shorten(join(sorted(primaries)), 100) if primaries else ""
    return Membership(
        "sentinel",
        tuple(address_of(row["ip"], row["port"]) for row in sentinels),
        cluster=f"Sentinels of {name}",
        cluster_name=name,
        node_id=node_id,
        connection={"sentinel": name},
        own_connection=WITHOUT_LOGIN if await _has_needless_login(client) else {},
        related=tuple(ids),
        related_ids=ids,
        related_connection={"sentinel": ""},
        is_helper=True,
        note=others
        and f"These Sentinels also watch {others}. To add those servers, enter one of their addresses.",
    )


async def _has_needless_login(client: Redis) -> bool:
    """Returns whether the client has a password that the Sentinel doesn't need. Libraries must omit it."""
    if not client.login[1]:
        return False
    try:
        await ask_sentinel(replace(client, login=("", "")), "MASTERS")
    except ServerError:
        return False
    return True


async def _add_cluster_members(client: Redis, own: Membership) -> Membership:
    for member in cluster_members(await client.call("CLUSTER", "NODES")):
        address = address_of(member.host, member.port)
        if member.is_me:
            own = replace(own, own_addresses=(address,))
        elif member.host and "handshake" not in member.flags:
            own = replace(own, members=(*own.members, address))
    return replace(
        own,
        cluster="Redis Cluster",
        election="If a primary fails, the other primaries elect one of its replicas to replace it.",
    )


async def _add_replication_members(client: Redis, own: Membership, server: dict[str, str]) -> Membership:
    """Adds the server's replicas, its primary, and a Sentinel that watches it to `own`."""
    members = [address_of(host, port) for host, port in replica_endpoints(server)]
    if "master_host" in server:
        members.append(address_of(server["master_host"], server["master_port"]))
    own = replace(own, members=tuple(members), is_read_only="master_host" in server)
    with suppress(ServerError, TimeoutError):  # an ACL may forbid the channel
        if not await is_watched(client):
            return replace(own, election=NO_ELECTION) if members else Membership()
        own = replace(own, election="Sentinels elect the leader.")
        hello = await asyncio.wait_for(await_hello(client), HELLO_TIMEOUT)
        return replace(own, related=(hello.address,), related_connection={"sentinel": hello.service})
    return own
