import asyncio
from collections.abc import Mapping
from contextlib import suppress

from engine.clients.usage.asking import refused_by
from engine.clients.usage.reader import FROM_REPLICAS, Reader, Usage, Volatile, words_of
from engine.stores.redis.protocol import ServerError, redis_client
from engine.stores.redis.replicas import replica_addresses
from engine.stores.redis.role import Info, greet, info, is_forbidden
from engine.target import Node
from engine.wire import WANTS_PASSWORD, WRONG_PASSWORD, WireError

REPLICA_TIMEOUT = 1.0  # seconds
DEFAULTS = "no `WAIT` after a write"


class RedisReader(Reader[list[Info]]):
    """A node tells its INFO. Through a Sentinel, those of the primary and of its replicas are read."""

    async def read(self, node: Node) -> list[Info]:
        try:
            own = await _read_info(node)
        except ServerError as error:
            if str(error).startswith(("NOAUTH", "WRONGPASS")):
                why = WRONG_PASSWORD if node.connection.password else WANTS_PASSWORD
                raise refused_by(node, why) from None
            if str(error).startswith(("ERR", "DENIED")):  # to AUTH or SELECT, or in protected mode
                raise refused_by(node, f"`{str(error).partition('. ')[0]}`") from None
            raise
        replicas = replica_addresses(own) if node.connection.sentinel else []
        return [own, *await asyncio.gather(*(_info_of_replica(node, address) for address in replicas))]

    def usage(self, answers: Mapping[str, list[Info]]) -> Usage:
        wait, read_from = self.url.get("wait", "0"), self.read_from()
        asked = [f"`WAIT {wait}` after each write"] if wait != "0" else []
        asked += [FROM_REPLICAS] if read_from == "replicas" else []
        words = words_of(asked, DEFAULTS if wait == "0" else "")
        options = {} if wait == "0" else {"wait": int(wait) if wait.isdecimal() else wait}
        return Usage(options, read_from, words)

    def volatile(self, answers: Mapping[str, list[Info]]) -> tuple[Volatile, str]:
        """Returns which nodes can lose keys in a restart, and why. The drivers check the next start's settings."""
        servers, name = _servers(answers), self.service.name
        logs = {server.get("aof_enabled") for server in servers}
        if logs == {"0"}:
            why = f"{name} has no append-only file, so a primary that restarts can lose its keys."
        elif "0" in logs:
            why = f"A node of {name} has no append-only file, so a restart can lose keys."
        elif unread := self.unread(answers, "has an append-only file"):
            why = unread
        elif logs != {"1"}:
            why = f"Can't check whether {name} has an append-only file. A node did not tell it in `INFO`."
        elif any(map(_is_writing_first_aof, servers)):
            why = f"{name} has not finished writing its first append-only file."
        else:
            return Volatile.NONE, ""
        return self.without_files(answers), why

    def without_files(self, answers: Mapping[str, list[Info]]) -> Volatile:
        """Returns whose restart loses keys if there is no persistence: the leader's, or with shards any node's."""
        servers = _servers(answers)
        primaries = {server.get("run_id") for server in servers if server.get("role") == "master"}
        modes = set(filter(None, map(_mode, servers)))
        is_unsharded = modes == {"standalone"} and len(primaries) <= 1 and "slot" not in self.url
        return Volatile.LEADER if is_unsharded else Volatile.ANY_NODE


def _servers(answers: Mapping[str, list[Info]]) -> list[Info]:
    return [each for infos in answers.values() for each in infos if _mode(each) != "sentinel"]


def _is_writing_first_aof(server: Info) -> bool:
    """Returns whether the primary is still writing its existing keys to a new append-only file."""
    is_rewriting = "1" in (server.get("aof_rewrite_in_progress"), server.get("aof_rewrite_scheduled"))
    return is_rewriting and server.get("role") == "master" and server.get("aof_last_rewrite_time_sec") == "-1"


def _mode(server: Info) -> str:
    return server.get("redis_mode") or server.get("server_mode", "")


async def _read_info(node: Node, address: str = "") -> Info:
    """Returns the fields of the server's INFO, or only its mode if the user may not call INFO."""
    async with redis_client(node, address) as client:
        try:
            return await info(client)
        except ServerError as error:
            if not is_forbidden(error):
                raise
            greeting = await greet(client)
            return {"redis_mode": greeting["mode"]} if greeting else {}


async def _info_of_replica(node: Node, address: str) -> Info:
    with suppress(WireError, ServerError, TimeoutError):
        async with asyncio.timeout(REPLICA_TIMEOUT):
            return await _read_info(node, address)
    return {}
