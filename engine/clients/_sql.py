"""Objects in the tables of an SQL server, over connections that carry one operation at a time.

Until COMMIT was sent, or a single statement that changes something, an operation that ends badly has certainly
not happened: its connection is closed, and the server rolls it back.
"""

import asyncio
import re
import time
from abc import abstractmethod
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar

from engine.calls import Answer, Call, DataSpec
from engine.clients import EVERYTHING, LIFETIME, Client, Dataset, Failed, Session, Unknown
from engine.clients._leadership import Claim, Leadership, claimants
from engine.clients._sql_connections import (
    Connection,
    ConnectionLost,
    Connections,
    PrimaryFinder,
    Server,
    SqlError,
    close_after,
)
from engine.clients._sql_operations import GUARD, Dialect, Operation, Tables
from engine.parameters import param
from engine.target import Node, Target

LEVELS = ("read-committed", "repeatable-read", "serializable")


def isolation_param(*levels: str) -> Any:
    return param("serializable", choices=levels, help="Isolation level of transactions and statements.")


@dataclass(frozen=True)
class SqlClient(Client):
    isolation: str = isolation_param(*LEVELS)
    lock: bool = param(False, help="Lock rows that transactions read (SELECT … FOR UPDATE).")
    keeps: ClassVar[frozenset[str]] = EVERYTHING

    @property
    def level(self) -> str:
        """The isolation level as SQL has it."""
        return self.isolation.replace("-", " ").upper()

    @abstractmethod
    def dialect(self) -> Dialect: ...

    @abstractmethod
    async def connect(self, node: Node, only_reads: bool) -> Connection:
        """Raises SqlError or ConnectionLost."""

    @staticmethod
    @abstractmethod
    async def claim(connection: Connection) -> Claim:
        """Raises SqlError or ConnectionLost."""

    @classmethod
    async def rank(cls, connection: Connection) -> int:
        """-1 for a replica; of two primaries the newer one has more."""
        claim = await cls.claim(connection)
        return claim.term if claim.leads else -1

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return SqlDataset(target, use, self.dialect(), self.servers, lock=self.lock)

    def servers(self, target: Target) -> list[Server]:
        return [Server(node.name, partial(self.connect, node), self.claim) for node in target.nodes]


class SqlDataset(Dataset):
    def __init__(
        self,
        target: Target,
        use: DataSpec,
        dialect: Dialect,
        servers: Callable[[Target], list[Server]],
        *,
        lock: bool,
    ) -> None:
        super().__init__(target, use)
        self.servers = servers
        self.finder = PrimaryFinder(servers(target), Leadership())
        name = f"chaosboard_{int(time.time()):x}_{re.sub('[^a-z0-9]', '', use.prefix.lower())[-8:]}"
        self.tables = Tables(name, use.what, dialect, lock)

    def follow(self, target: Target) -> None:
        super().follow(target)
        self.finder = PrimaryFinder(self.servers(target), self.finder.leadership)

    def session(self, number: int, *, last: bool = False) -> "SqlSession":
        connections = Connections(self.finder, self.place(number), last=last)
        return SqlSession(self.tables, connections, from_replicas=self.from_replicas(last))

    async def prepare(self) -> None:
        """Writes nothing while two nodes claim to lead: one may be a replica, which would diverge."""
        answers = await self.finder.answers()
        if len(names := list(claimants(answers))) > 1:
            raise Failed(f"{names[0]} and {names[1]} both say that they are the primary; make one read-only")
        await self._at_primary(self._create_tables, self.finder.leadership.likely(answers))

    async def remove(self) -> None:
        """Drops the tables at every primary, since a deposed one has them too."""
        answers = await self.finder.answers()
        drops = [self._at_primary(self._drop_tables, name) for name in claimants(answers)]
        for error in await asyncio.gather(*drops, return_exceptions=True):
            if error:
                raise error
        self.finder.leadership.not_deposed(answers)

    async def _create_tables(self, connection: Connection) -> None:
        """Also drops the old tables of load processes that died."""
        dialect, sql = self.tables.dialect, self.tables.sql
        for (name,) in await connection.ask(dialect.old_tables):
            if _age(str(name)) > LIFETIME:
                await connection.ask(f"DROP TABLE IF EXISTS {name}")
        for statement in dialect.tables:
            await connection.ask(sql(statement))
        rows = {**self.use.given, **({GUARD: 0} if self.use.what == "queue" else {})}
        for key, value in rows.items():
            await connection.ask(sql("DELETE FROM {t} WHERE k = %s"), key)
            await connection.ask(sql("INSERT INTO {t} (k, c, n) VALUES (%s, %s, 1)"), key, value)

    async def _drop_tables(self, connection: Connection) -> None:
        await connection.ask(self.tables.sql("DROP TABLE IF EXISTS {t}"))
        await connection.ask(self.tables.sql("DROP TABLE IF EXISTS {t}_q"))

    async def _at_primary(self, act: Callable[[Connection], Awaitable[None]], name: str = "") -> None:
        """Runs `act`, which may be repeated, with a connection of its own. Raises Failed or Unknown."""
        connections = Connections(self.finder, self.place(0))
        connections.primary = self.finder.number(name) if name else None

        async def run() -> None:
            await act(await connections.to_primary())

        task = asyncio.get_running_loop().create_task(run())
        try:
            await asyncio.shield(task)
        except (SqlError, ConnectionLost) as error:
            raise Unknown(str(error)) from None
        finally:
            close_after(task, connections)


def _age(table: str) -> float:
    """Seconds since the run that made the table began; 0 for a table that no run made."""
    match = re.fullmatch(r"chaosboard_([0-9a-f]{8})_[a-z0-9]+(_q)?", table)
    return time.time() - int(match[1], 16) if match else 0.0


class SqlSession(Session):
    def __init__(self, tables: Tables, connections: Connections, *, from_replicas: bool) -> None:
        self.tables = tables
        self.connections = connections
        self.from_replicas = from_replicas

    async def call(self, call: Call) -> Answer:
        """Runs in a task of its own: a canceled operation keeps its connection, which is cut."""
        connections = self.connections
        connections.begin()
        operation = Operation(self.tables, connections, from_replicas=self.from_replicas)
        task = asyncio.get_running_loop().create_task(operation.run(call))
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            operation.abandoned = True
            self.connections = connections.take_idle()
            close_after(task, connections)
            if not operation.committing:
                raise Failed("no answer in time, and nothing was committed") from None
            raise
        finally:
            self.asked = connections.asked

    async def close(self) -> None:
        self.connections.close()
