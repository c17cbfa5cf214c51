import asyncio
import re
import time
from dataclasses import dataclass, field
from typing import Any, ClassVar

from engine.clients import (
    EVERYTHING,
    LIFETIME,
    Client,
    Dataset,
    Failed,
    Session,
    Unknown,
    changing_nothing,
    outcome,
)
from engine.clients.shared.following import Goals, Lookout, looks_for_successor
from engine.clients.shared.leadership import Leadership, Silence, claimants, successor
from engine.parameters import param
from engine.records.calls import Answer, Call, DataSpec, Place
from engine.stores.redis.cluster import (
    cluster_members,
    prefixes_on_other_shards,
    require_agreement,
    shard_members,
)
from engine.stores.redis.leader_claims import Poll, named_by_sentinels, poll
from engine.stores.redis.locks import LockOperations
from engine.stores.redis.operations import Command, Operations
from engine.stores.redis.protocol import Argument, ServerError, redis_client, slot_of
from engine.stores.redis.protocol import Redis as Connection
from engine.stores.redis.replicas import nodes_with_other_data, replica_addresses, require_caught_up
from engine.target import Target, normalize_address
from engine.wire import WireError

NO_WRITES = ("READONLY", "NOREPLICAS", "MISCONF", "OOM")  # these stop a script at its first write
REFUSALS = (
    *NO_WRITES, "LOADING", "MASTERDOWN", "NOAUTH", "NOPERM", "WRONGTYPE", "CLUSTERDOWN", "MOVED", "ASK ",
    "TRYAGAIN", "CROSSSLOT", "WRONGPASS",
)  # fmt: skip


@dataclass(frozen=True)
class Redis(Client):
    """Keys of Redis or Valkey, written to the primary. Transactions are scripts."""

    wait: int = param(0, help="Number of replicas that must confirm a write (WAIT).", least=0, most=16)
    wait_timeout: float = param(
        1.0,
        unit="duration",
        help="Timeout of the WAIT command. If it expires, the outcome of the write is unknown.",
        least=0.001,
        most=60,
    )
    keeps: ClassVar[frozenset[str]] = EVERYTHING | {"lock"}
    _has_leases: ClassVar[bool] = True
    _usage_reader: ClassVar[str] = "engine.stores.redis.usage:RedisReader"
    _library: ClassVar[str] = "engine.stores.redis.application:RedisLibrary"

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use, self)


