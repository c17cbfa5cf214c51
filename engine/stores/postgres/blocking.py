"""Queries to PostgreSQL servers."""

import os
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

from engine.errors import EngineError, Unreachable
from engine.stores.postgres.client_options import postgres_options
from engine.stores.postgres.protocol import why_not_connected
from engine.target import split_address
from engine.target.connected import Connected
from engine.wire import diagnosis

CONNECT_TIMEOUT = 2  # seconds for a server to take a connection
STATEMENT_TIMEOUT = 15.0  # seconds for one statement
# A pooler gives its clients a pid of its own making. It rejects startup options, and would pass a setting on to others.
LIMIT_UNLESS_POOLED = "SELECT set_config('statement_timeout', %s, false) WHERE pg_backend_pid() = %s"


@dataclass(frozen=True)
class PostgresServers(Connected):
    """The servers of a service, by the service's connection."""

    def ask(
        self, address: str, query: Any, *values: Any, timeout: float = STATEMENT_TIMEOUT
    ) -> list[tuple[Any, ...]]:
        """Runs a query and returns all rows. Raises Unreachable, or EngineError with the server's message."""
        with self.session(address) as connection, _cut_after(connection, timeout + CONNECT_TIMEOUT):
            connection.execute(LIMIT_UNLESS_POOLED, (f"{timeout:g}s", connection.info.backend_pid))
            cursor = connection.execute(query, values or None)
            return list(cursor.fetchall()) if cursor.description else []

    def is_pooled(self, address: str) -> bool:
        """Whether the address is that of a pooler such as PgBouncer, whose clients share sessions."""
        with self.session(address) as connection, _cut_after(connection, STATEMENT_TIMEOUT):
            (pid,) = connection.execute("SELECT pg_backend_pid()").fetchone()
            return bool(pid != connection.info.backend_pid)

    @contextmanager
    def session(self, address: str) -> Iterator[Any]:
        """Yields a psycopg connection, and converts its errors to Unreachable or EngineError."""
        import psycopg  # not above: remote hosts may not have it

        host, port = split_address(address)
        try:
            with psycopg.connect(
                autocommit=True,
                connect_timeout=CONNECT_TIMEOUT,
                prepare_threshold=None,  # a prepared statement would stay in a pooler's session
                **postgres_options(self.connection, host, port),
            ) as connection:
                yield connection
        except psycopg.OperationalError as error:
            if (why := diagnosis(why_not_connected(str(error)))).field:
                raise Unreachable(why.within(f"{address} can't be queried: ", ".")) from None
            raise Unreachable(f"{address} is not responding: {why}.", "Start it and try again.") from None
        except psycopg.Error as error:
            raise EngineError(f"{address} says: {error.diag.message_primary or error}.") from None

    def cluster(self, address: str) -> int:
        """Returns the server's system identifier, which a primary shares with its standbys."""
        return int(self.ask(address, "SELECT system_identifier FROM pg_control_system()")[0][0])


@contextmanager
def _cut_after(connection: Any, seconds: float) -> Iterator[None]:
    """Shuts the socket down after `seconds`, since a busy pooler can make psycopg wait for minutes."""
    with socket.socket(fileno=os.dup(connection.fileno())) as line:

        def cut() -> None:
            with suppress(OSError):  # the query has just ended
                line.shutdown(socket.SHUT_RDWR)

        timer = threading.Timer(seconds, cut)
        timer.daemon = True
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()
