"""The queue of mails to send: a list in a replicated Redis, whose primary a Sentinel names."""

import os
from contextlib import suppress
from functools import cache
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry
from redis.sentinel import Sentinel

from engine.lab.serving.shopping.settings import TIMEOUT, WEAK

WAITING = "mails"


@cache
def client(name: str, blocks_for: float = 0.0) -> redis.Redis:
    host, _, port = os.environ["SENTINEL"].rpartition(":")
    options = {"socket_timeout": TIMEOUT + blocks_for, "socket_connect_timeout": TIMEOUT}
    asking = {**options, "retry": Retry(NoBackoff(), 1)}
    sentinel: Any = Sentinel([(host, int(port))], sentinel_kwargs=asking)  # type: ignore[no-untyped-call]  # as in redis-py
    primary: redis.Redis = sentinel.master_for(
        "queue", password=os.environ["QUEUE_PASSWORD"], client_name=name, decode_responses=True, **options
    )
    return primary


def _push(ref: str) -> None:
    with suppress(redis.RedisError):
        client("api").lpush(WAITING, ref)


def _push_and_confirm(ref: str) -> None:
    """Queues a mail and waits until a replica has it too, so that a failover keeps it. Raises RedisError."""
    commands = client("api").pipeline(transaction=False)
    commands.lpush(WAITING, ref)
    commands.wait(1, int(TIMEOUT * 500))  # milliseconds: half of the socket's timeout
    if not commands.execute()[1]:
        raise redis.TimeoutError("no replica of the queue confirmed the job")


# Queues the mail of an order.
add = _push if "lost-writes" in WEAK else _push_and_confirm
