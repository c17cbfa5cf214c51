import contextlib
import os
import socket
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar

from engine.clients import EVERYTHING
from engine.clients.shared.leadership import Claim
from engine.clients.shared.marks import mark_for
from engine.parameters import param
from engine.stores.postgres.client_options import postgres_options
from engine.stores.postgres.protocol import first_line, why_not_connected
from engine.stores.postgres.replicas import PostgresReplication
from engine.stores.sql.connections import Connection, ConnectionLost, Replication, Rows, SqlError
from engine.stores.sql.operations import Dialect
from engine.stores.sql.tables import SqlClient
from engine.target import Node

# Classes and codes of SQLSTATE that abort the transaction before its commit. After any other error it may be committed.
ABORTED = ("0A", "22", "23", "25", "3F", "40", "42", "55P03")
UNSURE = ("08", "57P", "58", "XX", "40003")  # known to follow a commit at times
MILD = ("40001", "40P01", "55P03")  # lost against another transaction, or did not get a lock
NO_TABLE = "42P01"
UPSERT = "INSERT INTO {t} (k, %s, n) VALUES (%%s, %%s, 1) ON CONFLICT (k) DO UPDATE SET %s, n = {t}.n + 1 RETURNING n"
# Lets the server see within 100 ms that its client is gone, also while it waits for a lock.
CHECK_CLIENT = (
    "SELECT set_config(name, '100', false) FROM pg_settings WHERE name = 'client_connection_check_interval'"
)
# A primary's timeline is in the name of its WAL file. Its control file has it only after the next checkpoint.
CLAIM = """
SELECT pg_is_in_recovery(), pg_postmaster_start_time()::text, EXISTS (SELECT FROM pg_stat_replication),
    CASE WHEN pg_is_in_recovery() THEN greatest(
        (pg_control_checkpoint()).timeline_id,
        (pg_control_recovery()).min_recovery_end_timeline,
        (SELECT received_tli FROM pg_stat_wal_receiver)
    ) ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END
"""
PLAIN_CLAIM = "SELECT pg_is_in_recovery(), pg_postmaster_start_time()::text, false, 0"
LOCK_KEY = "('x' || left(md5('{t}'), 16))::bit(64)::bigint"  # of the run's advisory lock
TABLES = (
    "CREATE TABLE IF NOT EXISTS {t} (k text PRIMARY KEY, v text, c bigint, n bigint)",
    f"COMMENT ON TABLE {{t}} IS '{mark_for('{t}')}'",
    "CREATE TABLE IF NOT EXISTS {t}_q (id bigserial PRIMARY KEY, v bigint)",
    f"COMMENT ON TABLE {{t}}_q IS '{mark_for('{t}_q')}'",
)
# Only in the schema of new tables, which comes first in the search path: a name alone then means this table.
OLD_TABLES = """
SELECT relname, obj_description(c.oid, 'pg_class') FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = 'r' AND relname LIKE 'chaosboard\\_%%' AND nspname = current_schema()
"""


