"""The facts that MySQL and MariaDB share. Each of the two kinds works with servers of the other."""

import re
from dataclasses import replace
from typing import TYPE_CHECKING

from engine.formats.json_object import Json
from engine.kinds import (
    NEEDLESS_FAILOVERS,
    PLAIN,
    SLOW_FAILOVERS,
    WAITS_FOR_REPLICA,
    Ban,
    Failover,
    Kind,
    Safeguard,
    Setting,
    Url,
)
from engine.kinds.shared.safeguards import (
    SERIALIZABLE,
    SHORTENS_PAUSE,
    SLOWER_FAILOVERS,
    WAITS_FOR_DISK,
    longer_timeouts,
)

if TYPE_CHECKING:
    import asyncio

SSL_REQUEST = bytes.fromhex("20000001008a08000000000121") + bytes(23)  # of protocol 4.1
HANDSHAKE = rb"(?s)...\0\n"  # the server's version follows
BLOCKED = b"\xff\x69\x04"  # the error 1129
# Protocol 4.1 with authentication plug-ins: the user chaosboard, without a password
LOGIN = bytes.fromhex("008208000000000121") + bytes(23) + b"chaosboard\0\0mysql_native_password\0"
SWITCH_PLUGIN = b"\xfe"
SSL_MODES: dict[str, Json] = {  # a connection has no equal of PREFERRED
    "DISABLED": {"tls": False},
    "REQUIRED": {"tls": True, "verify": False},
    "VERIFY_CA": {"tls": True, "verify": True, "verify_name": False},
    "VERIFY_IDENTITY": {"tls": True, "verify": True},
}
GALERA, GROUP = "Galera", "Group Replication"  # setups
MYSQL, MARIADB = "plain MySQL", "plain MariaDB"  # the setups of other servers
SUSPECT_TIMEOUT, PEER_TIMEOUT = "evs.suspect_timeout", "gmcast.peer_timeout"
SETTINGS = (
    "innodb_flush_log_at_trx_commit",
    "sync_binlog",
    "innodb_snapshot_isolation",
    "innodb_lock_wait_timeout",
    "transaction_isolation",
    "tx_isolation",
    "wsrep_sync_wait",
    SUSPECT_TIMEOUT,
    PEER_TIMEOUT,
    "group_replication_consistency",
    "group_replication_member_expel_timeout",
    "group_replication_paxos_single_leader",
)
_QUICK_EVICTION = Safeguard(
    ("slow-detection",),
    (Setting(SUSPECT_TIMEOUT, "3", unit=1, code=f"{SUSPECT_TIMEOUT}=PT3S"),),
    "a short stall can evict a node",
    "in `wsrep_provider_options`",
    setups=(GALERA,),
)
_WAITS_FOR_WRITES = "each read waits until its node has caught up"
SAFEGUARDS = (
    # With 2, and without `sync_binlog`, commits are lost only when the host goes down.
    Safeguard(
        ("crash",),
        (Setting("innodb_flush_log_at_trx_commit", "1", as_good="2|3"),),
        WAITS_FOR_DISK,
        is_proven=True,
    ),
    Safeguard(
        ("power-failure",),
        (Setting("innodb_flush_log_at_trx_commit", "1", as_good="3"),),
        WAITS_FOR_DISK,
        note="With a binary log, also set `sync_binlog=1`.",
        is_proven=True,
    ),
    Safeguard(("power-failure",), (Setting("sync_binlog", "1"),), WAITS_FOR_DISK),
    # The value is a bit mask, whose lowest bit covers reads.
    Safeguard(
        ("stale-read",),
        (Setting("wsrep_sync_wait", "1", as_good=r"\d*[13579]"),),
        _WAITS_FOR_WRITES,
        setups=(GALERA,),
        is_proven=True,
    ),
    Safeguard(
        ("stale-read",),
        (Setting("group_replication_consistency", "BEFORE", as_good="(BEFORE_AND_)?AFTER"),),
        _WAITS_FOR_WRITES,
        setups=(GROUP,),
    ),
    replace(SERIALIZABLE, setups=(PLAIN, MYSQL, MARIADB, GROUP)),
    replace(
        SERIALIZABLE,
        note="Galera isolates transactions only within one node, so send them all to the same node.",
        if_set="Check that transactions on the same rows go to one node. Galera isolates transactions only within a node.",
        setups=(GALERA,),
        is_proven=False,
    ),
    _QUICK_EVICTION,
    replace(
        _QUICK_EVICTION,
        against=("follower-partition",),
        note=SHORTENS_PAUSE,
        if_set="Let your clients wait or retry. Galera's commits wait for a silent node until the others evict it.",
    ),
    replace(
        _QUICK_EVICTION,
        against=("leader-slow",),
        settings=(Setting(SUSPECT_TIMEOUT, "5", unit=1, code=f"{SUSPECT_TIMEOUT}=PT5S", is_minimum=True),),
        cost=SLOWER_FAILOVERS,
    ),
    replace(
        _QUICK_EVICTION,
        against=("link-broken",),
        settings=(Setting(PEER_TIMEOUT, "1.5", unit=1, code=f"{PEER_TIMEOUT}=PT1.5S"),),
        cost="a short stall can close a link between two nodes",
        note="Commits wait that long before another node relays the messages of a broken link.",
    ),
    Safeguard(
        SLOW_FAILOVERS,
        (Setting("group_replication_member_expel_timeout", "0", unit=1),),
        NEEDLESS_FAILOVERS,
        setups=(GROUP,),
    ),
    longer_timeouts({"group_replication_member_expel_timeout": 5}, 1, setups=(GROUP,)),
    Safeguard(
        ("follower-partition", "link-broken"),
        (Setting("group_replication_paxos_single_leader", "ON"),),
        "the whole group must restart once",
        note="This setting needs MySQL 8.0.27 or later, and a single primary.",
        setups=(GROUP,),
    ),
)