@dataclass(eq=False)
class _Dataset(Dataset):
    client: Redis
    used_keys: set[str] = field(default_factory=set)
    leadership: Leadership = field(default_factory=Leadership)
    named: set[str] = field(default_factory=set)  # addresses of the primaries that Sentinels named
    members: list[str] = field(default_factory=list)  # the servers with the keys, by name or else by address
    in_cluster: bool = False
    goals: Goals[int] = field(default_factory=Goals)
    shards: dict[str, Dataset] = field(default_factory=dict)  # see `other_shards`

    def __post_init__(self) -> None:
        self.slot = slot_of(self.use.prefix)
        self.lookout = Lookout(self._find_successors)
        self._outsiders: set[str] | None = None

    def session(self, number: int, *, last: bool = False) -> "_Session":
        readers = self.members or [node.name for node in self.target.nodes]
        place = Place(len(readers), number, self.use.placement)
        session = _Session(self, readers, place, from_replicas=self.from_replicas(last), last=last)
        can_fail_over = len(self.target.nodes) > 1 or bool(self.target.connection.sentinel)
        session.looks_out = can_fail_over and not last and looks_for_successor(number, self.use)
        return session

    def key(self, name: object = None) -> str:
        """Returns and remembers the Redis key for `name`. Its hash tag keeps all keys on one shard."""
        prefix = self.use.prefix
        key = prefix if name is None else f"{prefix}/{name}{{{prefix}}}"
        self.used_keys.add(key)
        return key

    def leader_options(self) -> dict[str, str]:
        return {"slot": str(self.slot)} if self.in_cluster else {}

    def name_of(self, address: str) -> str:
        """Returns the name of the node at `address`, or the address itself for any other server."""
        for node in self.target.nodes:
            if normalize_address(address) in (
                normalize_address(node.address),
                normalize_address(node.own_address),
            ):
                return node.name
        return normalize_address(address)

    async def prepare(self) -> None:
        """Finds the servers that will hold the keys, and stores the starting balances of accounts."""
        if len(self.target.nodes) > 1 or self.use.read_from == "replicas":
            await self.holders()
        if self.use.given:
            fields = [part for pair in self.use.given.items() for part in pair]
            async with self.session(0) as session:
                await session.at_primary(("HSET", self.key(), *fields), ("EXPIRE", self.key(), LIFETIME))

    async def serving(self) -> list[str]:
        """Returns the servers that the workload uses: the primary, or all if it reads from replicas."""
        if self.use.read_from == "replicas":
            return self.members
        async with self.session(0) as session:
            return [session.server_behind(session.likely(await session.poll()))]

    async def holders(self) -> list[str]:
        """Returns the servers that should have the keys, including replicas that have lost their primary."""
        async with self.session(0) as session:
            found = await session.poll()
            primary = session.likely(found)
            if found.shards:
                self.members = [self.name_of(member) for member in shard_members(found.shards)]
            elif self.target.connection.sentinel:
                servers = [session.server_behind(primary), *replica_addresses(found.infos[primary])]
                self.members = list(dict.fromkeys([*self.members, *servers]))
            else:
                if self._outsiders is None:
                    self._outsiders = nodes_with_other_data(found, primary)
                self.members = [name for name in found.answers if name not in self._outsiders]
        return self.members

    async def other_shards(self) -> dict[str, Dataset]:
        """Returns a dataset on each of the other shards of a Redis Cluster, by the shard's name."""
        if self.in_cluster:
            async with self.session(0) as session:
                (listing,) = await session.at_primary(("CLUSTER", "NODES"))
            for name, prefix in prefixes_on_other_shards(self.use.prefix, cluster_members(listing)).items():
                use = DataSpec("set", prefix, began=self.use.began)
                self.shards[name] = _Dataset(self.target, use, self.client, used_keys={prefix})
        return self.shards

    async def replica(self, node: str) -> Session:
        async with self.session(0) as session:
            primary = await session.find_certain_primary()
            if node != primary:
                await require_caught_up(node, session.to(node), session.to(primary), self.goals)
        return _Session(self, [node], Place(1, 0, "pinned"), from_replicas=True, last=False)

    async def _find_successors(self) -> dict[str, str]:
        """Returns the successor of each deposed primary. New connections make it ask the Sentinels again."""
        async with self.session(0) as session:
            found = await session.poll()
            if found.shards:
                return dict.fromkeys(self.members, session.likely(found))
            if self.target.connection.sentinel:
                return dict.fromkeys(self.named, session.server_behind(named_by_sentinels(found.answers)))
            return {name: successor(found.answers, name) or name for name in found.answers}

    async def remove(self) -> None:
        """Deletes the keys at every primary, since a deposed one has them too."""
        self.lookout.stop()
        async with self.session(0) as session:
            found = await session.poll(*self.named)
            for name in dict.fromkeys(
                [session.likely(found), *(() if found.shards else claimants(found.answers))]
            ):
                session.primary = name
                for key in sorted(self.used_keys):
                    await session.at_primary(("UNLINK", key))
            if not found.shards:
                self.leadership.not_deposed(found.answers)
        await asyncio.gather(*(shard.remove() for shard in self.shards.values()))

    async def _remove_abandoned(self, operations: int) -> None:
        """Deletes the keys that a dead process left. It scans only if they are not known in advance."""
        for name in (None, *self.use.keys):
            self.key(name)
        if not self.use.keys and self.use.what not in ("set", "queue"):
            await self._scan_for_keys()
        await self.remove()  # which also finds out whether this is a cluster
        await asyncio.gather(*(shard.remove() for shard in (await self.other_shards()).values()))

    async def _scan_for_keys(self) -> None:
        pattern, cursor = re.sub(r"[][*?\\]", r"\\\g<0>", self.use.prefix) + "/*", b"0"
        async with self.session(0) as session:
            while True:
                ((cursor, keys),) = await session.at_primary(
                    ("SCAN", cursor, "MATCH", pattern, "COUNT", 1000)
                )
                self.used_keys.update(key.decode() for key in keys)
                if cursor == b"0":
                    return


