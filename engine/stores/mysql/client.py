from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.clients.shared.leadership import Claim
from engine.clients.shared.marks import mark_for
from engine.parameters import param
from engine.stores.mysql.client_options import mariadb_options
from engine.stores.mysql.protocol import Mysql as Server
from engine.stores.mysql.protocol import Reply, ServerError
from engine.stores.mysql.replicas import MysqlReplication
from engine.stores.mysql.role import Member
from engine.stores.sql.connections import Connection, ConnectionLost, Replication, Rows, SqlError
from engine.stores.sql.operations import Dialect
from engine.stores.sql.tables import LEVELS, SqlClient, isolation_param
from engine.target import Node
from engine.wire import Diagnosis, Lost, Options

MILD = (1020, 1205, 1213)  # lost against another transaction, or did not get a lock
DENIED = (1044, 1142, 1143, 1226, 1227, 1820)  # the user lacks a privilege, a quota or a valid password
READ_ONLY = (1036, 1047, 1290, 1792, 1836, 1874, 3989)  # 1047 is of a Galera member that is not ready
NO_TABLE = 1146
INVALID = (1054, 1062, 1064, NO_TABLE)  # unknown column, duplicate key, syntax
UNFIT = (3098,)  # for Group Replication, as serializable transactions are with several primaries
# After any other error the transaction may be committed.
ABORTED = MILD + DENIED + READ_ONLY + INVALID + UNFIT
NOT_CERTIFIED = 3101  # Group Replication rolled the transaction back
COMMIT_DEADLOCK = "Got error 149"  # a transaction from another member of the group took its locks
USUAL_DATABASE = "test"
SYSTEM_DATABASES = {"information_schema", "performance_schema", "mysql", "sys"}
# MySQL has no RETURNING. The server's answer carries the last argument of LAST_INSERT_ID() instead.
UPSERT = (
    "INSERT INTO {t} (k, %s, n) VALUES (%%s, %%s, LAST_INSERT_ID(1))"
    " ON DUPLICATE KEY UPDATE %s, n = LAST_INSERT_ID(n + 1)"
)
TABLES = (
    "CREATE TABLE IF NOT EXISTS {t} (k varchar(64) PRIMARY KEY, v mediumtext, c bigint, n bigint) ENGINE=InnoDB"
    f" COMMENT='{mark_for('{t}')}'",
    "CREATE TABLE IF NOT EXISTS {t}_q (id bigint AUTO_INCREMENT PRIMARY KEY, v bigint) ENGINE=InnoDB"
    f" COMMENT='{mark_for('{t}_q')}'",
)


@dataclass(frozen=True)
class Mysql(SqlClient):
    """Rows in a table of their own in MySQL, written to the source."""

    isolation: str = isolation_param("read-uncommitted", *LEVELS)
    database: str = param(
        "",
        help=(
            "An existing database. Default: "
            "the database of the service's connection, then one named test, then the user's only database."
        ),
    )
    libraries: ClassVar[tuple[str, ...]] = ("asyncmy",)
    _usage_reader: ClassVar[str] = "engine.stores.mysql.usage:MysqlReader"
    _library: ClassVar[str] = "engine.stores.mysql.application:Asyncmy"

    def dialect(self) -> Dialect:
        return Dialect(
            begin=("BEGIN",),
            begin_read_only=("BEGIN",),
            tables=TABLES,
            put=UPSERT % ("v", "v = VALUES(v)"),
            add=UPSERT % ("c", "c = c + VALUES(c)"),
            append=UPSERT % ("v", "v = CONCAT(v, VALUES(v))"),
            old_tables="SELECT table_name, table_comment FROM information_schema.tables"
            " WHERE table_schema = DATABASE() AND table_name LIKE 'chaosboard\\_%'",
            update_returns=False,
        )

    def _replication(self) -> Replication[Any]:
        return MysqlReplication(_member_at)

    async def connect(self, node: Node, only_reads: bool) -> Connection:
        login = self.user, self.password, self.database
        options = mariadb_options(node.connection, node.host, node.port, *login)
        options |= {
            "connect_timeout": 10,
            "init_command": f"SET SESSION TRANSACTION ISOLATION LEVEL {self.level}",
        }
        return await open_connection(options)

    @staticmethod
    async def claim(connection: Connection) -> Claim:
        async with _member_at(connection) as member:
            its = await member.role()
        return Claim(
            not its.why_not, its.why_not, followed=its.followed, store=its.store, all_write=member.all_write
        )


async def open_connection(options: Options) -> Connection:
    """Connects with these parameters of asyncmy. Raises ConnectionLost."""
    try:
        server = await Server.connect(options)
        if not options["db"]:
            await use_default_database(server)
    except (ServerError, Lost) as error:
        raise ConnectionLost(str(error)) from None
    return _Connection(server)


@asynccontextmanager
async def _member_at(connection: Connection) -> AsyncIterator[Member]:
    assert isinstance(connection, _Connection)
    with _as_sql_errors():
        yield await Member.of(connection.server)


async def use_default_database(server: Server) -> None:
    """Selects the database `test`, or else the user's only one. Closes the connection if that fails."""
    try:
        names = {name for (name,) in await server.ask("SHOW DATABASES")} - SYSTEM_DATABASES
        if USUAL_DATABASE not in names and len(names) != 1:
            why = f"the user has {len(names)} databases; set the database in the service's connection"
            raise Lost(Diagnosis(why, "database"))
        name = USUAL_DATABASE if USUAL_DATABASE in names else names.pop()
        await server.execute(f"USE `{name.replace('`', '``')}`")
    except BaseException:
        server.close()
        raise


class _Connection(Connection):
    def __init__(self, server: Server) -> None:
        self.server = server

    async def ask(self, query: str, *values: Any) -> Rows:
        """Runs a query and returns its rows. An upsert returns the new version, as RETURNING would."""
        reply = await self._execute(query, values)
        return [(reply.insert_id,)] if reply.insert_id and not reply.columns else reply.rows

    async def changed(self, query: str, *values: Any) -> int:
        return (await self._execute(query, values)).changed

    async def _execute(self, query: str, values: tuple[Any, ...]) -> Reply:
        with _as_sql_errors():
            return await self.server.execute(query, *values)

    @property
    def is_open(self) -> bool:
        return self.server.is_open

    @property
    def in_transaction(self) -> bool:
        return self.server.in_transaction

    def cut(self) -> None:
        self.server.close()

    def drop(self) -> None:
        self.server.close()


def _is_conflict(error: ServerError) -> bool:
    """Returns whether the transaction only lost against another one, so the client can stay on its node."""
    return error.code in (*MILD, NOT_CERTIFIED) or str(error).startswith(COMMIT_DEADLOCK)


@contextmanager
def _as_sql_errors() -> Iterator[None]:
    try:
        yield
    except ServerError as error:
        raise SqlError(
            str(error), sure=error.code in ABORTED, mild=_is_conflict(error), no_table=error.code == NO_TABLE
        ) from None
    except Lost as error:
        raise ConnectionLost(str(error)) from None