def semi_synchronous(usual: str) -> tuple[Safeguard, ...]:
    """Returns the semi-sync safeguard for MySQL and for MariaDB. `usual` is assumed if the product is unknown."""
    roles = {MYSQL: ("source", "replica"), MARIADB: ("master", "slave")}
    return (
        _semi_synchronous(*roles.pop(usual), setups=(PLAIN, usual)),
        *(_semi_synchronous(*words, setups=(setup,)) for setup, words in roles.items()),
    )


def _semi_synchronous(source: str, replica: str, setups: tuple[str, ...]) -> Safeguard:
    """Returns the safeguard of semi-synchronous replication, with a long timeout so the source keeps waiting."""
    settings = (
        Setting(f"rpl_semi_sync_{source}_enabled", "ON"),
        Setting(f"rpl_semi_sync_{replica}_enabled", "ON"),
        Setting(f"rpl_semi_sync_{source}_timeout", "3600000", as_good=r"\d{7,}"),
    )
    plug_ins = "MySQL has these settings only once the plug-ins rpl_semi_sync_source and rpl_semi_sync_replica are installed."
    note = plug_ins if source == "source" else ""
    return Safeguard(("failover",), settings, WAITS_FOR_REPLICA, note=note, setups=setups)


def group_failover(expel_timeout: int | None = None) -> Failover:
    """Returns a group's expected failover time: 5 s to suspect, the expel timeout, a 15 s check and an election."""
    waited = 5 if expel_timeout is None else expel_timeout
    return Failover.by(waited + 25.0, "group_replication_member_expel_timeout", expel_timeout)


def provider_timeout(provider_options: str, name: str) -> float | None:
    """Returns the seconds of one of Galera's options, or None if it is not listed."""
    period = re.search(rf"{re.escape(name)} = PT(?:(\d+)M)?(?:([\d.]+)S)?", provider_options)
    return 60 * int(period[1] or 0) + float(period[2] or 0) if period else None


def galera_failover(provider_options: str) -> Failover:
    """Returns Galera's expected failover time: writes wait until the others have evicted a silent member."""
    waited = provider_timeout(provider_options, SUSPECT_TIMEOUT)
    return Failover.by((waited or 5.0) + 5, "Galera's evs.suspect_timeout", waited)


class MysqlFamily(Kind):
    options = ("read_from",)
    _library_options = ("connect_timeout", "read_timeout")
    _image_settings = ("datadir",)
    _image_directories = ("/var/lib/mysql", "/bitnami/mysql/data", "/bitnami/mariadb/data")
    _host_passwords = ("MYSQL_PWD",)
    has_users = True
    has_databases = True
    _read_only_error = "error 1290 or 1792"
    ban = Ban(
        rb"(?s)..\0\0(\n\d|" + BLOCKED + rb")",
        r"Host \S+ is blocked (b|.?…)|ER_HOST_IS_BLOCKED|\(1129, "
        r"|(?:[Ee]rror|ERROR|errno|HY000)\W{1,4}1129\b",
        "MySQL blocks a client's host (error 1129): run `mysqladmin flush-hosts`",
    )
    ports = (3306,)
    membership = {"": "engine.stores.mysql.members:read"}
    meshed = True  # a replica is connected to its source
    replicator = "mysqld|mariadbd"

    works_in_data = "always"
    data_files = (
        "ib_logfile*",
        "#ib_redo*",
        "ibdata*",
        "undo*",
        "*.ibd",
        "aria_log*",
        "*.[0-9][0-9][0-9][0-9][0-9][0-9]",
    )
    roles = "engine.stores.mysql.roles:MariadbRoles"
    may_lack_leader = True
    stays_leader = True
    bootstrap = (
        r"(?i)(--)?(loose.)?"
        r"(wsrep.new.cluster|group.replication.bootstrap.group|mariadb_galera_cluster_bootstrap)"
        r"(=(on|true|yes|1))?"
    )
    rejoin = "engine.stores.mysql.rejoining:MysqlRejoin"

    templates = ("database-crashes", "replica-lag", "slow-database")
    durable = True
    stores = {"sql": "engine.stores.mysql.data_check:read"}

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        given, rest = super().read_url(url)
        for key in ("ssl-mode", "sslMode"):  # of MySQL's own clients, and of JDBC
            if rest.get(key, "").upper() in SSL_MODES:
                given |= SSL_MODES[rest.pop(key).upper()]
        return given, rest

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        await _read_packet(reader)
        writer.write(SSL_REQUEST)

    async def end_handshake(
        self, greeting: bytes, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter"
    ) -> str:
        """Ends a handshake with a login attempt, since the server blocks hosts for broken handshakes only."""
        if greeting and (first := await _read_packet(reader, greeting)).startswith(BLOCKED):
            return first.removeprefix(BLOCKED).decode(errors="replace")
        number, login = (1, LOGIN) if greeting else (2, SSL_REQUEST[4:8] + LOGIN[4:])
        writer.write(bytes([len(login), 0, 0, number]) + login)
        if (await _read_packet(reader)).startswith(SWITCH_PLUGIN):
            writer.write(bytes([0, 0, 0, number + 2]))
            await _read_packet(reader)
        return ""


async def _read_packet(reader: "asyncio.StreamReader", start: bytes = b"") -> bytes:
    """Returns the next packet's payload. `start` is what has been read of it, at least the header."""
    start = start or await reader.readexactly(4)
    missing = 4 + int.from_bytes(start[:3], "little") - len(start)
    return start[4:] + await reader.readexactly(max(missing, 0))