@dataclass(eq=False)
class _Session(Session):
    dataset: _Dataset
    readers: list[str]
    place: Place  # among the readers
    from_replicas: bool  # reads go to the reader whose turn it is
    last: bool  # makes sure before each operation which node is the primary
    looks_out: bool = False  # moves to a new primary while the old one still answers
    primary: str = ""
    found_at: float = 0.0  # monotonic seconds
    connections: dict[str, Connection] = field(default_factory=dict)
    expiring: "asyncio.Task[None] | None" = None

    async def call(self, call: Call) -> Answer:
        if self.last:
            self.primary = await self.find_certain_primary()
        elif self.looks_out and self.primary:
            self._follow_successor()
        what = self.dataset.use.what
        operations = (LockOperations if what == "lock" else Operations)(self, what, self.dataset.key)
        return Answer(await getattr(operations, call.f)(call))

    def _follow_successor(self) -> None:
        """Switches to the primary's successor, if one was seen since this session found the primary."""
        current = self.server_behind(self.primary)
        successors = self.dataset.lookout.latest(since=self.found_at) or {}
        if successors.get(current, current) != current:
            self.primary = successors[current]

    def to(self, name: str) -> Connection:
        """Returns the connection to a node by its name, or to another server by its address."""
        if name not in self.connections:
            nodes = self.dataset.target.nodes
            node = next((node for node in nodes if node.name == name), None)
            if node is None and ":" not in name:
                raise Failed(f"{name} is no longer a node of the service")
            self.connections[name] = redis_client(node) if node else redis_client(nodes[0], name)
        return self.connections[name]

    def server_behind(self, name: str) -> str:
        """Returns the address of the primary that the Sentinel `name` named, or `name` for a server."""
        return self.to(name).primary or name

    async def change(self, *command: Argument) -> Any:
        """Runs a write at the primary, and waits for as many replicas as the option `wait` says."""
        return (await self.changes([command]))[0]

    async def changes(self, commands: list[Command]) -> list[Any]:
        """Runs writes at the primary. Raises Unknown if too few replicas confirm them in time."""
        client = self.dataset.client
        if not client.wait or self.last:
            return await self.at_primary(*commands)
        wait = ("WAIT", client.wait, int(client.wait_timeout * 1000))
        *replies, reached = await self.at_primary(*commands, wait)
        if reached < client.wait:
            raise Unknown(f"{reached} of {client.wait} replicas had it within {client.wait_timeout:g} s")
        return replies

    async def read(self, *command: Argument) -> Any:
        """Runs a read at the primary or a replica. It changes nothing, so any error becomes Failed."""
        with changing_nothing():
            return (
                await self._read_at_replica(command)
                if self.from_replicas
                else (await self.at_primary(command))[0]
            )

    async def _read_at_replica(self, command: Command) -> Any:
        self.asked = self.readers[self.place.next()]
        node = self.to(self.asked)
        try:
            if self.dataset.in_cluster:  # each time, since the connection may be a new one
                await node.call("READONLY")
            return await node.call(*command)
        except (WireError, ServerError) as error:
            self.place.failed()
            raise Failed(str(error)) from None
        except asyncio.CancelledError:
            self.place.failed()
            raise

    async def at_primary(self, *commands: Command, moved: bool = False) -> list[Any]:
        """Pipelines the commands to the primary, and returns the replies. Raises Failed or Unknown."""
        if not self.primary:
            self.primary, self.found_at = self.likely(await self.poll()), time.monotonic()
        name, primary = self.primary, self.to(self.primary)
        sent = [asyncio.create_task(primary.call(*command)) for command in commands]
        replies: list[Any] = []
        try:
            for reply in sent:
                replies.append(await reply)
            return replies
        except (ServerError, WireError) as error:
            self.primary = ""
            if replies:  # the write is stored, and only WAIT or EXPIRE failed
                raise Unknown(str(error)) from None
            if isinstance(error, WireError):
                raise outcome(error) from None
            if moved or not str(error).startswith("MOVED"):
                raise (Failed if _changed_nothing(commands[0], str(error)) else Unknown)(str(error)) from None
            self.primary = self._redirect_target(
                str(error), primary
            )  # a Redis Cluster, and nothing has happened
            self.found_at = time.monotonic()
        except asyncio.CancelledError:
            self.primary = ""
            raise
        finally:
            for reply in sent:
                reply.cancel()
                reply.add_done_callback(lambda reply: reply.cancelled() or reply.exception())
            self.asked = primary.primary or name
            if primary.primary:
                self.dataset.named.add(primary.primary)
        return await self.at_primary(*commands, moved=True)

    def _redirect_target(self, moved: str, asked: Connection) -> str:
        """Returns the server that an error such as `MOVED 3999 127.0.0.1:6381` points to."""
        address = moved.split()[2]
        is_same_host = address.startswith(":")
        return self.dataset.name_of(f"{asked.host}{address}" if is_same_host else address)

    async def poll(self, *addresses: str) -> Poll:
        """Asks the nodes, these addresses and the cluster members used so far for their roles."""
        dataset = self.dataset
        names = [node.name for node in dataset.target.nodes]
        if dataset.in_cluster:
            names += [name for name in self.connections if ":" in name]
        found = await poll({name: self.to(name) for name in (*names, *addresses)}, dataset.slot)
        dataset.in_cluster |= bool(found.shards)
        return found

    def likely(self, found: Poll) -> str:
        """Returns the node that is probably the primary, and so gets the writes. Raises Failed."""
        if not found.shards:
            return self.dataset.leadership.likely(found.answers)
        owner = self.dataset.name_of(shard_members(found.shards)[0])
        if isinstance(answer := found.answers.get(owner), Silence):
            raise Failed(answer.why_not)  # an operation that waited for it would miss the failover
        return owner

    async def find_certain_primary(self) -> str:
        """Returns the primary for the final read. Raises Failed while there is any doubt about it."""
        has_sentinels = self.dataset.target.connection.sentinel
        if has_sentinels and not self.primary:  # new connections ask the Sentinels again
            await self.close()
        self.primary = ""
        found = await self.poll()
        likely = self.likely(found)
        if found.shards:
            require_agreement(found.shards)
            return likely
        return (
            named_by_sentinels(found.answers)
            if has_sentinels
            else self.dataset.leadership.certain(found.answers)
        )

    def expire(self) -> None:
        """Sets an expiry on the set or queue in the background, in case this process dies before removing it."""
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
        while self.connections:
            await self.connections.popitem()[1].close()


def _changed_nothing(command: Command, error: str) -> bool:
    """Returns whether the error proves that nothing changed. A script that fails is not rolled back."""
    if command[0] == "EVAL" and "script" in error:
        return error.startswith(NO_WRITES)
    return error.startswith(REFUSALS)
