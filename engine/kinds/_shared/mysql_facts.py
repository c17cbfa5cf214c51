"""The facts that MySQL and MariaDB share. Each of the two kinds works with servers of the other."""

import re
from typing import TYPE_CHECKING

from engine.json_object import Json
from engine.kinds import Ban, Failover, Kind, Url

if TYPE_CHECKING:
    import asyncio

SSL_REQUEST = bytes.fromhex("20000001008a08000000000121") + bytes(23)  # of protocol 4.1
HANDSHAKE = rb"(?s)...\0\n"  # the server's version follows
BLOCKED = b"\xff\x69\x04"  # the error 1129
# Protocol 4.1 with authentication plug-ins: the user chaosboard, without a password
LOGIN = bytes.fromhex("008208000000000121") + bytes(23) + b"chaosboard\0\0mysql_native_password\0"
SWITCH_PLUGIN = b"\xfe"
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


def galera_failover(provider_options: str) -> Failover:
    """Writes wait until the other members have evicted a silent one."""
    period = re.search(r"evs\.suspect_timeout = PT(?:(\d+)M)?(?:([\d.]+)S)?", provider_options)
    waited = 60 * int(period[1] or 0) + float(period[2] or 0) if period else None
    return Failover.by((waited or 5.0) + 5, "Galera's evs.suspect_timeout", waited)


class MysqlFamily(Kind):
    has_users = True
    has_databases = True
    ban = Ban(
        rb"(?s)..\0\0(\n\d|" + BLOCKED + rb")",
        r"Host \S+ is blocked (b|.?…)|ER_HOST_IS_BLOCKED|\(1129, "
        r"|(?:[Ee]rror|ERROR|errno|HY000)\W{1,4}1129\b",
        "MySQL blocks a client's host (error 1129): run `mysqladmin flush-hosts`",
    )
    ports = (3306,)
    membership = {"": "engine.probes._membership.mysql:read"}
    meshed = True  # a replica is connected to its source
    replicator = "mysqld|mariadbd"

    roles = "engine.drivers._roles.mariadb:MariadbRoles"
    stays_leader = True
    bootstrap = (
        r"(?i)(--)?(loose.)?"
        r"(wsrep.new.cluster|group.replication.bootstrap.group|mariadb_galera_cluster_bootstrap)"
        r"(=(on|true|yes|1))?"
    )
    rejoin = "engine.drivers._rejoining.mysql:MysqlRejoin"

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
        await _packet(reader)
        writer.write(SSL_REQUEST)

    async def end_handshake(
        self, greeting: bytes, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter"
    ) -> str:
        """Tries a login: the server counts broken handshakes, but not denied logins."""
        if greeting and (first := await _packet(reader, greeting)).startswith(BLOCKED):
            return first.removeprefix(BLOCKED).decode(errors="replace")
        number, login = (1, LOGIN) if greeting else (2, SSL_REQUEST[4:8] + LOGIN[4:])
        writer.write(bytes([len(login), 0, 0, number]) + login)
        if (await _packet(reader)).startswith(SWITCH_PLUGIN):
            writer.write(bytes([0, 0, 0, number + 2]))
            await _packet(reader)
        return ""


async def _packet(reader: "asyncio.StreamReader", start: bytes = b"") -> bytes:
    """The payload of the next packet, of which the header and more may have been read as `start`."""
    start = start or await reader.readexactly(4)
    missing = 4 + int.from_bytes(start[:3], "little") - len(start)
    return start[4:] + await reader.readexactly(max(missing, 0))
