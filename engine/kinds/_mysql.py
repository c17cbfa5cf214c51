"""The facts that MySQL and MariaDB share. Each of the two kinds works with servers of the other."""

from typing import TYPE_CHECKING

from engine.json_object import Json
from engine.kinds import Failover, Kind, Url

if TYPE_CHECKING:
    import asyncio

SSL_REQUEST = bytes.fromhex("20000001008a00000000000121") + bytes(23)  # of protocol 4.1
HANDSHAKE = rb"(?s)...\0\n"  # the server's version follows
SSL_MODES: dict[str, Json] = {  # a connection has no equal of PREFERRED and VERIFY_CA
    "DISABLED": {"tls": False},
    "REQUIRED": {"tls": True, "verify": False},
    "VERIFY_IDENTITY": {"tls": True},
}
SEMI_SYNCHRONOUS = "Use semi-synchronous replication, with a timeout that outlasts an outage of the replicas."
SYNC = "Write each commit to disk before it is acknowledged."
DURABLE = "innodb_flush_log_at_trx_commit=1, sync_binlog=1"


def group_failover(expel_timeout: int | None = None) -> Failover:
    """A group suspects a silent member after 5 s. It looks for expired suspicions every 15 s, and then elects."""
    waited = 5 if expel_timeout is None else expel_timeout
    return Failover.by(waited + 25.0, "group_replication_member_expel_timeout", expel_timeout)


class MysqlFamily(Kind):
    has_users = True
    has_databases = True
    ports = (3306,)
    meshed = True  # a replica is connected to its source

    roles = "engine.drivers._roles.mariadb:MariadbRoles"
    stays_leader = True

    templates = ("database-crashes", "replica-lag", "slow-database")
    durable = True
    stores = {"sql": "engine.journeys.stores.mariadb:read"}

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        given, rest = super().read_url(url)
        for key in ("ssl-mode", "sslMode"):  # of MySQL's own clients, and of JDBC
            if rest.get(key, "").upper() in SSL_MODES:
                given |= SSL_MODES[rest.pop(key).upper()]
        return given, rest

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        header = await reader.readexactly(4)
        await reader.readexactly(int.from_bytes(header[:3], "little"))
        writer.write(SSL_REQUEST)
