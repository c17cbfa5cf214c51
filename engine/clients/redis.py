import asyncio
from dataclasses import dataclass, field
from typing import Any, ClassVar

from engine.calls import MISMATCH, Answer, Call, DataSpec, Place
from engine.clients import EVERYTHING, LIFETIME, Client, Dataset, Failed, Session, Unknown, outcome
from engine.parameters import param
from engine.target import Target, identity
from engine.target.clients import redis_client
from engine.wire import WireError
from engine.wire.redis import Argument, ServerError, slot_of
from engine.wire.redis import Redis as Connection

REFUSALS = (
    "READONLY", "LOADING", "MASTERDOWN", "NOREPLICAS", "MISCONF", "OOM", "NOAUTH", "NOPERM", "WRONGTYPE",
    "CLUSTERDOWN", "MOVED", "ASK ", "TRYAGAIN", "CROSSSLOT", "WRONGPASS",
)  # fmt: skip
FIND_TIMEOUT = 0.5  # seconds for a node to tell whether it is the primary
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


@dataclass(frozen=True)
class Redis(Client):
    """Keys of Redis or Valkey, written to the primary. Transactions are scripts."""

    wait: int = param(0, help="Number of replicas that must confirm a write (WAIT).", least=0, most=16)
    wait_timeout: float = param(
        1.0, unit="duration", help="Timeout of WAIT. After that the outcome is unknown.", least=0.001, most=60
    )
    keeps: ClassVar[frozenset[str]] = EVERYTHING

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use, self)


@dataclass(eq=False)
class _Dataset(Dataset):
    client: Redis
    used_keys: set[str] = field(default_factory=set)

    def session(self, number: int, *, last: bool = False) -> "_Session":
        nodes = [redis_client(node) for node in self.target.nodes]
        from_replicas = self.from_replicas(last)
        return _Session(self, nodes, self.place(number), from_replicas=from_replicas, find_always=last)

    def key(self, name: object = None) -> str:
        key = self.use.prefix if name is None else f"{self.use.prefix}/{name}"
        if self.use.what in ("list-append", "rw-register"):  # a transaction needs its keys in one slot
            key = f"{{{self.use.prefix}}}/{name}"
        self.used_keys.add(key)
        return key

    async def prepare(self) -> None:
        """Only accounts have a value at first."""
        if self.use.given:
            fields = [part for pair in self.use.given.items() for part in pair]
            async with self.session(0) as session:
                await session.at_primary(("HSET", self.key(), *fields), ("EXPIRE", self.key(), LIFETIME))

    async def remove(self) -> None:
        async with self.session(0) as session:
            for key in sorted(self.used_keys):
                await session.at_primary(("UNLINK", key))


@dataclass(eq=False)
class _Session(Session):
    dataset: _Dataset
    nodes: list[Connection]
    place: Place
    from_replicas: bool  # reads go to the node whose turn it is
    find_always: bool  # asks before each operation which node is the primary
    primary: Connection | None = None
    # of the slots of a Redis Cluster that were used
    owners: dict[int, Connection] = field(default_factory=dict)
    expiring: "asyncio.Task[None] | None" = None

    async def call(self, call: Call) -> Answer:
        if self.find_always:
            self.primary = None
        return Answer(await getattr(_Operations(self), call.f)(call))

    async def change(self, *command: Argument) -> Any:
        """Runs a command at the primary, and waits for as many replicas as the client is to wait for."""
        return (await self.changes([command]))[0]

    async def changes(self, commands: list[Command]) -> list[Any]:
        client = self.dataset.client
        if not client.wait:
            return await self.at_primary(*commands)
        wait = ("WAIT", client.wait, int(client.wait_timeout * 1000))
        *replies, reached = await self.at_primary(*commands, wait)
        if reached < client.wait:
            raise Unknown(f"{reached} of {client.wait} replicas had it within {client.wait_timeout:g} s")
        return replies

    async def read(self, *command: Argument) -> Any:
        """Runs a command that changes nothing, so that it raises Failed where others raise Unknown."""
        try:
            return (
                await self._at_replica(command) if self.from_replicas else (await self.at_primary(command))[0]
            )
        except Unknown as unknown:
            raise Failed(str(unknown)) from None
        except asyncio.CancelledError:
            raise Failed("no answer in time") from None

    async def _at_replica(self, command: Command) -> Any:
        number = self.place.next()
        self.asked = self.dataset.target.nodes[number].name
        try:
            return await self.nodes[number].call(*command)
        except (WireError, ServerError) as error:
            self.place.failed()
            raise Failed(str(error)) from None

    async def at_primary(self, *commands: Command, moved: bool = False) -> list[Any]:
        """The replies in order. The commands are sent at once, on one connection. Raises Failed or Unknown."""
        target, slot = self.dataset.target, _slot(commands[0]) if self.owners else -1
        primary = self.owners.get(slot) or self.primary or await self._find()
        if slot not in self.owners:
            self.primary = primary
        number = self.nodes.index(primary)
        self.asked = target.nodes[number].name if number < len(target.nodes) else primary.address
        try:
            return await asyncio.gather(*(primary.call(*command) for command in commands))
        except ServerError as error:
            if str(error).startswith("MOVED") and not moved:  # a Redis Cluster, and nothing has happened
                self._learn(str(error), primary)
                return await self.at_primary(*commands, moved=True)
            self._forget(slot)
            raise (Failed if str(error).startswith(REFUSALS) else Unknown)(str(error)) from None
        except WireError as error:
            self._forget(slot)
            raise outcome(error) from None
        except asyncio.CancelledError:
            self._forget(slot)
            raise

    def _forget(self, slot: int) -> None:
        self.primary = None
        self.owners.pop(slot, None)

    def _learn(self, moved: str, asked: Connection) -> None:
        """Which node a slot belongs to, as in `MOVED 3999 127.0.0.1:6381`; it may be one that is not registered."""
        _, slot, address, *_ = moved.split()
        if address.startswith(":"):  # another port of the host that was asked
            address = f"{asked.host}{address}"
        nodes = self.dataset.target.nodes
        known = [{identity(node.address), identity(node.own_address)} for node in nodes]
        known += [{node.address} for node in self.nodes[len(nodes) :]]
        number = next((i for i, names in enumerate(known) if identity(address) in names), len(known))
        if number == len(known):
            self.nodes.append(redis_client(nodes[0], identity(address)))
        self.owners[int(slot)] = self.nodes[number]

    async def _find(self) -> Connection:
        """The primary; if several nodes say that they are, the one with the most replicas."""
        try:
            replicas = await asyncio.gather(*(_count_replicas(node) for node in self.nodes))
        except asyncio.CancelledError:
            raise Failed("no primary found in time") from None
        if max(replicas) < 0:
            raise Failed("no node says that it is the primary")
        return self.nodes[replicas.index(max(replicas))]

    def expire(self) -> None:
        """Lets the set or queue expire, in case this process dies before it removes it."""
        if self.expiring is None:
            self.expiring = asyncio.get_running_loop().create_task(self._expire())

    async def _expire(self) -> None:
        try:
            await self.at_primary(("EXPIRE", self.dataset.key(), LIFETIME))
        except (Failed, Unknown):
            self.expiring = None  # the next element tries again

    async def close(self) -> None:
        if self.expiring:
            self.expiring.cancel()
        for node in self.nodes:
            await node.close()


