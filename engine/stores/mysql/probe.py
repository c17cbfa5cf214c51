from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from typing import ClassVar

from engine.formats.json_object import Json
from engine.kinds import NO_FAILOVER, SETUP, Failover
from engine.parameters import param
from engine.probes import (
    GOOD,
    REGISTRY,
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
from engine.runtime import extras
from engine.stores.mysql import facts as mysql_facts
from engine.stores.mysql.client_options import mariadb_options
from engine.stores.mysql.protocol import Mysql as Server
from engine.stores.mysql.protocol import ServerError
from engine.stores.mysql.role import Member
from engine.target import Node
from engine.target.connection import Connection
from engine.target.entry import ENTRY
from engine.target.followers import Follower, FollowerKind
from engine.wire import Lost, Options

QUERIES = {"primary": "SELECT @@read_only", "select": "SELECT 0"}
SEMI_SYNC = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN ('Rpl_semi_sync_slave_status', 'Rpl_semi_sync_replica_status')"
)


@dataclass(frozen=True)
class Mysql(Probe):
    """Query a MySQL server. With `primary`, only a writable server that is not a replica passes."""

    check: str = param(
        "primary",
        choices=tuple(QUERIES),
        help="primary: server must be a writable source; select: any server that responds.",
    )
    user: str = param("", help="User name. Default: the user of the service's connection.")
    password: str = param(
        "", secret=True, help="Password. Default: the password of the service's connection."
    )
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    libraries: ClassVar[tuple[str, ...]] = ("asyncmy",)

    def reach(self) -> Probe:
        return replace(self, check="select")

    def line(self, connection: Connection) -> str:
        return QUERIES[self.check]

    def session(self, node: Node) -> Session:
        extras.need(REGISTRY.name_of(type(self)))
        options = mariadb_options(node.connection, node.host, node.port, self.user, self.password)
        return _Session(self.check, options, normalize_address(node.own_address), node.name == ENTRY)


@dataclass(eq=False)
class _Session(Session, Leads):
    """Keeps the connections that are not in use, for the next checks."""

    check: str
    options: Options
    me: str
    is_entry: bool
    idle: list[Member] = field(default_factory=list)

    @asynccontextmanager
    async def _borrow_member(self) -> AsyncIterator[Member]:
        """Lends an idle or new connection to the server, and closes it after an error. Raises Lost."""
        member = self.idle.pop() if self.idle else None
        server = None
        try:
            server = member.server if member else await Server.connect(self.options)
            member = member or await Member.of(server)
            yield member
            self.idle.append(member)
            server = None
        except ServerError as error:
            raise Lost(str(error)) from None
        finally:
            if server:
                server.close()

    async def look(self) -> Reading:
        try:
            async with self._borrow_member() as member:
                if self.check == "select":
                    await member.server.ask(QUERIES["select"])
                    return GOOD
                why_not = await member.why_not_source()
        except Lost as error:
            return unanswered(error)
        while why_not and self.is_entry and self.idle:  # the address may lead to the new source by now
            self.idle.pop().server.close()
        return Reading(False, why_not, Status.STANDBY) if why_not else GOOD

    async def view(self) -> View:
        async with self._borrow_member() as member:
            if member.all_write:
                await member.server.ask(QUERIES["select"])
                return View(self.me, None)
            if await member.why_not_source():
                return await self._replica_view(member)
            written = await member.written()
        log, position = written or ("", None)
        return View(self.me, self.me, position=position, log=log)

    async def _replica_view(self, member: Member) -> View:
        channels = await member.channels()
        if not channels:
            return View(self.me, None, follows=await member.replicates())
        channel = channels[0]
        source = normalize_address(channel.source) if channel.receiver == "Yes" else None
        log, position = channel.applied
        behind = "" if channel.applies else f"it has stopped applying changes. {channel.error}".rstrip(". ")
        return View(self.me, source, None, position, log, bool(source), behind, is_delayed=channel.delay > 0)

    async def _follower(self) -> Follower:
        async with self._borrow_member() as member:
            delay = max((channel.delay for channel in await member.channels() or ()), default=0)
            if any(value == "ON" for _, value in await member.server.ask(SEMI_SYNC)):
                return Follower(FollowerKind.SYNCHRONOUS, delay=delay)
        return Follower(FollowerKind.DELAYED, delay=delay) if delay else Follower()

    async def version(self) -> str:
        try:
            async with self._borrow_member() as member:
                return member.product
        except Lost:
            return ""

    async def failover(self) -> Failover | None:
        async with self._borrow_member() as member:
            if member.expel_timeout is not None:
                return mysql_facts.group_failover(member.expel_timeout)
            if member.all_write:
                ((options,),) = await member.server.ask("SELECT @@wsrep_provider_options")
                return mysql_facts.galera_failover(options)
            return NO_FAILOVER

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        wanted = (*names, "wsrep_provider_options")
        query = f"SHOW GLOBAL VARIABLES WHERE Variable_name IN ({', '.join(['%s'] * len(wanted))})"
        async with self._borrow_member() as member:
            found: Json = dict(await member.server.ask(query, *wanted))
        if member.is_galera:
            found[SETUP] = mysql_facts.GALERA
            for name in (mysql_facts.SUSPECT_TIMEOUT, mysql_facts.PEER_TIMEOUT):
                if timeout := mysql_facts.provider_timeout(found["wsrep_provider_options"], name):
                    found[name] = f"{timeout:g}"
        elif member.is_in_group:
            found[SETUP] = mysql_facts.GROUP
        else:
            found[SETUP] = mysql_facts.MARIADB if member.is_mariadb else mysql_facts.MYSQL
        yield found

    async def close(self) -> None:
        for member in self.idle:
            member.server.close()
        self.idle.clear()