@dataclass(frozen=True)
class Postgres(SqlClient):
    """Rows in a table of their own in PostgreSQL, written to the primary."""

    database: str = param("", help="Database. Default: the database of the service's connection.")
    options: str = param("", help="Settings of each session, as in -c synchronous_commit=off.")
    keeps: ClassVar[frozenset[str]] = EVERYTHING | {"lock"}
    libraries: ClassVar[tuple[str, ...]] = ("psycopg",)
    _usage_reader: ClassVar[str] = "engine.stores.postgres.usage:PostgresReader"
    _library: ClassVar[str] = "engine.stores.postgres.application:Psycopg"

    def dialect(self) -> Dialect:
        return Dialect(
            begin=(f"BEGIN ISOLATION LEVEL {self.level}",),
            begin_read_only=(f"BEGIN ISOLATION LEVEL {_level_for_standby(self.level)}",),
            tables=TABLES,
            put=UPSERT % ("v", "v = EXCLUDED.v"),
            add=UPSERT % ("c", "c = {t}.c + EXCLUDED.c"),
            append=UPSERT % ("v", "v = {t}.v || EXCLUDED.v"),
            old_tables=OLD_TABLES,
            update_returns=True,
            try_lock=f"SELECT pg_try_advisory_lock({LOCK_KEY})",
            unlock=f"SELECT pg_advisory_unlock({LOCK_KEY})",
        )

    def _replication(self) -> Replication[Any]:
        return PostgresReplication()

    async def connect(self, node: Node, only_reads: bool) -> Connection:
        import psycopg

        level = _level_for_standby(self.level) if only_reads else self.level
        escaped = level.lower().replace(" ", "\\ ")
        login = self.user, self.password, self.database
        options = postgres_options(node.connection, node.host, node.port, *login)
        settings = f"{self.options} -c default_transaction_isolation={escaped}".lstrip()
        connect = partial(psycopg.AsyncConnection.connect, autocommit=True, prepare_threshold=None, **options)
        try:
            try:
                connection = _Connection(await connect(options=settings))
            except psycopg.OperationalError as error:
                if "unsupported startup parameter" not in str(error):
                    raise
                return _Pooled(await connect(), level)
        except psycopg.Error as error:
            raise ConnectionLost(why_not_connected(str(error))) from None
        try:
            await connection.ask(CHECK_CLIENT)
        except BaseException:
            connection.drop()
            raise
        return connection

    @staticmethod
    async def claim(connection: Connection) -> Claim:
        try:
            rows = await connection.ask(CLAIM)
        except SqlError:  # the user may not call these functions
            rows = await connection.ask(PLAIN_CLAIM)
        standby, started, followed, timeline = rows[0]
        return Claim(not standby, "it is a standby", int(timeline), followed, store=started)


def _level_for_standby(level: str) -> str:
    """Returns the isolation level to use on a standby, whose strictest is repeatable read."""
    return "REPEATABLE READ" if level == "SERIALIZABLE" else level


class _Connection(Connection):
    def __init__(self, connection: Any) -> None:
        self.connection = connection

    async def ask(self, query: str, *values: Any) -> Rows:
        cursor = await self._execute(query, values)
        return list(await cursor.fetchall()) if cursor.description else []

    async def changed(self, query: str, *values: Any) -> int:
        return int((await self._execute(query, values)).rowcount)

    async def _execute(self, query: str, values: tuple[Any, ...]) -> Any:
        import psycopg

        try:
            return await self.connection.execute(query, values)
        except psycopg.Error as error:
            state = error.diag.sqlstate
            if state:
                sure, mild = state.startswith(ABORTED) and not state.startswith(UNSURE), state in MILD
                raise SqlError(
                    first_line(str(error)), sure=sure, mild=mild, no_table=state == NO_TABLE
                ) from None
            raise ConnectionLost(first_line(str(error))) from None

    @property
    def is_open(self) -> bool:
        return not self.connection.closed

    @property
    def in_transaction(self) -> bool:
        from psycopg.pq import TransactionStatus

        return bool(self.connection.info.transaction_status != TransactionStatus.IDLE)

    def cut(self) -> None:
        if self.connection.closed:
            return
        with contextlib.suppress(OSError), socket.socket(fileno=os.dup(self.connection.fileno())) as copy:
            copy.shutdown(socket.SHUT_RDWR)

    def drop(self) -> None:
        self.connection.pgconn.finish()


class _Pooled(_Connection):
    """A connection to a pooler such as PgBouncer, where a setting would stay with a session that others get next."""

    def __init__(self, connection: Any, level: str) -> None:
        super().__init__(connection)
        self.level = level

    async def _execute(self, query: str, values: tuple[Any, ...]) -> Any:
        """Runs a statement, in a transaction of its own if none is open, to apply the isolation level."""
        if self.in_transaction or query.startswith(("BEGIN", "ROLLBACK")):
            return await super()._execute(query, values)
        await super()._execute(f"BEGIN ISOLATION LEVEL {self.level}", ())
        cursor = await super()._execute(query, values)
        await super()._execute("COMMIT", ())
        return cursor
