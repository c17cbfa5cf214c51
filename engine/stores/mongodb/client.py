import asyncio
import re
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from engine.clients import EVERYTHING, Client, Dataset, Failed, Gone, Session, Unsupported
from engine.clients.shared import marks
from engine.clients.shared.following import looks_for_successor
from engine.clients.shared.places import DataPlace
from engine.errors import BadInput, Refused
from engine.formats.json_object import Json
from engine.parameters import build, dump, param
from engine.records.calls import Answer, Call, DataSpec, Place
from engine.stores.mongodb.connections import Members
from engine.stores.mongodb.login import Login
from engine.stores.mongodb.operations import OPERATIONS, Documents, Operation
from engine.stores.mongodb.protocol import Hello, brief, database_of
from engine.stores.mongodb.shards import SHARD_KEY, Shard, spread_over_shards
from engine.target import Target

READ_CONCERNS = ("local", "available", "majority", "linearizable", "snapshot")
READ_PREFERENCES = ("primary", "primaryPreferred", "secondary", "secondaryPreferred", "nearest")
IN_TRANSACTIONS = ("bank", "list-append", "rw-register")
NAME = r"^chaosboard_([0-9a-f]{8})_[a-z0-9]+$"  # of a run's collection, with the time of its start
NAMESPACE_EXISTS = 48
FROM_URL = {
    "w": "w",
    "journal": "journal",
    "readConcernLevel": "read_concern",
    "readPreference": "read_preference",
}


@dataclass(frozen=True)
class Mongodb(Client):
    """Documents in a collection of their own in MongoDB, written to the primary or through a mongos.

    Concerns and the read preference that are not set come from the service's connection, or else from the server.
    Bank, list-append and rw-register use transactions, which a standalone does not have.
    """

    w: str = param(
        "", help="Write concern: majority, a number of members, or the name of a custom write concern."
    )
    journal: bool | None = param(None, help="Acknowledge writes only after they are in the journal (j).")
    read_concern: str | None = param(
        None,
        choices=READ_CONCERNS,
        help="Read concern. Transactions use `snapshot`, unless you choose `local` or `majority`.",
    )
    read_preference: str | None = param(
        None,
        choices=READ_PREFERENCES,
        help="Which members serve reads outside of transactions. Default: primary.",
    )
    isolation: str = param(
        "serializable",
        choices=("snapshot", "serializable"),
        help=(
            "snapshot is MongoDB's own level, which allows write skew. "
            "With serializable, transactions also update the documents that they read."
        ),
    )
    database: str = param(
        "", help="Database. Default: the database of the service's connection, or chaosboard."
    )
    keeps: ClassVar[frozenset[str]] = EVERYTHING
    libraries: ClassVar[tuple[str, ...]] = ("pymongo",)
    _usage_reader: ClassVar[str] = "engine.stores.mongodb.usage:MongodbReader"
    _library: ClassVar[str] = "engine.stores.mongodb.application:Pymongo"

    def __post_init__(self) -> None:
        if re.fullmatch(r"-\d+|0+", self.w):
            raise ValueError(f"w: {self.w} acknowledges no write. Use 1 or more, or majority.")
        if re.search(r'[/\\. "$\0]', self.database):
            raise ValueError(
                f"database: {self.database!r} is not a valid name. Use letters, digits, - and _."
            )

    def why_not_supported(self, use: DataSpec) -> str:
        if use.read_from == "replicas" and use.what in IN_TRANSACTIONS:
            return "MongoDB runs transactions on the primary only. Use read_from: leader."
        spreads = use.read_from == "replicas" or self.read_preference not in (None, "primary")
        if spreads and self.read_concern == "linearizable":
            return "Only the primary serves linearizable reads. Read from the primary, or use read_concern: majority."
        if use.read_from == "replicas" and self.read_preference == "primary":
            return "read_preference: primary contradicts read_from: replicas. Remove one of them."
        return super().why_not_supported(use)

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use, self.for_service(target)._documents(target, use))

    def for_service(self, target: Target) -> "Mongodb":
        return self._as_in(target.connection.options)

    def _as_in(self, options: Mapping[str, str]) -> "Mongodb":
        """Returns a copy whose unset parameters are taken from the options of the service's URL."""
        given = {name: options[key] for key, name in FROM_URL.items() if key in options}
        try:
            return build(Mongodb, given | dump(self))
        except BadInput as error:
            raise Refused(
                f"The options of the service's connection can't be used for a workload: {error.problems[0].message}"
            ) from None

    def _documents(self, target: Target, use: DataSpec) -> Documents:
        concern: Json = {"w": int(self.w) if self.w.isdecimal() else self.w or None, "j": self.journal}
        return Documents(
            database=self.database or database_of(target.connection),
            name=marks.name_for(use),
            what=use.what,
            write_concern=concern,
            read_concern=self.read_concern or "",
            read_preference=self.read_preference or ("nearest" if use.read_from == "replicas" else "primary"),
            serializable=self.isolation == "serializable",
        )


