"""Effects in Redis and Valkey: one command that reads."""

import asyncio
import re
from typing import Any

from engine.journeys import Effect
from engine.journeys.sending import Failure
from engine.journeys.stores import CONNECT_TIMEOUT, FOLLOWED, PRIMARY, REPLICA, SCAN_COUNT, Reading
from engine.stores.redis import role as redis_role
from engine.stores.redis.protocol import Redis, ServerError, redis_client
from engine.stores.redis.replies import decode
from engine.target import Node
from engine.wire import WireError, without_arguments

# The keys in which Celery, Sidekiq, Dramatiq, BullMQ, RQ and hand-made queues keep jobs that they will hand out again.
HOLDS_JOBS = re.compile(
    rb"(.*[:_.}-])?(unacked|retry|processing([:_.-].*)?|__acks__\..*)|bull:.*:(active|delayed)|rq:scheduled:.*"
)
MEMBERS = {"hash": ("HKEYS",), "set": ("SMEMBERS",), "list": ("LRANGE", 0, 999), "zset": ("ZRANGE", 0, 999)}
MAX_SCANS = 10  # of each database; in a larger one, only Celery's key is sure to be found


async def read(effect: Effect, node: Node) -> Reading:
    """Runs the effect's command at the node, and returns the node's role and the entries found."""
    client = redis_client(node)
    client.database = effect.database or client.database
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT):
            role = await redis_role.role(client)
        found = await _read_entries(client, effect.redis[0].upper(), effect.redis[1:])
    except (WireError, ServerError, TimeoutError) as error:
        raise Failure(without_arguments(error) or f"no answer within {CONNECT_TIMEOUT} s") from None
    finally:
        await client.close()
    if role.name == "slave":
        return REPLICA, found
    return (FOLLOWED if role.replicas else PRIMARY), found


async def held_jobs(node: Node) -> set[bytes]:
    """Returns the jobs that wait for a redelivery or a retry, in all databases."""
    client, jobs = redis_client(node), set[bytes]()
    try:
        for database in await redis_role.info(client, "keyspace"):
            if database != "db0" or client.database:
                await client.call("SELECT", database.removeprefix("db"))
            for key in await _keys_with_jobs(client):
                if command := MEMBERS.get(decode(await client.call("TYPE", key))):
                    jobs.update(await client.call(command[0], key, *command[1:]))
    except (WireError, ServerError) as error:
        raise Failure(without_arguments(error)) from None
    finally:
        await client.close()
    return jobs


async def _keys_with_jobs(client: Redis) -> set[bytes]:
    keys, scans = {b"unacked"}, 0
    async for page in client.scan("COUNT", SCAN_COUNT):
        keys.update(filter(HOLDS_JOBS.fullmatch, page))
        if (scans := scans + 1) == MAX_SCANS:
            break
    return keys


async def _read_entries(client: Redis, command: str, arguments: tuple[str, ...]) -> list[Any]:
    if command == "KEYS" and len(arguments) == 1:  # which would block the server
        pages = client.scan("MATCH", arguments[0], "COUNT", SCAN_COUNT)
        return list({key async for page in pages for key in page})
    reply = await client.call(command, *arguments)
    if command == "HGETALL":
        return list(zip(reply[::2], reply[1::2], strict=True))
    return reply if isinstance(reply, list) else (reply or b"").splitlines()
