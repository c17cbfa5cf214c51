"""A PostgreSQL client with a small pool of connections, for one query each at a time.

The connection of a query that was canceled stays busy until the late answer has arrived, or for STALE seconds.
"""

import asyncio
import time
from collections.abc import Coroutine
from dataclasses import dataclass, field
from typing import Any

from engine.wire import (
    NO_TLS,
    UNTRUSTED,
    WANTS_CERTIFICATE,
    WANTS_PASSWORD,
    WANTS_TLS,
    WRONG_PASSWORD,
    Lost,
    NotConnected,
    Options,
    Overload,
    WireError,
)
from engine.wire.closing import Closing

STALE = 2.0  # seconds after which the connection of an unanswered canceled query is closed
PING_INTERVAL = 2.0  # seconds between two questions whether the server is shutting down
Row = tuple[Any, ...]
REFUSALS = {  # in libpq's messages about a connection that was not made, the most telling first
    "password authentication failed": WRONG_PASSWORD,
    "SASL authentication failed": WRONG_PASSWORD,
    "no password supplied": WANTS_PASSWORD,
    "does not support SSL": NO_TLS,
    "requires a valid client certificate": WANTS_CERTIFICATE,
    "SSL required": WANTS_TLS,
}


class ServerError(Exception):
    """An error that the server reported."""


@dataclass(eq=False)
class Postgres(Closing):
    """A client of one address, which is in `options`, the parameters for libpq."""

    options: Options
    connections: int = 16
    # A smart shutdown waits for all connections, and does not tell them.
    _leaves_at_shutdown: bool = field(default=False, kw_only=True)
    _pinged_at: float = field(default=0.0, init=False)
    _idle: list[Any] = field(default_factory=list, init=False)
    _open: int = field(default=0, init=False)
    _closed: bool = field(default=False, init=False)
    _tasks: set["asyncio.Task[Row | None]"] = field(default_factory=set, init=False)

    async def ask(self, query: str) -> Row | None:
        """Runs a query and returns its first row. Raises ServerError or WireError."""
        connection = await self._take_idle() or await self._connect()
        task = self._start(self._run(connection, query))
        if self._leaves_at_shutdown and time.monotonic() - self._pinged_at > PING_INTERVAL:
            self._pinged_at = time.monotonic()
            self._start(self._leave_if_shutting_down())
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            asyncio.get_running_loop().call_later(STALE, task.cancel)
            raise

    def _start(self, work: Coroutine[None, None, Row | None]) -> "asyncio.Task[Row | None]":
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)
        return task

    async def _leave_if_shutting_down(self) -> None:
        """Closes the idle connections if the server refuses new ones, as `pg_isready` would report."""
        from psycopg import conninfo, pq

        text = conninfo.make_conninfo(**{**self.options, "connect_timeout": 2})
        if await asyncio.to_thread(pq.PGconn.ping, text.encode()) == pq.Ping.REJECT:
            await self.reconnect()

    def _on_task_done(self, task: "asyncio.Task[Row | None]") -> None:
        self._tasks.discard(task)
        if not task.cancelled():
            task.exception()  # marks it as seen, or asyncio logs it

    async def _take_idle(self) -> Any:
        """Takes an idle connection that the server has not closed from the pool, or returns None."""
        import psycopg

        while self._idle:
            connection = self._idle.pop()
            try:
                connection.pgconn.consume_input()
                connection.pgconn.consume_input()  # the first call reads the server's last message, the second one the end
                return connection
            except psycopg.Error:
                await self._drop(connection)
        return None

    async def _connect(self) -> Any:
        import psycopg

        if self._open >= self.connections:
            raise Overload(f"all {self.connections} connections are busy")
        self._open += 1
        try:
            return await psycopg.AsyncConnection.connect(
                autocommit=True,
                prepare_threshold=None,  # a pooler such as PgBouncer gives each transaction another session
                **self.options,
            )
        except BaseException as error:
            self._open -= 1
            if isinstance(error, psycopg.Error):
                raise _connection_error(str(error)) from None
            raise

    async def _run(self, connection: Any, query: str) -> Row | None:
        import psycopg

        try:
            cursor = await connection.execute(query)
            row: Row | None = await cursor.fetchone()
        except psycopg.Error as error:
            if error.diag.message_primary:
                raise ServerError(error.diag.message_primary) from None
            raise Lost(first_line(str(error))) from None
        finally:
            if self._closed or connection.closed or connection.broken:
                await self._drop(connection)
            else:
                self._idle.append(connection)
        return row

    async def _drop(self, connection: Any) -> None:
        self._open -= 1
        await connection.close()

    async def reconnect(self) -> None:
        """Closes the idle connections, so that the next query meets the server that the address leads to now."""
        while self._idle:
            await self._drop(self._idle.pop())

    async def close(self) -> None:
        self._closed = True
        for task in list(self._tasks):
            task.cancel()
        await self.reconnect()


async def ask_once(options: Options, query: str) -> Row | None:
    """Returns the first row, over a connection of its own. Raises ServerError or WireError."""
    async with Postgres(options) as server:
        return await server.ask(query)


def _connection_error(text: str) -> WireError | ServerError:
    """Returns ServerError if the server refused the connection, or else NotConnected, from libpq's message."""
    return (ServerError if "FATAL:" in text else NotConnected)(why_not_connected(text))


def why_not_connected(text: str) -> str:
    """Shortens libpq's message about a failed connection, and adds a remedy if one is known."""
    for part, advice in REFUSALS.items():
        if part in text:
            return advice.quoting(first_line(text.rpartition("FATAL:")[2]) if "FATAL:" in text else "")
    if "certificate verify failed" in text or "does not match host name" in text:
        return UNTRUSTED.within(after=f": {first_line(text.rpartition('failed: ')[2])}")
    if "FATAL:" in text:
        return first_line(text.rpartition("FATAL:")[2])
    if "Connection refused" in text:
        return "connection refused"
    return first_line(text.partition("failed: ")[2] or text)


def first_line(text: str) -> str:
    lines = text.strip().splitlines()
    return lines[0] if lines else "the connection was lost"
