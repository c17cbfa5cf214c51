"""Objects in the tables of an SQL server, over connections that carry one operation at a time.

Until COMMIT was sent, or a single statement that changes something, an operation that ends badly has certainly
not happened: its connection is closed, and the server rolls it back.
"""

import asyncio
from abc import abstractmethod
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, ClassVar

from engine.clients import EVERYTHING, Client, Dataset, Failed, Session
from engine.clients.shared import marks
from engine.clients.shared.following import looks_for_successor
from engine.clients.shared.leadership import Answers, Claim, Leadership, claimants
from engine.clients.shared.places import DataPlace
from engine.parameters import param
from engine.records.calls import Answer, Call, DataSpec
from engine.stores.sql.connections import (
    Connection,
    Connections,
    GroupPlace,
    NodeConnections,
    PrimaryFinder,
    Replication,
    Server,
    SqlError,
    close_after,
    run_at_node,
)
from engine.stores.sql.operations import GUARD, Dialect, Operation, Tables
from engine.stores.sql.replicas import Replicas
from engine.target import Node, Target

LEVELS = ("read-committed", "repeatable-read", "serializable")


def isolation_param(*levels: str) -> Any:
    return param("serializable", choices=levels, help="Isolation level of transactions and statements.")


@dataclass(frozen=True)
class SqlClient(Client):
    isolation: str = isolation_param(*LEVELS)
    lock: bool = param(False, help="Lock rows that transactions read (SELECT … FOR UPDATE).")
    user: str = param("", help="User name. Default: the user of the service's connection.")
    password: str = param(
        "", secret=True, help="Password. Default: the password of the service's connection."
    )
    keeps: ClassVar[frozenset[str]] = EVERYTHING

    @property
    def level(self) -> str:
        """Returns the isolation level as SQL spells it."""
        return self.isolation.replace("-", " ").upper()

    @abstractmethod
    def dialect(self) -> Dialect: ...

    @abstractmethod
    def _replication(self) -> Replication[Any]: ...

    @abstractmethod
    async def connect(self, node: Node, only_reads: bool) -> Connection:
        """Opens a connection to the node. Raises SqlError or ConnectionLost."""

    @staticmethod
    @abstractmethod
    async def claim(connection: Connection) -> Claim:
        """Asks the server whether it is the primary. Raises SqlError or ConnectionLost."""

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return SqlDataset(target, use, self)

    def servers(self, target: Target) -> list[Server]:
        return [Server(node.name, partial(self.connect, node), self.claim) for node in target.nodes]


class SqlDataset(Dataset):
    def __init__(self, target: Target, use: DataSpec, client: SqlClient) -> None:
        super().__init__(target, use)
        self.client = client
        self.finder = PrimaryFinder(client.servers(target), Leadership(), client._replication())
        self.tables = Tables(marks.name_for(use), use.what, client.dialect(), client.lock)
        self.replicas = Replicas(self.tables)
        self.group: list[str] = []  # the nodes that took writes at the start, if there were several
        self._has_terms = False  # whether a new primary can be told from the old one
        self._final_primary = ""

    def follow(self, target: Target) -> None:
        super().follow(target)
        self.finder = PrimaryFinder(
            self.client.servers(target), self.finder.leadership, self.finder.replication
        )

    def session(self, number: int, *, last: bool = False) -> "SqlSession":
        connections = NodeConnections(self.finder, self.place(number), last=last)
        if self.group and not last:
            members = [index for index, node in enumerate(self.target.nodes) if node.name in self.group]
            connections.group = GroupPlace(members, number, self.use) if members else None
        connections.looks_out = self._has_terms and not last and looks_for_successor(number, self.use)
        return SqlSession(self.tables, connections, from_replicas=self.from_replicas(last))

    async def serving(self) -> list[str]:
        """Returns the nodes that the workload uses: the writable ones, or all if it reads from replicas."""
        if self.use.read_from == "replicas":
            return self._nodes_with_tables()
        return self.group or [self.finder.leadership.likely(await self.finder.answers())]

    async def holders(self) -> list[str]:
        """Finds the primary for the final read, and returns the nodes that should have the tables."""
        self._final_primary = self.finder.leadership.certain(await self.finder.answers())
        return self._nodes_with_tables()

    def _nodes_with_tables(self) -> list[str]:
        return [node.name for node in self.target.nodes if node.name not in self.replicas.outsiders]

    async def replica(self, node: str) -> Session:
        """Returns a session at the node once it has caught up. The slow search for the primary runs once."""
        if not self._final_primary:
            await self.holders()
        if node != self._final_primary:
            await self.replicas.require_caught_up(self.finder, node, self._final_primary)
        connections = NodeConnections(self.finder, self.finder.place_at(node), last=True)
        return SqlSession(self.tables, connections, from_replicas=True)

    async def prepare(self) -> None:
        """Creates the tables at the primary. Fails if two nodes claim to lead, since a replica would diverge."""
        answers = await self.finder.answers()
        if len(names := list(claimants(answers))) > 1:
            raise Failed(f"{names[0]} and {names[1]} both say that they are the primary; make one read-only")
        primary = self.finder.leadership.likely(answers)
        claim = claimants(answers)[primary]
        self.tables = replace(self.tables, all_write=claim.all_write)
        await run_at_node(self.finder, primary, self._create_tables)
        if len(answers) == 1:
            return
        self._has_terms = claim.term > 0
        await self.replicas.find_outsiders(self.finder, answers, primary)
        if claim.all_write:
            await self._form_group(answers)

    async def _form_group(self, answers: Answers) -> None:
        """Waits until each writable member has the tables. A node that does not answer may be one of them."""
        writable = []
        for name, claim in answers.items():
            if not isinstance(claim, Claim):
                raise Failed(f"{name} does not answer: {claim.why_not}")
            if claim.leads:
                await run_at_node(self.finder, name, self.replicas.await_backlog, current=True)
                writable.append(name)
        self.group = writable if len(writable) > 1 else []

    def data_place(self) -> DataPlace:
        name = self.tables.name
        return DataPlace(f"the tables `{name}` and `{name}_q`", f"DROP TABLE IF EXISTS {name}, {name}_q")

    async def remove(self) -> None:
        """Drops the tables at every primary, since a deposed one has them too."""
        answers = await self.finder.answers()
        drops = [run_at_node(self.finder, name, self._drop_tables) for name in claimants(answers)]
        for error in await asyncio.gather(*drops, return_exceptions=True):
            if error:
                raise error
        self.finder.leadership.not_deposed(answers)

    async def _create_tables(self, connection: Connection) -> None:
        """Drops the expired tables of load processes that died, and creates this run's tables and rows."""
        dialect, sql = self.tables.dialect, self.tables.sql
        for name, comment in await connection.ask(dialect.old_tables):
            if marks.is_expired(str(name), comment):
                with suppress(SqlError):  # it may belong to another login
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


class SqlSession(Session):
    def __init__(self, tables: Tables, connections: Connections, *, from_replicas: bool) -> None:
        self.tables = tables
        self.connections = connections
        self.from_replicas = from_replicas

    async def call(self, call: Call) -> Answer:
        try:
            return await self._run(call)
        except BaseException:
            if call.f == "release":  # a connection to a former primary may still have the lock
                self.connections.close()
            raise

    async def _run(self, call: Call) -> Answer:
        """Runs the call in its own task. If it is canceled, its connection is cut and never reused."""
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
