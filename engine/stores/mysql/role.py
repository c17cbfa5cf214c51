"""The role of a MySQL or MariaDB server in replication, also for a user without privileges."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import PurePath
from typing import Any, NamedTuple, Self

from engine.stores.mysql.protocol import Mysql, ServerError
from engine.target import join_address
from engine.wire import Options

VARIABLES = (
    "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'hostname', 'port', 'server_id', 'datadir',"
    " 'innodb_read_only', 'log_bin_basename', 'wsrep_on', 'wsrep_provider', 'group_replication_group_name',"
    " 'group_replication_single_primary_mode', 'group_replication_member_expel_timeout',"
    " 'group_replication_start_on_boot', 'group_replication_bootstrap_group')"
)
STATUS = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN ('Slaves_running', 'Slaves_connected',"
    " 'wsrep_cluster_state_uuid', 'wsrep_ready')"
)
# Without the privilege PROCESS, it finds none.
DUMP_THREADS = "SELECT 1 FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%' LIMIT 1"
GROUP_STATES = "SELECT member_state FROM performance_schema.replication_group_members"
PERSISTED = (
    "SELECT variable_value AS value FROM performance_schema.persisted_variables"
    " WHERE variable_name IN ('read_only', 'super_read_only')"
)
ON_BOOT, BOOTSTRAP = "group_replication_start_on_boot", "group_replication_bootstrap_group"
# A server that shows no setting from a file may run with --no-defaults, which ignores persisted ones too.
PERSISTED_VALUE = (
    "SELECT variable_value AS value FROM performance_schema.persisted_variables"
    " WHERE variable_name = %s AND @@persisted_globals_load AND EXISTS"
    " (SELECT 1 FROM performance_schema.variables_info WHERE variable_path != '' AND variable_source != 'DYNAMIC')"
)
SET_SINCE_START = (
    "SELECT 1 FROM performance_schema.variables_info WHERE variable_name = %s AND variable_source = 'DYNAMIC'"
)
GROUP_MEMBERS = (
    "SELECT member_state AS state, member_id = @@server_uuid AS own"
    " FROM performance_schema.replication_group_members"
)
REPLICA = "it is a replica"
RING_PRIVILEGES = (  # of MySQL and MariaDB
    "REPLICATION CLIENT and REPLICATION SLAVE",
    "REPLICA MONITOR and REPLICATION MASTER ADMIN",
)
READ_ONLY_OPTIONS = ("--read-only", "--super-read-only")  # of MariaDB and MySQL
USUAL_LOGS = ("binlog", "mysql-bin")  # base names of binary logs
NOT_TOLD = (1064, 1142, 1146, 1227, 1235, 1305, 1370)  # the privilege or the feature is missing
SEVERAL_CHANNELS = 3079


class Role(NamedTuple):
    why_not: str  # why writes do not belong on this server; "" for a source
    followed: bool  # replicas are connected to it, as far as the user may see
    store: str  # names the server, or the cluster if all its members take writes


class Position(NamedTuple):
    log: str  # the ID of the source, and the file of its binary log
    offset: int


class Channel(NamedTuple):
    """A replica's link to one source."""

    name: str
    host: str
    port: int
    receiver: str  # the state of the I/O thread: Yes, No, Connecting or Preparing
    applies: bool  # the SQL thread runs
    applied: Position
    error: str  # the last one of either thread
    source_id: int = 0  # the server ID of the source
    delay: int = 0  # seconds for which the replica waits before it applies a change

    @property
    def source(self) -> str:
        return join_address(self.host, self.port)


def is_on(value: object) -> bool:
    """Returns whether a setting is on. Any value but 0 and OFF counts, such as MariaDB 12's NO_LOCK."""
    return str(value).upper() not in ("0", "OFF")


