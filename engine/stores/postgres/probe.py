import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import ClassVar

from engine import managers
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.kinds import NO_FAILOVER, SETUP, Failover
from engine.parameters import param
from engine.probes import (
    GOOD,
    MARK,
    Leads,
    Probe,
    Reading,
    Session,
    View,
    nodes_param,
    normalize_address,
    unanswered,
)
from engine.records.samples import Status
from engine.stores.postgres import followers as postgres_followers
from engine.stores.postgres.client_options import postgres_options
from engine.stores.postgres.protocol import Postgres as Client
from engine.stores.postgres.protocol import ServerError
from engine.target import Node, join_address
from engine.target.connection import Connection
from engine.target.entry import ENTRY
from engine.target.followers import Follower
from engine.wire import Lost, WireError

QUERIES = {
    "primary": "SELECT pg_is_in_recovery()",
    "select": "SELECT 1",
    "write": f"SELECT pg_logical_emit_message(true, '{MARK}', '')",
}
# By the server's configuration, not by that of the probe's own user
READ_ONLY = """
CASE WHEN current_setting('default_transaction_read_only')::bool THEN (
    SELECT source IN ('configuration file', 'command line') FROM pg_settings
    WHERE name = 'default_transaction_read_only'
) ELSE false END
"""
VERSION = f"SELECT current_setting('server_version'), {managers.label_in_sql()}"
VIEW = f"""
SELECT pg_is_in_recovery(), sender_host, sender_port,
    pg_wal_lsn_diff(
        CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END, '0/0'
    )::bigint,
    {READ_ONLY},
    EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status IS NULL) OR {postgres_followers.WAITS_OUT_DELAY},
    current_setting('recovery_min_apply_delay', true) != '0'
FROM (SELECT) AS me LEFT JOIN pg_stat_wal_receiver ON status = 'streaming'
"""
NO_ROW = (True, None, None, None, True, False, False)


@dataclass(frozen=True)
class Postgres(Probe):
    """Query a PostgreSQL server. With `primary` and `write`, only the primary passes.

    Replication details need a superuser or a member of pg_read_all_stats.
    """

    check: str = param(
        "primary",
        choices=("primary", "select", "write"),
        help="primary: server must be the primary; select: any server that responds; write: commits an empty message to the log.",
    )
    user: str = param("", help="User name. Default: the user of the service's connection.")
    password: str = param(
        "", secret=True, help="Password. Default: the password of the service's connection."
    )
    database: str = param("", help="Database. Default: the database of the service's connection.")
    connections: int = param(16, help="Open connections per node.", least=1, most=256)
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    _delays_shutdown: ClassVar[bool] = True
    _entry_needs_leader: ClassVar[bool] = True
    libraries: ClassVar[tuple[str, ...]] = ("psycopg",)

    def reach(self) -> Probe:
        return replace(self, check="select")

    def line(self, connection: Connection) -> str:
        return QUERIES[self.check].partition("(true")[0]

    def session(self, node: Node) -> Session:
        login = self.user, self.password, self.database
        options = postgres_options(node.connection, node.host, node.port, *login)
        # chaosboard's other drivers ask for a fast shutdown. In a pod, the image or its operator chooses.
        client = Client(options, self.connections, _leaves_at_shutdown=node.control == "kubernetes")
        return _Session(self.check, client, normalize_address(node.own_address), node)


@dataclass(frozen=True)
class _Session(Session, Leads):
    check: str
    client: Client
    me: str
    node: Node

    async def look(self) -> Reading:
        reading = await self._look()
        if not reading.ok and self.node.name == ENTRY:  # it may have led to a demoted node
            await self.client.reconnect()
        return reading

    async def _look(self) -> Reading:
        primary = self.check == "primary"
        try:
            row = await self.client.ask(QUERIES[self.check] + (f", {READ_ONLY}" if primary else ""))
        except ServerError as error:
            return Reading(False, str(error))
        except WireError as error:
            return unanswered(error)
        if primary and row != (False, False):
            why = "it is read-only" if row == (False, True) else "it is a standby"
            return Reading(False, why, Status.STANDBY)
        return GOOD

    async def view(self) -> View:
        try:
            row = await self.client.ask(VIEW)
        except ServerError as error:
            raise Lost(str(error)) from None
        standby, host, port, position, read_only, follows, is_delayed = row or NO_ROW
        if not standby:
            return View(self.me, None if read_only else self.me, position=position)
        if not host or host.startswith("/"):  # a socket in the filesystem has no address
            # A user without pg_read_all_stats sees only that a receiver runs.
            return View(
                self.me, None, position=position, follows=bool(host or follows), is_delayed=bool(is_delayed)
            )
        leader = normalize_address(join_address(host, port))
        # In containers, the name of the leader may be unknown.
        return View(self.me, leader, position=position, follows=True, is_delayed=bool(is_delayed))

    async def _follower(self) -> Follower:
        return await postgres_followers.read(self.client)

    async def version(self) -> str:
        version, manager = await self._version_and_manager()
        return f"PostgreSQL {version.split()[0]}{manager and f' under {manager}'}" if version else ""

    async def _version_and_manager(self) -> tuple[str, str]:
        with suppress(ServerError):
            version, manager = await self.client.ask(VERSION) or ("", "")
            return version, manager
        return "", ""

    async def failover_when_cut_off(self) -> Failover | None:
        return await self.failover(is_cut_off=True)

    async def failover(self, *, is_cut_off: bool = False) -> Failover | None:
        if not (manager := await self._manager()):
            return NO_FAILOVER
        pids, settings = await self._pids(), Json()
        with suppress(EngineError):  # the defaults stand in
            settings = await manager.read_settings(self.node, pids)
        if is_cut_off:
            return manager.failover_when_cut_off(settings)
        survives = await asyncio.to_thread(self._does_manager_survive, manager, pids)
        return manager.failover(settings, survives=survives)

    def _does_manager_survive(self, manager: managers.Manager, pids: Sequence[int]) -> bool:
        """Returns whether the node's driver ends only the server, and leaves its manager running."""
        if "local" in self.node.control_params:  # its processes are on another host
            return "process" in self.node.control_params["local"]
        with suppress(EngineError):
            return any(pid not in pids for pid in manager.processes(pids))
        return False

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        row = await self.client.ask(
            "SELECT " + ", ".join(f"current_setting('{name}', true)" for name in names)
        )
        own = dict(zip(names, row or (), strict=False))
        if not (manager := await self._manager()):
            yield own
            return
        own.pop("synchronous_standby_names", None)  # a manager rewrites it at each failover
        yield own | {SETUP: manager.label}
        yield await manager.read_settings(self.node, await self._pids())

    async def _manager(self) -> managers.Manager | None:
        return managers.manager_of(self.node, "") or managers.manager_of(
            self.node, (await self._version_and_manager())[1]
        )

    async def _pids(self) -> list[int]:
        from engine.drivers.local import node_pids  # not above: a prober needs no drivers

        return await asyncio.to_thread(node_pids.known_pids, self.node)

    async def close(self) -> None:
        await self.client.close()
