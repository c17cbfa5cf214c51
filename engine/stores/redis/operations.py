"""The operations of a workload as Redis commands and scripts."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from engine.clients import LIFETIME, Failed
from engine.records.calls import INSUFFICIENT, MISMATCH, Call
from engine.stores.redis.protocol import Argument

CAS = """
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2], 'EX', ARGV[3]) return 1
"""
TRANSFER = """
if tonumber(redis.call('HGET', KEYS[1], ARGV[1])) < tonumber(ARGV[3]) then return 0 end
redis.call('HINCRBY', KEYS[1], ARGV[1], -ARGV[3]) redis.call('HINCRBY', KEYS[1], ARGV[2], ARGV[3]) return 1
"""
DRAIN = "local all = redis.call('LRANGE', KEYS[1], 0, -1) redis.call('DEL', KEYS[1]) return all"
Command = tuple[Argument, ...]


class Commands(Protocol):
    """A session that sends commands to the right node."""

    from_replicas: bool

    async def read(self, *command: Argument) -> Any: ...

    async def change(self, *command: Argument) -> Any: ...

    async def changes(self, commands: list[Command]) -> list[Any]: ...

    def expire(self) -> None: ...


@dataclass(frozen=True)
class Operations:
    """One method for each operation of a workload, with the same name."""

    session: Commands
    what: str  # the kind of data
    key_of: Callable[[object], str]

    def key(self, call: Call) -> str:
        return self.key_of(call.key)

    async def read(self, call: Call) -> Any:
        what, key = self.what, self.key(call)
        if what == "set" and call.key is None:
            return sorted(int(member) for member in await self.session.read("SMEMBERS", key))
        if what == "bank":
            flat = await self.session.read("HGETALL", key)
            return {name.decode(): int(value) for name, value in zip(flat[::2], flat[1::2], strict=True)}
        value = await self.session.read("GET", key)
        missing = 0 if what == "counter" else None
        return missing if value is None else int(value)

    async def get(self, call: Call) -> Any:
        value = await self.session.read("GET", self.key(call))
        return None if value is None else value.decode()

    async def write(self, call: Call) -> Any:
        await self.session.change("SET", self.key(call), call.value, "EX", LIFETIME)
        return call.value

    put = write

    async def cas(self, call: Call) -> Any:
        old, new = call.value
        if not await self.session.change("EVAL", CAS, 1, self.key(call), old, new, LIFETIME):
            raise Failed(MISMATCH)
        return call.value

    async def append(self, call: Call) -> Any:
        await self._change_expiring("APPEND", self.key(call), call.value)
        return call.value

    async def add(self, call: Call) -> Any:
        if self.what == "set":
            await self.session.change("SADD", self.key(call), call.value)
            self.session.expire()
        else:
            await self._change_expiring("INCRBY", self.key(call), call.value)
        return call.value

    async def _change_expiring(self, f: str, key: str, value: Any) -> None:
        """Runs a write and sets the key's expiry, in case this process dies before it removes the key."""
        await self.session.changes([(f, key, value), ("EXPIRE", key, LIFETIME)])

    async def transfer(self, call: Call) -> Any:
        source, to, amount = (call.value[name] for name in ("from", "to", "amount"))
        if not await self.session.change("EVAL", TRANSFER, 1, self.key(call), source, to, amount):
            raise Failed(INSUFFICIENT)
        return call.value

    async def enqueue(self, call: Call) -> Any:
        await self.session.change("RPUSH", self.key(call), call.value)
        self.session.expire()
        return call.value

    async def dequeue(self, call: Call) -> Any:
        value = await self.session.change("LPOP", self.key(call))
        return None if value is None else int(value)

    async def drain(self, call: Call) -> Any:
        if self.session.from_replicas:  # see `Dataset.replica`
            return [int(value) for value in await self.session.read("LRANGE", self.key(call), 0, -1)]
        return [int(value) for value in await self.session.change("EVAL", DRAIN, 1, self.key(call))]

    async def txn(self, call: Call) -> Any:
        script, names, arguments = _build_script(call.value, self.key_of, lists=self.what == "list-append")
        at_replica = self.session.from_replicas and all(f == "r" for f, _, _ in call.value)
        send = self.session.read if at_replica else self.session.change
        replies = await send("EVAL", script, len(names), *names, *arguments)
        return [
            [f, key, _parse_numbers(reply) if f == "r" else value]
            for (f, key, value), reply in zip(call.value, replies, strict=True)
        ]


def _build_script(
    steps: list[Any], key_of: Callable[[object], str], *, lists: bool
) -> tuple[str, list[str], list[Argument]]:
    """Returns the transaction as a Lua script, which Redis runs atomically, with its keys and arguments."""
    lines, names, arguments = ["local done = {}"], list[str](), list[Argument]()
    for number, (f, key, value) in enumerate(steps, 1):
        names.append(key_of(key))
        arguments.append("" if value is None else value)
        command = {
            "r": f"redis.call('LRANGE', KEYS[{number}], 0, -1)"
            if lists
            else f"redis.call('GET', KEYS[{number}])",
            "w": f"redis.call('SET', KEYS[{number}], ARGV[{number}], 'EX', {LIFETIME})",
            "append": f"redis.call('RPUSH', KEYS[{number}], ARGV[{number}])",
        }[f]
        lines.append(f"done[{number}] = {command}")
        if f == "append":
            lines.append(f"redis.call('EXPIRE', KEYS[{number}], {LIFETIME})")
    return "\n".join([*lines, "return done"]), names, arguments


def _parse_numbers(reply: Any) -> Any:
    if isinstance(reply, list):
        return [int(element) for element in reply]
    return None if reply is None else int(reply)
