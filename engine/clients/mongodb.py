import asyncio
import re
import time
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.calls import Answer, Call, DataSpec, Place
from engine.clients import EVERYTHING, LIFETIME, Client, Dataset, Failed, Session
from engine.clients._mongodb_members import Members
from engine.clients._mongodb_operations import OPERATIONS, Documents, Operation
from engine.errors import BadInput, Refused
from engine.json_object import Json
from engine.parameters import build, dump, param
from engine.target import Target
from engine.wire.mongodb import Hello, database_of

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

    w: str = param("", help="Write concern: majority, a number of members, or the name of a custom one.")
    journal: bool | None = param(None, help="Acknowledge writes only after they are in the journal (j).")
    read_concern: str | None = param(
        None,
        choices=READ_CONCERNS,
        help="Read concern. Transactions use snapshot, unless it is local or majority.",
    )
    read_preference: str | None = param(
        None, choices=READ_PREFERENCES, help="Members for reads outside of transactions. Default: primary."
    )
    isolation: str = param(
        "serializable",
        choices=("snapshot", "serializable"),
        help="snapshot: MongoDB's own, which allows write skew; serializable: transactions also update what they read.",
    )
    database: str = param("", help="Database. Default: that of the service's connection, or chaosboard.")
    keeps: ClassVar[frozenset[str]] = EVERYTHING
    libraries: ClassVar[tuple[str, ...]] = ("pymongo",)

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
            return "Only the primary serves linearizable reads. Read from it, or use read_concern: majority."
        return ""

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use, self._as_in(target.connection.options)._documents(target, use))

    def _as_in(self, options: Mapping[str, str]) -> "Mongodb":
        """With the options of the service's URL for the parameters that are not set."""
        given = {name: options[key] for key, name in FROM_URL.items() if key in options}
        try:
            return build(Mongodb, given | dump(self))
        except BadInput as error:
            raise Refused(
                f"The options of the service's connection don't fit a workload: {error.problems[0].message}"
            ) from None

    def _documents(self, target: Target, use: DataSpec) -> Documents:
        concern: Json = {"w": int(self.w) if self.w.isdecimal() else self.w or None, "j": self.journal}
        return Documents(
            database=self.database or database_of(target.connection),
            name=f"chaosboard_{int(time.time()):x}_{re.sub('[^a-z0-9]', '', use.prefix.lower())[-8:]}",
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
        self.follow(target)

    def follow(self, target: Target) -> None:
        super().follow(target)
        self.members = Members(target)
        self.members.enter()
        self._held.append(self.members)

    def session(self, number: int, *, last: bool = False) -> "_Session":
        return _Session(self.documents, self.members, self.place(number), last=last)

    async def prepare(self) -> None:
        async with self.session(next(self.attempts)) as session:
            await session.perform(self._create)

    async def remove(self) -> None:
        async with self.session(next(self.attempts)) as session:
            await session.perform(_drop)
        while self._held:
            await self._held.pop().leave()

    async def _create(self, operation: Operation) -> Answer:
        """Also drops the old collections of load processes that died."""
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
            for name in await database.list_collection_names(filter={"name": {"$regex": NAME}}):
                if time.time() - int(name.split("_")[1], 16) > LIFETIME:
                    await database.drop_collection(name)
        try:
            await database.create_collection(collection.name, check_exists=False)
        except OperationFailure as error:
            if error.code != NAMESPACE_EXISTS:
                raise
        for key, value in self.use.given.items():
            await operation.change(key, {"$set": {"v": value}})
        return Answer(None)


async def _drop(operation: Operation) -> Answer:
    await (await operation.at_primary()).drop()
    return Answer(None)


class _Session(Session):
    def __init__(self, documents: Documents, members: Members, place: Place, *, last: bool) -> None:
        self.documents = documents
        self.members = members
        self.place = place
        self.last = last
        self._tasks: set[asyncio.Task[Answer]] = set()
        self._open = True
        members.enter()

    async def call(self, call: Call) -> Answer:
        return await self.perform(lambda operation: OPERATIONS[call.f](operation, call))

    async def perform(self, act: Callable[[Operation], Awaitable[Answer]]) -> Answer:
        """Runs in a task of its own: the caller does not wait while a canceled transaction is aborted."""
        operation = Operation(self.documents, self._reach, last=self.last)
        task = asyncio.create_task(operation.run(act))
        self._tasks.add(task)
        task.add_done_callback(self._ended)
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
                self.members.forget()
                self.place.failed()

    def _ended(self, task: "asyncio.Task[Answer]") -> None:
        self._tasks.discard(task)
        if not task.cancelled():
            task.exception()  # marks it as seen, or asyncio logs it

    async def _reach(self, preference: str) -> tuple[Any, Hello]:
        number, hello = await self.members.pick(preference, self.place)
        self.asked = self.members.nodes[number].name
        return self.members.client(number), hello

    async def close(self) -> None:
        if self._open:
            self._open = False
            await asyncio.gather(*self._tasks, return_exceptions=True)
            await self.members.leave()
