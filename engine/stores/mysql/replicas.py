"""Tells whether a node of MySQL or MariaDB has applied all that the source had committed."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import NamedTuple

from engine.clients import Behind, Failed, Unsupported
from engine.stores.mysql.role import Member, Position
from engine.stores.sql.connections import Connection, Replication

GALERA_STATUS = "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_state_uuid', 'wsrep_last_committed', 'wsrep_ready')"
NO_POSITION = "its progress can't be read. Turn on GTIDs, or grant REPLICATION CLIENT to the service's user"


class Committed(NamedTuple):
    """How far a server is, in each of the measures that it has."""

    galera: dict[str, str]
    gtids: str
    binary_log: Position | None


@dataclass(frozen=True)
class MysqlReplication(Replication[Committed]):
    member_at: Callable[[Connection], AbstractAsyncContextManager[Member]]

    async def lineage(self, connection: Connection) -> str:
        """Returns `alone` for a read-only server without any source, and "" otherwise."""
        async with self.member_at(connection) as member:
            if member.all_write or await member.replicates() or await member.channels() != []:
                return ""
            return "alone" if await member.is_read_only() else ""

    async def make_current(self, connection: Connection) -> None:
        async with self.member_at(connection) as member:
            if member.is_galera:
                await connection.ask("SET SESSION wsrep_sync_wait = 7")
            elif member.is_in_group and member.version >= (8, 0, 14):
                await connection.ask("SET SESSION group_replication_consistency = 'BEFORE'")

    async def position(self, primary: Connection) -> Committed:
        async with self.member_at(primary) as member:
            gtids = (
                "@@gtid_binlog_pos"
                if member.is_mariadb
                else "IF(@@gtid_mode = 'ON', @@GLOBAL.gtid_executed, '')"
            )
            ((executed,),) = await primary.ask(f"SELECT {gtids}")
            return Committed(dict(await primary.ask(GALERA_STATUS)), executed, await member.written())

    async def require(self, replica: Connection, goal: Committed) -> None:
        async with self.member_at(replica) as member:
            if member.is_galera:
                _require_synced(dict(await replica.ask(GALERA_STATUS)), goal.galera)
            elif not await _has_applied(member, goal):
                errors = [f": {channel.error}" for channel in await member.channels() or () if channel.error]
                if not await member.replicates():
                    raise Failed(f"it does not replicate{''.join(errors[:1])}")
                raise Behind(f"it has not applied all transactions of the leader{''.join(errors[:1])}")


def _require_synced(own: dict[str, str], leader: dict[str, str]) -> None:
    cluster = "wsrep_cluster_state_uuid"
    if own["wsrep_ready"] != "ON":
        raise Behind("it has not rejoined the cluster")
    if own[cluster] != leader.get(cluster):
        raise Failed("it is in another Galera cluster")
    if int(own["wsrep_last_committed"]) < int(leader["wsrep_last_committed"]):
        raise Behind("it has not applied all transactions of the cluster")


async def _has_applied(member: Member, goal: Committed) -> bool:
    """Returns whether the replica has reached `goal`, by GTIDs or else by its binary log position.

    Every user may read GTIDs. Log positions need a privilege, and hold for direct replicas only.
    """
    if goal.gtids and member.is_mariadb:
        ((applied,),) = await member.server.ask("SELECT @@gtid_slave_pos")
        own = _sequence_numbers(applied)
        if all(own.get(origin, 0) >= number for origin, number in _sequence_numbers(goal.gtids).items()):
            return True
    elif goal.gtids:
        ((has_all,),) = await member.server.ask("SELECT GTID_SUBSET(%s, @@GLOBAL.gtid_executed)", goal.gtids)
        if has_all:
            return True
    channels = await member.channels()
    if goal.binary_log and channels is not None:
        return any(_is_past(channel.applied, goal.binary_log) for channel in channels)
    if not goal.gtids:
        raise Unsupported(NO_POSITION)
    return False


def _sequence_numbers(gtids: str) -> dict[str, int]:
    """Parses a MariaDB position such as `0-1-17,1-2-5` into numbers by domain and server."""
    parts = [gtid.rpartition("-") for gtid in gtids.split(",") if gtid]
    return {origin: int(number) for origin, _, number in parts}


def _is_past(applied: Position, goal: Position) -> bool:
    log, _, file = applied.log.rpartition(".")
    goal_log, _, goal_file = goal.log.rpartition(".")
    return log == goal_log and (int(file), applied.offset) >= (int(goal_file), goal.offset)
