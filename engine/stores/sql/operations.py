"""The operations of a workload as SQL statements, and the moment from which each may have happened."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import orjson

from engine.clients import Failed, Gone, Unknown
from engine.records.calls import BUSY, INSUFFICIENT, MISMATCH, NOT_HOLDER, Answer, Call
from engine.records.updated_keys import elements_among
from engine.stores.sql.connections import Connection, ConnectionLost, Connections, Rows, SqlError

GUARD = "guard"  # the key of the row that every operation on a queue locks


@dataclass(frozen=True)
class Dialect:
    """The statements that differ between servers; {t} stands for the name of the table."""

    begin: tuple[str, ...]
    begin_read_only: tuple[str, ...]  # at any node, not only at the primary
    tables: tuple[str, ...]
    put: str
    add: str
    append: str
    old_tables: str  # lists the names and comments of the tables that earlier runs may have left
    update_returns: bool  # UPDATE … RETURNING gives the new version
    try_lock: str = ""  # takes a lock for the session without waiting, and tells whether it got it
    unlock: str = ""  # tells whether the session had that lock


@dataclass(frozen=True)
class Tables:
    """The tables of one run. `what` they hold is a register, a set, …"""

    name: str
    what: str
    dialect: Dialect
    lock: bool  # transactions lock what they read
    all_write: bool = False  # they are in a group whose members all take writes

    def sql(self, statement: str) -> str:
        """Returns the statement with the table's name in place of `{t}`."""
        return statement.replace("{t}", self.name)


