"""Which nodes of an SQL service hold a run's tables, and whether one of them has caught up with the primary."""

import asyncio
from typing import Any

from engine.clients import Failed, Unknown
from engine.clients.shared.following import Goals
from engine.clients.shared.leadership import Answers, Claim
from engine.stores.sql.connections import Connection, PrimaryFinder, run_at_node
from engine.stores.sql.operations import Tables


class Replicas:
    def __init__(self, tables: Tables) -> None:
        self.tables = tables
        self.outsiders: set[str] = set()  # nodes with other data, and further addresses of the primary
        self._goals = Goals[Any]()

    async def find_outsiders(self, finder: PrimaryFinder, answers: Answers, primary: str) -> None:
        """Notes the nodes that have other data, or are just another address of the primary.

        It runs before any fault, since a replica that loses its source later should still have the data.
        """

        async def lineage(name: str) -> str | None:
            try:
                return await run_at_node(finder, name, finder.replication.lineage, only_reads=True)
            except (Failed, Unknown):
                return None

        claims = {name: claim for name, claim in answers.items() if isinstance(claim, Claim)}
        lineages = dict(zip(claims, await asyncio.gather(*map(lineage, claims)), strict=True))
        for name, claim in claims.items():
            is_alias = name != primary and claim.store == claims[primary].store and not claim.all_write
            is_known = lineages[name] is not None and lineages[primary] is not None
            if is_alias or (is_known and lineages[name] != lineages[primary]):
                self.outsiders.add(name)

    async def require_caught_up(self, finder: PrimaryFinder, node: str, primary: str) -> None:
        """Raises Behind, Unsupported, Failed or Unknown unless the node has all of the primary's commits."""

        async def position(connection: Connection) -> Any:
            await self.await_backlog(connection)
            return await finder.replication.position(connection)

        async def require(connection: Connection) -> None:
            await finder.replication.require(connection, goal)

        goal = self._goals.keep(node, primary, await run_at_node(finder, primary, position, current=True))
        await run_at_node(finder, node, require, only_reads=True)
        self._goals.reached(node)

    async def await_backlog(self, connection: Connection) -> None:
        """Waits for the other members' writes. On a connection that was made current, any read does so."""
        await connection.ask(self.tables.sql("SELECT 1 FROM {t} LIMIT 1"))
