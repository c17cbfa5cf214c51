import asyncio
from collections.abc import AsyncGenerator, Sequence
from dataclasses import dataclass, field
from typing import ClassVar

import orjson

from engine.formats.json_object import Json
from engine.kinds import Failover
from engine.parameters import param
from engine.probes import GOOD, Probe, Reading, Session, View, nodes_param, unanswered
from engine.probes.shared.management import ManagedSession
from engine.stores.zookeeper.kind import sync_timeout
from engine.target import Node
from engine.target.connection import Connection
from engine.target.followers import Follower, FollowerKind
from engine.target.management_port import management_client
from engine.wire import Lost, WireError
from engine.wire.once import ask

ADMIN = 8080 - 2181  # from the default port of clients to that of the admin server


@dataclass(frozen=True)
class Zookeeper(Probe):
    """Check a ZooKeeper server. Finds the leader through its admin port."""

    check: str = param(
        "serves",
        choices=("serves", "ruok"),
        help="serves: server must be part of a majority; ruok: process responds.",
    )
    admin: int | None = param(
        None,
        help="Admin port. Default: the client port plus 5899.",
        least=1,
        most=65535,
    )
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    needs_quorum: ClassVar[bool] = True

    def line(self, connection: Connection) -> str:
        return "ruok" if self.check == "ruok" else "srvr"

    def session(self, node: Node) -> Session:
        return _Session(node, management_client(node, self.admin, ADMIN), self.check)


@dataclass
class _Session(ManagedSession):
    check: str
    me: str = field(default="", init=False)

    async def look(self) -> Reading:
        word = b"ruok" if self.check == "ruok" else b"srvr"
        try:
            tls = self.node.connection.context()
            text = (await ask(self.node.host, self.node.port, word, tls=tls)).decode(errors="replace")
        except WireError as error:
            return unanswered(error)
        if text == "imok" or "\nMode: " in text:
            return GOOD
        return Reading(False, text.strip()[:200] or "not a response from a ZooKeeper server")

    async def view(self) -> View:
        self.me = self.me or str((await self._command("conf")).get("server_id", ""))
        leader = (await self._command("leader")).get("leader_id")
        if leader is None or str(leader) != self.me:
            return View(self.me, None if leader is None else str(leader))
        # One answer must have both the role and the epoch, which is the upper half of a transaction's ID.
        stats = (await self._command("srvr")).get("server_stats", {})
        if stats.get("server_state") != "leader":
            return View(self.me, None)
        return View(self.me, self.me, stats["last_processed_zxid"] >> 32)

    async def _follower(self) -> Follower:
        status = await ask(self.node.host, self.node.port, b"srvr", tls=self.node.connection.context())
        return Follower(FollowerKind.OBSERVER, votes=False) if b"\nMode: observer" in status else Follower()

    async def failover(self) -> Failover | None:
        """Returns the expected failover time from the server's file, since `conf` is disabled by default."""
        from engine.drivers.server_settings import start_settings  # not above: a prober needs no drivers

        tick_time = await asyncio.to_thread(start_settings.read_number, self.node, "tickTime")
        return sync_timeout(
            tick_time, await asyncio.to_thread(start_settings.read_number, self.node, "syncLimit")
        )

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        from engine.drivers.server_settings import start_settings  # not above: a prober needs no drivers

        for name in names:
            yield {name: await asyncio.to_thread(start_settings.read_number, self.node, name)}

    async def _command(self, name: str) -> Json:
        """Runs a command of the admin server, and returns its JSON answer, or {} for an error."""
        answer = await self.management.get(f"/commands/{name}")
        try:
            document = orjson.loads(answer.body)
            return {} if document.get("error") else dict(document)
        except (orjson.JSONDecodeError, AttributeError):
            raise Lost("not a response from a ZooKeeper admin server") from None