class _Dataset(Dataset):
    def __init__(self, target: Target, use: DataSpec, documents: Documents) -> None:
        super().__init__(target, use)
        self.documents = documents
        self._held: list[Members] = []  # until `remove`, so that the first sessions find connections
        self.shard_documents = replace(documents, name=f"{documents.name}shards", what="set")
        self._shards: list[Shard] = []
        self._why_no_shards = ""
        self._collection_id: object = ""
        self.follow(target)

    def follow(self, target: Target) -> None:
        super().follow(target)
        self.members = Members(target)
        self.members.enter()
        self._held.append(self.members)

    @property
    def login(self) -> Login | None:
        """Returns the login that `prepare` found, also after the nodes have moved to new addresses."""
        return next((members.login for members in self._held if members.login), None)

    def session(self, number: int, *, last: bool = False) -> "_Session":
        if last:
            return _LastSession(self.documents, self.members, self.place(number), self._collection_id)
        looks_out = len(self.target.nodes) > 1 and looks_for_successor(number, self.use)
        return _Session(self.documents, self.members, self.place(number), looks_out=looks_out)

    async def serving(self) -> list[str]:
        only_primary = self.use.what in (*IN_TRANSACTIONS, "queue")
        return await self.members.serving("primary" if only_primary else self.documents.read_preference)

    async def holders(self) -> list[str]:
        return await self.members.holders()

    async def other_shards(self) -> dict[str, Dataset]:
        if self._why_no_shards:
            raise Unsupported(self._why_no_shards)
        use = replace(self.use, placement="failover")
        shards = self._shards if len(self._shards) > 1 else []
        return {f"name {shard.name}": _ShardDataset(self.target, use, self, shard) for shard in shards}

    async def replica(self, node: str) -> Session:
        member = await self.members.caught_up(node)
        local = replace(self.documents, read_concern="local", read_preference="nearest")
        return _ReplicaSession(local, self.members, member)

    async def prepare(self) -> None:
        async with self.session(next(self.attempts)) as session:
            await session.perform(self._create)

    def data_place(self) -> DataPlace:
        names = [self.documents.name, *([self.shard_documents.name] if self._shards else [])]
        drops = (f"db.getSiblingDB({self.documents.database!r}).{name}.drop()" for name in names)
        return DataPlace(" and ".join(f"the collection `{name}`" for name in names), "; ".join(drops))

    async def remove(self) -> None:
        async with self.session(next(self.attempts)) as session:
            await session.perform(self._drop)
        while self._held:
            await self._held.pop().leave()

    async def _create(self, operation: Operation) -> Answer:
        """Creates the run's collection, and drops the expired ones of load processes that died."""
        from pymongo.errors import OperationFailure

        _, hello = await operation.reach("primary")
        if hello.role == "standalone" and self.use.what in IN_TRANSACTIONS:
            raise Refused(
                f"The workload {self.use.what} needs transactions, and a standalone MongoDB has none.",
                "Use a replica set, or another workload.",
            )
        collection = await operation.at_primary()
        database = collection.database
        with suppress(OperationFailure):  # the user may have rights on single collections only
            listed = await database.list_collections(filter={"name": {"$regex": NAME}})
            for old in await listed.to_list():
                if marks.is_expired(old["name"], _mark_of(old)):
                    await database.drop_collection(old["name"])
        await _create_marked(database, collection.name)
        if hello.role == "mongos":
            await self._create_on_shards(database)
        for key, value in self.use.given.items():
            await operation.change(key, {"$set": {"v": value}})
        self._collection_id = await operation.collection_id()
        return Answer(None)

    async def _create_on_shards(self, database: Any) -> None:
        """Creates a second collection that spans all shards. If that is refused, it notes why and goes on."""
        from pymongo.errors import OperationFailure

        try:
            await _create_marked(database, self.shard_documents.name)
            self._shards = await spread_over_shards(database, self.shard_documents.name)
            self._why_no_shards = ""
        except OperationFailure as error:
            self._why_no_shards = brief((error.details or {}).get("errmsg", str(error)))

    async def _drop(self, operation: Operation) -> Answer:
        _, hello = await operation.reach("primary")
        collection = await operation.at_primary()
        if hello.role == "mongos":
            await collection.database.drop_collection(self.shard_documents.name)
        await collection.drop()
        return Answer(None)


@dataclass(eq=False)
class _ShardDataset(Dataset):
    """The documents on one shard. The workload's dataset creates and removes their collection."""

    workload: _Dataset
    shard: Shard

    def session(self, number: int, *, last: bool = False) -> Session:
        return _ShardSession(self.workload, self.place(number), self.shard, last=last)

    async def prepare(self) -> None:
        await self.workload.prepare()

    async def remove(self) -> None:
        await self.workload.remove()


async def _create_marked(database: Any, name: str) -> None:
    """Creates a collection with chaosboard's mark in its validator, since collections have no comments."""
    from pymongo.errors import OperationFailure

    validator = {"$jsonSchema": {"description": marks.mark_for(name)}}
    try:
        await database.create_collection(name, check_exists=False, validator=validator, validationLevel="off")
    except OperationFailure:  # a server that only imitates MongoDB may have no validators
        try:
            await database.create_collection(name, check_exists=False)
        except OperationFailure as error:
            if error.code != NAMESPACE_EXISTS:
                raise