@dataclass(frozen=True)
class _Operations:
    """One method for each operation of a workload, with the same name."""

    session: _Session

    def key(self, call: Call) -> str:
        return self.session.dataset.key(call.key)

    async def read(self, call: Call) -> Any:
        what, key = self.session.dataset.use.what, self.key(call)
        if what == "set":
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
        if self.session.dataset.use.what == "set":
            await self.session.change("SADD", self.key(call), call.value)
            self.session.expire()
        else:
            await self._change_expiring("INCRBY", self.key(call), call.value)
        return call.value

    async def _change_expiring(self, f: str, key: str, value: Any) -> None:
        """Also lets the key expire, in case this process dies before it removes it."""
        await self.session.changes([(f, key, value), ("EXPIRE", key, LIFETIME)])

    async def transfer(self, call: Call) -> Any:
        source, to, amount = (call.value[name] for name in ("from", "to", "amount"))
        if not await self.session.change("EVAL", TRANSFER, 1, self.key(call), source, to, amount):
            raise Failed("not enough in the account")
        return call.value

    async def enqueue(self, call: Call) -> Any:
        await self.session.change("RPUSH", self.key(call), call.value)
        self.session.expire()
        return call.value

    async def dequeue(self, call: Call) -> Any:
        value = await self.session.change("LPOP", self.key(call))
        return None if value is None else int(value)

    async def drain(self, call: Call) -> Any:
        return [int(value) for value in await self.session.change("EVAL", DRAIN, 1, self.key(call))]

    async def txn(self, call: Call) -> Any:
        script, names, arguments = _script(call.value, self.session.dataset)
        replies = await self.session.change("EVAL", script, len(names), *names, *arguments)
        return [
            [f, key, _parse(reply) if f == "r" else value]
            for (f, key, value), reply in zip(call.value, replies, strict=True)
        ]


def _slot(command: Command) -> int:
    return slot_of(str(command[3] if command[0] == "EVAL" else command[1]))


def _script(steps: list[Any], dataset: _Dataset) -> tuple[str, list[str], list[Argument]]:
    """The transaction as a script, which Redis runs alone; then its keys and its arguments."""
    lists = dataset.use.what == "list-append"
    lines, names, arguments = ["local done = {}"], list[str](), list[Argument]()
    for number, (f, key, value) in enumerate(steps, 1):
        names.append(dataset.key(key))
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


def _parse(reply: Any) -> Any:
    if isinstance(reply, list):
        return [int(element) for element in reply]
    return None if reply is None else int(reply)


async def _count_replicas(node: Connection) -> int:
    """The connected replicas of a primary; -1 for other nodes."""
    try:
        async with asyncio.timeout(FIND_TIMEOUT):
            reply = await node.call("ROLE")
    except (WireError, ServerError, TimeoutError):
        return -1
    return len(reply[2]) if reply[0] == b"master" else -1