class Member:
    """A server, asked over one connection. Its methods raise ServerError or Lost."""

    def __init__(self, server: Mysql, variables: dict[str, str]) -> None:
        self.server = server
        self._variables = variables
        self._not_told: set[str] = set()  # statements that are not sent again
        self.is_mariadb = "MariaDB" in variables["version"]
        self._version = tuple(map(int, re.findall(r"\d+", variables["version"])[:3]))
        provider = variables.get("wsrep_provider") or "none"
        self._is_galera = provider != "none" and is_on(variables.get("wsrep_on", "ON"))
        self._group = variables.get("group_replication_group_name", "")

    @classmethod
    async def of(cls, server: Mysql) -> Self:
        """Reads the server's variables and returns a Member for the connection."""
        try:
            variables: dict[str, str] = dict(await server.ask(VARIABLES))
        except ServerError as error:  # other products speak this protocol too
            if error.code not in NOT_TOLD:
                raise
            variables = {}
        return cls(server, {"version": "", "server_id": "", **variables})

    @property
    def version(self) -> tuple[int, ...]:
        return self._version

    @property
    def product(self) -> str:
        return f"{'MariaDB' if self.is_mariadb else 'MySQL'} {self._variables['version'].partition('-')[0]}"

    @property
    def is_galera(self) -> bool:
        return self._is_galera

    @property
    def is_in_group(self) -> bool:
        return bool(self._group)

    @property
    def all_write(self) -> bool:
        """Returns whether all members of the server's cluster take writes, as in Galera or a multi-primary group."""
        single = is_on(self._variables.get("group_replication_single_primary_mode", "ON"))
        return self._is_galera or bool(self._group and not single)

    @property
    def expel_timeout(self) -> int | None:
        """Returns the seconds that Group Replication waits to expel a suspected member, or None without it."""
        return int(self._variables.get("group_replication_member_expel_timeout", 0)) if self._group else None

    async def role(self) -> Role:
        if self._is_galera:
            store = (await self._status()).get("wsrep_cluster_state_uuid", "")
        elif self.all_write:
            store = self._group
        else:
            store = " ".join(self._variables.get(n, "") for n in ("hostname", "port", "server_id", "datadir"))
        return Role(await self.why_not_source(), await self.is_followed(), store)

    async def why_not_source(self) -> str:
        """Returns why writes don't belong on this server, or "". A replica may well have `read_only` off."""
        if await self.is_read_only():
            return "it is read-only"
        if self._is_galera:
            return "" if (await self._status()).get("wsrep_ready") == "ON" else "it is not ready for writes"
        if self._group and (states := await self._query_if_allowed(GROUP_STATES)):
            unreachable = [state for row in states for state in row.values()].count("UNREACHABLE")
            if unreachable * 2 >= len(states):
                return "it has no majority in its group"
        return await self._why_not_in_ring() if await self._is_applying() else ""

    async def _why_not_in_ring(self) -> str:
        """Returns "it is a replica", or "" in circular replication, where its source also replicates from it."""
        is_new = not self.is_mariadb and self._replica_keyword == "REPLICA"
        replicas = await self._query_if_allowed("SHOW REPLICAS" if is_new else "SHOW SLAVE HOSTS")
        channels = await self.channels() if replicas else []
        if replicas is None or channels is None:
            hint = f"; if its source replicates from it, grant {RING_PRIVILEGES[self.is_mariadb]}"
            return REPLICA + (hint if await self.is_followed() else "")
        readers = {row.get("Server_Id", row.get("Server_id")) for row in replicas}
        return "" if any(channel.source_id in readers for channel in channels) else REPLICA

    async def rejoins_group(self) -> bool:
        """Returns whether the server rejoins its group by itself after a restart. Until then it is read-only."""
        return (
            bool(self._group)
            and await self._is_on_at_next_start(ON_BOOT)
            and not await self._is_on_at_next_start(BOOTSTRAP)
        )

    async def _is_on_at_next_start(self, variable: str) -> bool:
        """Returns whether the variable is surely on after a restart, which SET GLOBAL does not outlast."""
        if persisted := await self._query_if_allowed(PERSISTED_VALUE, variable):
            return is_on(persisted[0]["value"])
        return is_on(self._variables.get(variable, "OFF")) and not await self._query_if_allowed(
            SET_SINCE_START, variable
        )

    async def group_state(self) -> str | None:
        """Returns its state in its group, such as ONLINE, RECOVERING or ALONE, or None without the right."""
        if (members := await self._query_if_allowed(GROUP_MEMBERS)) is None:
            return None
        state = next((str(member["state"]) for member in members if member["own"]), "OFFLINE")
        return "ALONE" if state == "ONLINE" and len(members) == 1 else state

    async def is_read_only(self) -> bool:
        ((read_only,),) = await self.server.ask("SELECT @@read_only")
        return is_on(read_only) or is_on(self._variables.get("innodb_read_only", "OFF"))

    async def read_only_option(self) -> str:
        """Returns the option that starts the server read-only, or "" if SET PERSIST would override it."""
        if self.is_mariadb:
            return READ_ONLY_OPTIONS[0]
        persisted = await self._query_if_allowed(PERSISTED) or []
        return READ_ONLY_OPTIONS[1] if all(is_on(row["value"]) for row in persisted) else ""

    async def is_followed(self) -> bool:
        if self.is_mariadb:
            return int((await self._status()).get("Slaves_connected") or 0) > 0
        return bool(await self._query_if_allowed(DUMP_THREADS))

    async def replicates(self) -> bool:
        """Returns whether the server applies changes from another. It needs no privilege, unlike `channels`."""
        return bool(self._group) or await self._is_applying()

    async def channels(self) -> list[Channel] | None:
        """Returns the replica's links to its sources, or None without REPLICATION CLIENT or REPLICA MONITOR."""
        statement = "SHOW ALL SLAVES STATUS" if self.is_mariadb else f"SHOW {self._replica_keyword} STATUS"
        rows = await self._query_if_allowed(statement)
        return None if rows is None else [_parse_channel(row) for row in rows]

    async def written(self) -> Position | None:
        """Returns the end of the server's binary log, or None without a log or REPLICATION CLIENT."""
        is_new = not self.is_mariadb and self._version >= (8, 2)
        rows = await self._query_if_allowed("SHOW BINARY LOG STATUS" if is_new else "SHOW MASTER STATUS")
        if not rows:
            return None
        return Position(f"{self._variables['server_id']} {rows[0]['File']}", int(rows[0]["Position"]))

    async def set_receiver(self, channel: str, *, runs: bool) -> None:
        """Starts or stops the I/O thread of a channel. Idempotent."""
        verb = "START" if runs else "STOP"
        which = (
            "SLAVE %s IO_THREAD" if self.is_mariadb else f"{self._replica_keyword} IO_THREAD FOR CHANNEL %s"
        )
        await self.server.execute(f"{verb} {which}", channel)

    @property
    def _replica_keyword(self) -> str:
        return "REPLICA" if self._version >= (8, 0, 22) else "SLAVE"

    async def _is_applying(self) -> bool:
        if self.is_mariadb:
            return int((await self._status()).get("Slaves_running") or 0) > 0
        channels = await self.channels()
        return await self._reaches_position() if channels is None else any(c.applies for c in channels)

    async def _reaches_position(self) -> bool:
        """Returns whether the SQL thread runs, by waiting for a log position, which needs no privilege.

        The wait also returns NULL for a wrong log name, so it tries the usual names and the server's own.
        """
        function = "SOURCE_POS_WAIT" if self._version >= (8, 0, 26) else "MASTER_POS_WAIT"
        own = PurePath(self._variables.get("log_bin_basename") or USUAL_LOGS[0]).name
        files = [f"{name}.0" for name in dict.fromkeys((own, *USUAL_LOGS))]
        try:
            rows = await self._query_if_allowed(
                "SELECT " + ", ".join([f"{function}(%s, 0, 0.001)"] * len(files)), *files
            )
        except ServerError as error:
            if error.code == SEVERAL_CHANNELS:
                return True
            raise
        return any(waited is not None for row in rows or () for waited in row.values())

    async def _status(self) -> dict[str, str]:
        return dict(await self.server.ask(STATUS))

    async def rows_if_allowed(self, statement: str) -> list[Any]:
        """Returns the statement's rows, or [] if the user lacks the privilege or the server the feature."""
        return [tuple(row.values()) for row in await self._query_if_allowed(statement) or ()]

    async def _query_if_allowed(self, statement: str, *values: str) -> list[dict[str, Any]] | None:
        """Returns the statement's rows as dicts, or None if the privilege or the feature is missing."""
        if statement in self._not_told:
            return None
        try:
            reply = await self.server.execute(statement, *values)
        except ServerError as error:
            if error.code not in NOT_TOLD:
                raise
            self._not_told.add(statement)
            return None
        return [dict(zip(reply.columns, row, strict=True)) for row in reply.rows]


@asynccontextmanager
async def connect_member(options: Options) -> AsyncIterator[Member]:
    """Yields a Member on a new connection, and closes that afterwards. Raises ServerError or Lost."""
    with closing(await Mysql.connect(options)) as server:
        yield await Member.of(server)


def _parse_channel(row: dict[str, Any]) -> Channel:
    row = {name.replace("Master", "Source").replace("Slave", "Replica"): value for name, value in row.items()}
    log = f"{row['Source_Server_Id']} {row['Relay_Source_Log_File']}"
    return Channel(
        name=row.get("Channel_Name") or row.get("Connection_name") or "",
        host=row["Source_Host"],
        port=int(row["Source_Port"]),
        receiver=row["Replica_IO_Running"],
        applies=row["Replica_SQL_Running"] == "Yes",
        applied=Position(log, int(row["Exec_Source_Log_Pos"])),
        error=row["Last_IO_Error"] or row["Last_SQL_Error"],
        source_id=int(row["Source_Server_Id"]),
        delay=int(row.get("SQL_Delay") or 0),
    )
