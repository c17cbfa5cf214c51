"""Queries to PostgreSQL servers, and the standbys of a primary on this host."""

from dataclasses import dataclass
from typing import Any

import psutil

from engine import credentials
from engine.errors import Refused, Unreachable
from engine.stores.postgres.blocking import CONNECT_TIMEOUT, PostgresServers
from engine.stores.postgres.client_options import options_against_host_logins
from engine.target import join_address, split_address
from engine.target.connection import Connection

OWN = "SELECT setting FROM pg_file_settings WHERE name = 'primary_conninfo' AND sourcefile = %s"
LISTEN = psutil.CONN_LISTEN
STANDBY_SETTINGS = (  # a standby with less of these than its primary does not start
    "max_connections",
    "max_worker_processes",
    "max_wal_senders",
    "max_prepared_transactions",
    "max_locks_per_transaction",
)


@dataclass(frozen=True)
class Standby:
    """A standby that streams from a primary: its address, and the pid of its main process on this host."""

    address: str
    pid: int


@dataclass(frozen=True)
class Servers(PostgresServers):
    """Reads and changes the replication of a service's servers."""

    def show(self, address: str, *names: str) -> list[str]:
        """Returns the values of these settings in order, with "" for one that the server lacks."""
        row = self.ask(address, f"SELECT {', '.join(['current_setting(%s, true)'] * len(names))}", *names)[0]
        return [value or "" for value in row]

    def is_standby(self, address: str) -> bool | None:
        """Returns whether the server is a standby, or None if it does not answer."""
        try:
            return bool(self.ask(address, "SELECT pg_is_in_recovery()")[0][0])
        except Unreachable:
            return None

    def source_of(self, address: str) -> int | None:
        """Returns the port of the server that this standby streams from, or None if it does not stream."""
        sender = self._sender(address)
        return sender[1] if sender else None

    def sender_of(self, address: str) -> str | None:
        """Returns the address that this standby streams from, or None unless it streams over TCP."""
        host, port = self._sender(address) or ("/", 0)
        return None if host.startswith("/") else join_address(host, port)

    def _sender(self, address: str) -> tuple[str, int] | None:
        query = "SELECT sender_host, sender_port FROM pg_stat_wal_receiver WHERE status = 'streaming'"
        rows = self.ask(address, query)
        return (rows[0][0], int(rows[0][1])) if rows and rows[0][0] else None

    def standbys_of(self, address: str) -> list[Standby]:
        """Returns the standbys on this host that stream from the primary over TCP.

        A primary knows its standbys by the sockets that they came from; whoever holds such a socket here
        is a standby's receiver, a child of its main process.
        """
        query = "SELECT client_addr::text, client_port FROM pg_stat_replication WHERE state = 'streaming'"
        wanted = {(host.split("/")[0], port) for host, port in self.ask(address, query) if host}
        if not wanted:
            return []
        sockets: list[Any] = [c for c in psutil.net_connections("tcp") if c.laddr and c.pid]
        receivers = [s for s in sockets if s.status != LISTEN and (s.laddr.ip, s.laddr.port) in wanted]
        standbys = [standby for s in receivers if (standby := _standby(s.pid, s.laddr.ip, sockets))]
        return [standby for standby in standbys if self.cluster(standby.address) == self.cluster(address)]

    def source_for(self, to: str) -> str:
        """Returns a primary_conninfo for following the standby `to`: a copy of its own, pointed at itself."""
        from psycopg.conninfo import conninfo_to_dict, make_conninfo

        settings = conninfo_to_dict(self.show(to, "primary_conninfo")[0])
        host, port = split_address(to)
        for name in ("hostaddr", "application_name", "dbname"):
            settings.pop(name, None)
        return make_conninfo("", **{**settings, "host": host, "port": port})

    def settings_too_low(self, address: str, to: str) -> list[str]:
        """Returns the settings that are too low at `address` for it to be a standby of `to`."""
        pairs = zip(
            STANDBY_SETTINGS,
            self.show(address, *STANDBY_SETTINGS),
            self.show(to, *STANDBY_SETTINGS),
            strict=True,
        )
        return [name for name, has, needed in pairs if int(has) < int(needed)]

    def read_conninfo(self, address: str, data: str) -> str | None:
        """Returns the primary_conninfo that ALTER SYSTEM has written, or None."""
        rows = self.ask(address, OWN, f"{data}/postgresql.auto.conf")
        return str(rows[-1][0]) if rows else None

    def write_conninfo(self, address: str, source: str | None) -> None:
        """Sets primary_conninfo by ALTER SYSTEM, or resets it for None. A standby applies it at a reload."""
        from psycopg import sql

        if source is None:
            self.ask(address, "ALTER SYSTEM RESET primary_conninfo")
        else:
            self.ask(address, sql.SQL("ALTER SYSTEM SET primary_conninfo TO {}").format(sql.Literal(source)))


def _standby(receiver: int, host: str, sockets: list[Any]) -> Standby | None:
    """Returns the standby whose WAL receiver has the pid `receiver`, or None if it has no TCP port."""
    try:
        main = psutil.Process(receiver).ppid()
    except psutil.NoSuchProcess:
        return None
    ports = [s.laddr.port for s in sockets if s.pid == main and s.status == LISTEN]
    if not ports:
        return None
    return Standby(join_address(host, ports[0]), main)


def check_replication_allowed(source: str, to: str, service: Connection) -> None:
    """Raises Refused if `to` rejects a replication connection with the conninfo `source`."""
    import psycopg
    from psycopg.conninfo import conninfo_to_dict, make_conninfo

    own = make_conninfo("", **options_against_host_logins(service) | conninfo_to_dict(source))
    try:
        with psycopg.connect(
            own, replication="true", connect_timeout=CONNECT_TIMEOUT, autocommit=True
        ) as connection:
            connection.pgconn.exec_(b"IDENTIFY_SYSTEM")
    except psycopg.Error as error:
        text = str(error).strip().splitlines()[-1]
        raise Refused(
            f"After a switchover, the old primary could not replicate from {to}: {text}.",
            "Allow replication from the old primary in pg_hba.conf.",
        ) from None


def seal_conninfo(source: str | None) -> str | None:
    """Encrypts a primary_conninfo for storage, since it may hold a password."""
    return None if source is None else credentials.seal(source)


def reveal_conninfo(source: str | None) -> str | None:
    return None if source is None else credentials.reveal(source)