def _mark_of(listed: Json) -> object:
    return listed.get("options", {}).get("validator", {}).get("$jsonSchema", {}).get("description")


class _DocumentSession(Session):
    """Runs operations on the documents, with the client of pymongo that a subclass chooses."""

    last = False

    def __init__(self, documents: Documents) -> None:
        self.documents = documents
        self._tasks: set[asyncio.Task[Answer]] = set()

    async def call(self, call: Call) -> Answer:
        return await self.perform(lambda operation: OPERATIONS[call.f](operation, call))

    async def perform(self, act: Callable[[Operation], Awaitable[Answer]]) -> Answer:
        """Runs an operation in its own task, so that a canceled caller need not wait for the abort."""
        operation = Operation(self.documents, self._reach, last=self.last)
        task = asyncio.create_task(operation.run(act))
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            task.cancel()
            operation.abandoned = operation.node_failed = True
            if not operation.sent:
                raise Failed("no answer in time, and nothing was committed") from None
            raise
        finally:
            if operation.node_failed:
                self._leave_node()

    def _on_task_done(self, task: "asyncio.Task[Answer]") -> None:
        self._tasks.discard(task)
        if not task.cancelled():
            task.exception()  # marks it as seen, or asyncio logs it

    @abstractmethod
    async def _reach(self, preference: str) -> tuple[Any, Hello]:
        """Returns pymongo's client for a read preference, and the role of its node. Raises Failed."""

    def _leave_node(self) -> None:
        """Reacts to a node that failed an operation."""


class _Session(_DocumentSession):
    def __init__(
        self, documents: Documents, members: Members, place: Place, *, looks_out: bool = False
    ) -> None:
        super().__init__(documents)
        self.members = members
        self.place = place
        self.looks_out = looks_out  # moves to a new primary while the old one still answers
        self._primary: tuple[int, Hello] | None = None  # with which it stays otherwise
        self._open = True
        members.enter()

    def _leave_node(self) -> None:
        self._primary = None
        self.members.forget()
        self.place.failed()

    async def _reach(self, preference: str) -> tuple[Any, Hello]:
        number, hello = await self._pick(preference)
        self.asked = self.members.nodes[number].name
        return self.members.client(number), hello

    async def _pick(self, preference: str) -> tuple[int, Hello]:
        if preference == "primary" and self._primary:
            return self._primary
        number, hello = await self.members.pick(preference, self.place, looks_out=self.looks_out)
        if hello.role == "primary" and not self.looks_out:
            self._primary = number, hello
        return number, hello

    async def close(self) -> None:
        if self._open:
            self._open = False
            await asyncio.gather(*self._tasks, return_exceptions=True)
            await self.members.leave()


class _LastSession(_Session):
    """MongoDB reads a missing collection as an empty one, and any write creates it again. Only its UUID tells."""

    last = True

    def __init__(self, documents: Documents, members: Members, place: Place, collection_id: object) -> None:
        super().__init__(documents, members, place)
        self._unconfirmed = collection_id

    async def call(self, call: Call) -> Answer:
        if self._unconfirmed:
            await self.perform(self._check_collection_exists)
        return await super().call(call)

    async def _check_collection_exists(self, operation: Operation) -> Answer:
        """Raises Gone if the collection was dropped or replaced. A replaced set is read, to show what was lost."""
        found = await operation.collection_id()
        is_replaced = found not in ("", self._unconfirmed)
        if found is None or (is_replaced and self.documents.what != "set"):
            await operation.find({"_id": None})  # fails unless the node is the primary
            raise Gone("collection")
        self._unconfirmed = ""
        return Answer(None)


class _ShardSession(_Session):
    """Adds to the set on one shard, or reads it. Its `asked` is the shard's first primary, and not the router."""

    def __init__(self, dataset: _Dataset, place: Place, shard: Shard, *, last: bool) -> None:
        super().__init__(dataset.shard_documents, dataset.members, place)
        self.shard, self.last = shard, last

    async def call(self, call: Call) -> Answer:
        async def add_or_read(operation: Operation) -> Answer:
            on_shard = {SHARD_KEY: self.shard.key}
            if call.f == "read":
                return Answer([document["v"] for document in await operation.find(on_shard)])
            await (await operation.at_primary()).insert_one({**on_shard, "v": call.value})
            return Answer(call.value)

        answer = await self.perform(add_or_read)
        self.asked = self.shard.primary
        return answer


class _ReplicaSession(_Session):
    def __init__(self, documents: Documents, members: Members, member: tuple[int, Hello]) -> None:
        super().__init__(documents, members, Place(1, 0, "pinned"))
        self._member = member

    async def call(self, call: Call) -> Answer:
        return await self.perform(lambda operation: operation.peek(call))

    async def _pick(self, preference: str) -> tuple[int, Hello]:
        return self._member
