"""Asks a server or a Sentinel for its role and its peers, also as a user who may not call ROLE."""

from dataclasses import replace
from typing import Any

from engine.stores.redis.protocol import Redis, ServerError
from engine.stores.redis.replies import HELLO_CHANNEL, Hello, Role, parse_fields, parse_hello, parse_role

Info = dict[str, str]


def is_forbidden(error: Exception) -> bool:
    """Tells whether an ACL forbids the command, or a hosted service has removed it."""
    return str(error).startswith(("NOPERM", "ERR unknown command"))


async def role(client: Redis) -> Role:
    """Returns the server's role, from HELLO if ROLE is forbidden. Raises WireError or ServerError."""
    try:
        return parse_role(await client.call("ROLE"))
    except ServerError as error:
        if not is_forbidden(error) or not (greeting := await greet(client)):
            raise
    return Role({"master": "master", "replica": "slave"}.get(greeting.get("role", ""), "unknown"))


async def greet(client: Redis) -> dict[str, Any]:
    """Returns the fields of HELLO, or {}. Every user may call it, while ROLE and INFO count as @dangerous."""
    try:
        return parse_fields(await client.call("HELLO", 2))
    except ServerError:
        return {}


async def info(client: Redis, section: str = "default") -> Info:
    """Returns the fields of a section of INFO. Raises WireError or ServerError."""
    lines = (await client.call("INFO", section)).decode(errors="replace").splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


async def ask_sentinel(client: Redis, *words: str) -> Any:
    """Sends SENTINEL to the client's own address, with the login only if the Sentinel wants one.

    Raises WireError, or ServerError, also if the server is not a Sentinel.
    """

    async def ask(login: tuple[str, str]) -> Any:
        async with replace(client, login=login, database="", sentinel="") as sentinel:
            return await sentinel.call("SENTINEL", *words)

    try:
        return await ask(("", ""))
    except ServerError as error:
        if not str(error).startswith("NOAUTH"):
            raise
    return await ask(client.login)


async def list_from_sentinel(client: Redis, *words: str) -> list[Info]:
    """Returns the rows of MASTERS, SLAVES or SENTINELS. It raises what `ask_sentinel` raises."""
    return [parse_fields(row) for row in await ask_sentinel(client, *words)]


async def is_watched(client: Redis) -> bool:
    """Returns whether Sentinels monitor the server. Raises WireError or ServerError."""
    return bool((await client.call("PUBSUB", "NUMSUB", HELLO_CHANNEL))[1])


async def await_hello(client: Redis) -> Hello:
    """Waits for a Sentinel's next announcement, which comes every 2 s. The client must then be closed.

    Raises WireError, or ServerError if an ACL forbids the channel.
    """
    await client.call("SUBSCRIBE", HELLO_CHANNEL)
    *_, message = await client.exchange(b"")
    return parse_hello(message)