class Operation:
    """One operation under way. Reads go to any node if `from_replicas`, or else to the primary."""

    def __init__(self, tables: Tables, connections: Connections, *, from_replicas: bool) -> None:
        self.tables = tables
        self.sql = tables.sql
        self.connections = connections
        self.from_replicas = from_replicas
        self.committing = False  # from now on it may have happened
        self.abandoned = False  # the caller does not wait any more

    async def run(self, call: Call) -> Answer:
        """Runs the call. An error becomes Failed if nothing can have been committed, or else Unknown."""
        try:
            return await OPERATIONS[call.f](self, call)
        except SqlError as error:
            await self._roll_back(error)
            if error.no_table and self.connections.last:
                raise Gone("table") from None
            raise (Failed if error.sure or not self.committing else Unknown)(str(error)) from None
        except ConnectionLost as error:
            self.connections.forget()
            raise (Unknown if self.committing else Failed)(str(error)) from None

    async def _roll_back(self, error: SqlError) -> None:
        """Rolls back after a conflict with another transaction. Any other error gives up the connection."""
        try:
            if not error.mild or self.connections.current is None:
                raise error
            await self.connections.current.ask("ROLLBACK")
        except (SqlError, ConnectionLost):
            self.connections.forget()

    def start_commit(self) -> None:
        """Notes that the operation may take effect from now on. Raises Failed if the caller is gone."""
        if self.abandoned:
            raise Failed("no answer in time")
        self.committing = True

    async def change(self, statement: str, *values: Any) -> Rows:
        """Runs a single statement that changes something, and commits."""
        connection = await self.connections.to_primary()
        self.start_commit()
        return await connection.ask(self.sql(statement), *values)

    async def select(self, statement: str, *values: Any) -> Rows:
        connection = await self._read_connection()
        return await connection.ask(self.sql(statement), *values)

    async def _read_connection(self) -> Connection:
        return await (self.connections.to_any_node() if self.from_replicas else self.connections.to_primary())

    async def transact(self, steps: Callable[[Connection], Awaitable[Any]], *, changes: bool = True) -> Any:
        """Runs `steps` in one transaction, which is rolled back if they raise Failed."""
        dialect = self.tables.dialect
        connection = await (self.connections.to_primary() if changes else self._read_connection())
        for statement in dialect.begin_read_only if self.from_replicas and not changes else dialect.begin:
            await connection.ask(statement)
        try:
            result = await steps(connection)
        except Failed:
            await connection.ask("ROLLBACK")
            raise
        if changes:
            self.start_commit()
        await connection.ask("COMMIT")
        return result

    # Registers and texts

    async def read(self, call: Call) -> Answer:
        match self.tables.what:
            case "set" if call.key is None:
                return Answer(elements_among(k for (k,) in await self.select("SELECT k FROM {t}")))
            case "bank":
                return Answer({k: int(c) for k, c in await self.select("SELECT k, c FROM {t}")})
            case "counter":
                rows = await self.select("SELECT c FROM {t} WHERE k = %s", call.key)
                return Answer(int(rows[0][0]) if rows else 0)
        rows = await self.select("SELECT v, n FROM {t} WHERE k = %s", call.key)
        return Answer(self._decode(rows[0][0]), int(rows[0][1])) if rows else Answer(None, 0)

    def _decode(self, text: str | None) -> Any:
        return text if text is None or self.tables.what == "kv" else orjson.loads(text)

    def _encode(self, value: Any) -> str:
        return value if self.tables.what == "kv" else orjson.dumps(value).decode()

    async def write(self, call: Call) -> Answer:
        rows = await self.change(self.tables.dialect.put, call.key, self._encode(call.value))
        return Answer(call.value, int(rows[0][0]))

    async def cas(self, call: Call) -> Answer:
        old, new = map(self._encode, call.value)
        update = "UPDATE {t} SET v = %s, n = n + 1 WHERE k = %s AND v = %s"
        version: int | None = None
        if self.tables.dialect.update_returns:
            rows = await self.change(f"{update} RETURNING n", new, call.key, old)
            changed = len(rows)
            version = int(rows[0][0]) if rows else None
        else:
            connection = await self.connections.to_primary()
            self.start_commit()
            changed = await connection.changed(self.sql(update), new, call.key, old)
        if not changed:
            raise Failed(MISMATCH)
        return Answer(call.value, version)

    async def append(self, call: Call) -> Answer:
        rows = await self.change(self.tables.dialect.append, call.key, call.value)
        return Answer(call.value, int(rows[0][0]))

    # Locks

    async def acquire(self, call: Call) -> Answer:
        if not (await self.change(self.tables.dialect.try_lock))[0][0]:
            raise Failed(BUSY)
        return Answer({"session": True})

    async def release(self, call: Call) -> Answer:
        if not (await self.change(self.tables.dialect.unlock))[0][0]:
            raise Failed(NOT_HOLDER)
        return Answer(call.value)

    # Sets, counters, queues, accounts

    async def add(self, call: Call) -> Answer:
        if self.tables.what == "set":
            await self.change("INSERT INTO {t} (k) VALUES (%s)", str(call.value))
        else:
            await self.change(self.tables.dialect.add, call.key, call.value)
        return Answer(call.value)

    async def enqueue(self, call: Call) -> Answer:
        async def steps(connection: Connection) -> None:
            await self._lock_queue(connection)
            await connection.ask(self.sql("INSERT INTO {t}_q (v) VALUES (%s)"), call.value)

        await self.transact(steps)
        return Answer(call.value)

    async def dequeue(self, call: Call) -> Answer:
        async def steps(connection: Connection) -> Any:
            await self._lock_queue(connection)
            rows = await connection.ask(self.sql("SELECT id, v FROM {t}_q ORDER BY id LIMIT 1 FOR UPDATE"))
            if not rows:
                return None
            await connection.ask(self.sql("DELETE FROM {t}_q WHERE id = %s"), rows[0][0])
            return int(rows[0][1])

        return Answer(await self.transact(steps))

    async def drain(self, call: Call) -> Answer:
        if self.from_replicas:  # see `Dataset.replica`
            return Answer([int(v) for (v,) in await self.select("SELECT v FROM {t}_q ORDER BY id")])

        async def steps(connection: Connection) -> Any:
            await self._lock_queue(connection)
            rows = await connection.ask(self.sql("SELECT v FROM {t}_q ORDER BY id FOR UPDATE"))
            await connection.ask(self.sql("DELETE FROM {t}_q"))
            return [int(v) for (v,) in rows]

        return Answer(await self.transact(steps))

    async def _lock_queue(self, connection: Connection) -> None:
        """Lets in one transaction at a time, so that ids are in the order of the commits."""
        await connection.ask(self.sql("SELECT c FROM {t} WHERE k = %s FOR UPDATE"), GUARD)
        if self.tables.all_write:  # a lock holds on one member only, but two updates conflict
            await connection.ask(self.sql("UPDATE {t} SET n = n + 1 WHERE k = %s"), GUARD)

    async def transfer(self, call: Call) -> Answer:
        """Reads both balances and writes both: only the isolation of transactions keeps others out."""
        source, to, amount = (call.value[name] for name in ("from", "to", "amount"))

        async def steps(connection: Connection) -> None:
            select = self.sql("SELECT c FROM {t} WHERE k = %s" + self._for_update())
            source_balance, to_balance = [int((await connection.ask(select, k))[0][0]) for k in (source, to)]
            if source_balance < amount:
                raise Failed(INSUFFICIENT)
            for key, balance in ((source, source_balance - amount), (to, to_balance + amount)):
                await connection.ask(self.sql("UPDATE {t} SET c = %s, n = n + 1 WHERE k = %s"), balance, key)

        await self.transact(steps)
        return Answer(call.value)

    def _for_update(self) -> str:
        return " FOR UPDATE" if self.tables.lock else ""

    # Transactions

    async def txn(self, call: Call) -> Answer:
        changes = any(f != "r" for f, _, _ in call.value)

        async def steps(connection: Connection) -> list[Any]:
            return [
                [f, key, await self._run_step(connection, f, key, value, changes)]
                for f, key, value in call.value
            ]

        return Answer(await self.transact(steps, changes=changes))

    async def _run_step(self, connection: Connection, f: str, key: str, value: Any, changes: bool) -> Any:
        """Runs one write, append or read of a transaction, and returns the value written or read."""
        if f == "w":
            await connection.ask(self.sql(self.tables.dialect.put), key, str(value))
        elif f == "append":
            await connection.ask(self.sql(self.tables.dialect.append), key, f"{value},")
        else:
            lock = self._for_update() if changes else ""
            rows = await connection.ask(self.sql("SELECT v FROM {t} WHERE k = %s" + lock), key)
            text = rows[0][0] if rows else None
            if self.tables.what == "list-append":
                return [int(element) for element in (text or "").split(",") if element]
            return None if text is None else int(text)
        return value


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
    "acquire": Operation.acquire,
    "release": Operation.release,
}
