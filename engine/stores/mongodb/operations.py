"""The operations of a workload on the documents of one collection, and the moment from which each may have happened.

A document has a value `v` and a version `n`. A write that changes nothing is not replicated, so a deposed primary could
acknowledge it with a stale value. Those that act as reads therefore count `touched` up.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cache
from typing import Any

from engine.clients import Failed, Unknown, first_line
from engine.formats.json_object import Json
from engine.records.calls import INSUFFICIENT, MISMATCH, Answer, Call
from engine.records.updated_keys import elements_among
from engine.stores.mongodb.protocol import Hello, brief

QUEUE = "queue"  # the id of the one document that holds it
TOUCH = {"$inc": {"touched": 1}}
COMMIT = "commitTransaction"
# Outside of a transaction, these commit too.
CHANGES = ("insert", "update", "findAndModify", "create", "drop")
ABORT_TIMEOUT = 2.0  # seconds; after that the server aborts the transaction by itself
# Unauthorized, WriteConflict, DocumentValidationFailure, DuplicateKey: the node is fine, and the write is not applied.
MILD = (13, 112, 121, 11000)
# BadValue, IllegalOperation, NoSuchTransaction, UserWritesBlocked, NotWritablePrimary, NotPrimaryNoSecondaryOk,
# NotPrimaryOrSecondary. After any other code a write may be applied.
REJECTED = (*MILD, 2, 20, 251, 371, 10107, 13435, 13436)
_CURRENT: ContextVar["Operation"] = ContextVar("operation")


@dataclass(frozen=True)
class Documents:
    """The collection of one run. `what` it holds is a register, a set, …"""

    database: str
    name: str
    what: str
    write_concern: Json
    read_concern: str
    read_preference: str
    serializable: bool


def outcome(error: Exception, sent: int) -> Failed | Unknown:
    """Converts a pymongo error to Failed or Unknown, given how often the committing command was `sent`."""
    from pymongo.errors import WriteConcernError

    details = getattr(error, "details", None)
    reply: Json = details if isinstance(details, dict) else {}
    unconfirmed = isinstance(error, WriteConcernError) or "writeConcernError" in reply
    rejected = sent == 1 and reply.get("code") in REJECTED and not unconfirmed
    return (Failed if not sent or rejected else Unknown)(_error_text(error, reply))


def _error_text(error: Exception, reply: Json) -> str:
    """Returns the error's text without pymongo's servers and timeouts, so that equal errors read the same."""
    text = reply.get("errmsg") or first_line(error).partition(" (configured timeouts")[0]
    return brief(text.partition(", Timeout: ")[0])


@cache
def listener() -> Any:
    """Returns a listener that counts sent commits, since AutoReconnect does not tell whether one was sent."""
    from pymongo.monitoring import CommandListener

    class Counting(CommandListener):
        def started(self, event: Any) -> None:
            name, operation = event.command_name, _CURRENT.get(None)
            if operation and (name == COMMIT or (name in CHANGES and "txnNumber" not in event.command)):
                if operation.abandoned:  # asyncio.wait_for can swallow a cancellation
                    raise asyncio.CancelledError
                operation.sent += 1

        def succeeded(self, event: Any) -> None: ...

        def failed(self, event: Any) -> None: ...

    return Counting()


class Operation:
    """One operation, in a task of its own. `reach` gives pymongo's client for a read preference, and its node's role."""

    def __init__(
        self, documents: Documents, reach: Callable[[str], Awaitable[tuple[Any, Hello]]], *, last: bool
    ) -> None:
        self.documents = documents
        self.reach = reach
        self.last = last
        self.sent = 0  # pymongo sends a commit twice after an error, whatever retryWrites says
        self.abandoned = False  # the caller does not wait any more
        self.node_failed = False

    async def run(self, act: Callable[["Operation"], Awaitable[Answer]]) -> Answer:
        from pymongo.errors import PyMongoError

        _CURRENT.set(self)
        try:
            return await act(self)
        except PyMongoError as error:
            self.node_failed = getattr(error, "code", None) not in MILD
            raise outcome(error, self.sent) from None

    async def at_primary(self) -> Any:
        """Returns the collection at the primary, with the workload's write concern."""
        from pymongo import WriteConcern

        client, _ = await self.reach("primary")
        concern = WriteConcern(**self.documents.write_concern)
        return client.get_database(self.documents.database, write_concern=concern)[self.documents.name]

    async def change(
        self, key: object, update: Json | list[Json], *, after: bool = True, **more: Any
    ) -> Json:
        """Updates or creates a document, and returns its new state, or its old one if `after` is False."""
        collection = await self.at_primary()
        found = await collection.find_one_and_update(
            {"_id": key}, update, upsert=True, return_document=after, **more
        )
        return dict(found or {})

    async def find(self, query: Json) -> list[Json]:
        """Returns the matching documents. The final read is linearizable, so no deposed primary answers it."""
        documents = self.documents
        preference = "primary" if self.last else documents.read_preference
        client, hello = await self.reach(preference)
        level = "linearizable" if self.last else documents.read_concern
        # On a direct connection, pymongo would let a former primary answer a read that is meant for the primary.
        command = {"find": documents.name, "filter": query, "$readPreference": {"mode": preference}}
        if level and hello.role != "standalone":
            command["readConcern"] = {"level": level}
        async with await client[documents.database].cursor_command(command) as cursor:
            return [document async for document in cursor]

    async def transact(self, steps: Callable[[Any, Any], Awaitable[Any]]) -> Any:
        """Runs `steps` with the collection and the session, in one transaction."""
        import pymongo
        from pymongo.read_concern import ReadConcern

        collection = await self.at_primary()
        level = self.documents.read_concern
        concern = ReadConcern(level if level in ("local", "majority") else "snapshot")
        session = collection.database.client.start_session(causal_consistency=False)
        try:
            await session.start_transaction(concern, collection.write_concern)
            result = await steps(collection, session)
            await session.commit_transaction()
            return result
        finally:
            with pymongo.timeout(ABORT_TIMEOUT):
                await session.end_session()

    async def collection_id(self) -> object:
        """Returns the collection's UUID, None if it does not exist, or "" if the server won't tell."""
        from pymongo.errors import OperationFailure

        collection = await self.at_primary()
        try:
            found = await (
                await collection.database.list_collections(filter={"name": collection.name})
            ).to_list()
        except OperationFailure as error:
            if error.code not in MILD:
                raise
            return ""
        return found[0].get("info", {}).get("uuid", "") if found else None

    async def peek(self, call: Call) -> Answer:
        """Answers a final call with plain reads, since a secondary runs neither transactions nor writes."""
        if call.f == "drain":
            return Answer((await self._values({"_id": QUEUE})).get(QUEUE) or [])
        if call.f == "txn":
            values = await self._values({"_id": {"$in": [key for _, key, _ in call.value]}})
            return Answer([[f, key, values.get(key)] for f, key, _ in call.value])
        return Answer(await self._values({})) if self.documents.what == "bank" else await self.read(call)

    async def _values(self, query: Json) -> Json:
        return {document["_id"]: document.get("v") for document in await self.find(query)}

    # Registers and texts

    async def read(self, call: Call) -> Answer:
        match self.documents.what:
            case "set" if call.key is None:
                return Answer(elements_among(document["_id"] for document in await self.find({})))
            case "bank":
                return Answer(await self.transact(_balances))
        (document,) = await self.find({"_id": call.key}) or [{}]
        if self.documents.what == "counter":
            return Answer(document.get("v", 0))
        return Answer(document.get("v"), document.get("n", 0))

    async def write(self, call: Call) -> Answer:
        document = await self.change(call.key, {"$set": {"v": call.value}, "$inc": {"n": 1}})
        return Answer(call.value, document["n"])

    async def cas(self, call: Call) -> Answer:
        old, new = call.value
        same = {"$eq": [{"$ifNull": ["$v", None]}, {"$literal": old}]}
        fields = {
            "v": {"$cond": [same, {"$literal": new}, "$v"]},
            "n": {"$cond": [same, _increment_expression("n"), "$n"]},
            "touched": _increment_expression("touched"),
        }
        before = await self.change(call.key, [{"$set": fields}], after=False)
        if before.get("v") != old:
            raise Failed(MISMATCH)
        return Answer(call.value, before.get("n", 0) + 1)

    async def append(self, call: Call) -> Answer:
        text = {"$concat": [{"$ifNull": ["$v", ""]}, {"$literal": call.value}]}
        document = await self.change(
            call.key, [{"$set": {"v": text, "n": _increment_expression("n")}}], projection=["n"]
        )
        return Answer(call.value, document["n"])

    # Sets, counters, queues

    async def add(self, call: Call) -> Answer:
        if self.documents.what == "set":
            await (await self.at_primary()).insert_one({"_id": call.value})
        else:
            await self.change(call.key, {"$inc": {"v": call.value}})
        return Answer(call.value)

    async def enqueue(self, call: Call) -> Answer:
        await self.change(QUEUE, {"$push": {"v": call.value}}, projection=["_id"])
        return Answer(call.value)

    async def dequeue(self, call: Call) -> Answer:
        first = {"v": {"$slice": 1}}
        before = await self.change(QUEUE, {"$pop": {"v": -1}, **TOUCH}, after=False, projection=first)
        return Answer(next(iter(before.get("v", ())), None))

    async def drain(self, call: Call) -> Answer:
        return Answer((await self.change(QUEUE, {"$set": {"v": []}, **TOUCH}, after=False)).get("v", []))

    # Transactions

    async def transfer(self, call: Call) -> Answer:
        """Moves an amount by reading and then writing both balances, so that only isolation protects them."""
        source, to, amount = (call.value[name] for name in ("from", "to", "amount"))

        async def steps(collection: Any, session: Any) -> None:
            balances = await _balances(collection, session, {"_id": {"$in": [source, to]}})
            if balances.get(source, 0) < amount:
                raise Failed(INSUFFICIENT)
            for key, change in ((source, -amount), (to, amount)):
                update = {"$set": {"v": balances.get(key, 0) + change}}
                await collection.update_one({"_id": key}, update, session=session)

        await self.transact(steps)
        return Answer(call.value)

    async def txn(self, call: Call) -> Answer:
        async def steps(collection: Any, session: Any) -> list[Any]:
            return [
                [f, key, await self._run_txn_step(collection, session, f, key, v)] for f, key, v in call.value
            ]

        return Answer(await self.transact(steps))

    async def _run_txn_step(self, collection: Any, session: Any, f: str, key: str, value: Any) -> Any:
        if f != "r":
            update = {"$push" if f == "append" else "$set": {"v": value}}
            await collection.update_one({"_id": key}, update, upsert=True, session=session)
            return value
        if self.documents.serializable:
            found = await collection.find_one_and_update({"_id": key}, TOUCH, upsert=True, session=session)
        else:
            found = await collection.find_one({"_id": key}, session=session)
        return (found or {}).get("v", [] if self.documents.what == "list-append" else None)


def _increment_expression(field: str) -> Json:
    return {"$add": [{"$ifNull": [f"${field}", 0]}, 1]}


async def _balances(collection: Any, session: Any, query: Json | None = None) -> Json:
    return {account["_id"]: account["v"] async for account in collection.find(query, session=session)}


OPERATIONS: dict[str, Callable[[Operation, Call], Awaitable[Answer]]] = {
    "read": Operation.read,
    "get": Operation.read,
    "write": Operation.write,
    "put": Operation.write,
    "cas": Operation.cas,
    "append": Operation.append,
    "add": Operation.add,
    "enqueue": Operation.enqueue,
    "dequeue": Operation.dequeue,
    "drain": Operation.drain,
    "transfer": Operation.transfer,
    "txn": Operation.txn,
}
