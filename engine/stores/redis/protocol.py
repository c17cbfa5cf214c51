"""A Redis client over one pipelined connection."""

import asyncio
import ssl
from binascii import crc_hqx
from collections import deque
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Any, cast

import hiredis

from engine.records.causes import Cause, Reason
from engine.runtime.clock import NS, now_ns
from engine.target import Node, join_address, split_address
from engine.wire import (
    CLOSED_EARLY,
    WANTS_TLS,
    Lost,
    NotConnected,
    Overload,
    WireError,
    reason,
    without_arguments,
)
from engine.wire.closing import Closing
from engine.wire.dial import dial

STALE_NS = 2 * NS  # after which the connection of an unanswered canceled command is closed
MAX_PENDING = 20_000  # commands
CLUSTER_SLOTS = 16384
ServerError = hiredis.ReplyError
Argument = str | bytes | int | float


def encode(*arguments: Argument) -> bytes:
    packed: bytes = hiredis.pack_command(cast(Any, arguments))
    return packed


def slot_of(key: str) -> int:
    """Returns the key's slot in a Redis Cluster. If the key has a `{tag}`, only the tag counts."""
    _, brace, rest = key.partition("{")
    tag, end, _ = rest.partition("}")
    return crc_hqx((tag if brace and end and tag else key).encode(), 0) % CLUSTER_SLOTS


@dataclass(eq=False, slots=True)
class _Request:
    data: bytes
    done: "asyncio.Future[Any]"
    sent_ns: int = 0


class _Connection(asyncio.Protocol):
    def __init__(self, client: "Redis") -> None:
        self.client = client
        self.reader = hiredis.Reader()
        self.pending: deque[_Request] = deque()
        self.transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)  # uvloop's class does not inherit from it

    @property
    def closing(self) -> bool:
        return self.transport is None or self.transport.is_closing()

    def send(self, request: _Request) -> None:
        assert self.transport is not None
        request.sent_ns = now_ns()
        self.pending.append(request)
        self.transport.write(request.data)

    async def call(self, *arguments: Argument) -> Any:
        request = _Request(encode(*arguments), asyncio.get_running_loop().create_future())
        self.send(request)
        return await request.done

    def data_received(self, data: bytes) -> None:
        self.reader.feed(data)
        try:
            while self.pending:
                reply = self.reader.gets()
                if reply is False:
                    return
                self._deliver_reply(self.pending.popleft(), reply)
        except hiredis.ProtocolError as error:
            alert = data[:2] == b"\x15\x03"  # of TLS
            self.end(WANTS_TLS if alert else Reason(f"not a Redis answer: {error}", Cause.OTHER_PROTOCOL))

    def _deliver_reply(self, request: _Request, reply: Any) -> None:
        if request.done.done():
            return
        if isinstance(reply, ServerError):
            request.done.set_exception(reply)
        else:
            request.done.set_result(reply)

    def connection_lost(self, error: Exception | None) -> None:
        self.end(reason(error) if error else CLOSED_EARLY)

    def end(self, text: str) -> None:
        """Aborts the connection, and fails all pending requests with the reason `text`."""
        self.client.lost(self)
        while self.pending:
            request = self.pending.popleft()
            if not request.done.done():
                request.done.set_exception(Lost(text))
        if self.transport:
            self.transport.abort()


@dataclass(eq=False)
class Redis(Closing):
    """A client of one address. It connects when it needs to, and never repeats a command."""

    host: str
    port: int
    tls: ssl.SSLContext | None = None
    server_name: str = ""  # in the certificate; the host if empty
    login: tuple[str, str] = ("", "")  # user and password, in plain text
    database: str = ""
    sentinel: str = ""  # the address is that of a Sentinel, which knows the primary by this name
    primary: str = field(default="", init=False)  # the address that the Sentinel named last
    _connection: _Connection | None = field(default=None, init=False)
    _closed: bool = field(default=False, init=False)
    _opening: "asyncio.Task[tuple[asyncio.Transport, _Connection]] | None" = field(default=None, init=False)
    _waiting: deque[_Request] = field(default_factory=deque, init=False)

    @property
    def address(self) -> str:
        return join_address(self.host, self.port)

    async def call(self, *arguments: Argument) -> Any:
        """Sends a command, and returns the reply. Raises WireError, or ServerError for an error reply."""
        return await self.exchange(encode(*arguments))

    async def exchange(self, data: bytes) -> Any:
        """Sends an encoded command, connecting first if needed, and returns the reply.

        If it is canceled before the command was sent, it raises NotSent instead of CancelledError.
        """
        self._drop_unusable()
        connection = self._connection
        request = _Request(data, asyncio.get_running_loop().create_future())
        if connection is None:
            self._waiting.append(request)
            self._connect()
        elif len(connection.pending) >= MAX_PENDING:
            raise Overload(f"{MAX_PENDING} commands are waiting for their answers")
        else:
            connection.send(request)
        try:
            return await request.done
        except asyncio.CancelledError:
            if request.sent_ns or self._closed:
                raise
            if request in self._waiting:
                self._waiting.remove(request)
            if self._opening:
                self._opening.cancel()  # its SYN may be lost, so the next command opens another one
            raise NotConnected("no connection in time") from None

    def _connect(self) -> None:
        if self._opening is None and not self._closed:
            loop = asyncio.get_running_loop()
            self._opening = loop.create_task(self._open())
            self._opening.add_done_callback(self._finish_connecting)

    async def _open(self) -> "tuple[asyncio.Transport, _Connection]":
        """Opens a connection and logs in. Raises OSError, or ServerError if the login is refused."""
        host, port = await self._find_primary() if self.sentinel else (self.host, self.port)
        transport, connection = await self._dial(host, port)
        try:
            if self.login[1]:
                await self._log_in(connection)
            if self.database:
                await connection.call("SELECT", self.database)
        except BaseException:
            transport.abort()
            raise
        return transport, connection

    async def _dial(self, host: str, port: int) -> "tuple[asyncio.Transport, _Connection]":
        return await dial(lambda: _Connection(self), host, port, self.tls, self.server_name)

    async def _log_in(self, connection: _Connection) -> None:
        user, password = self.login
        try:
            await connection.call("AUTH", *((user, password) if user else (password,)))
        except ServerError as error:
            raise ServerError(without_arguments(error)) from None

    async def _find_primary(self) -> tuple[str, int]:
        """Asks the Sentinel for the primary's address. It logs in only if asked to, since most refuse a login."""
        question = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.sentinel)
        transport, connection = await self._dial(self.host, self.port)
        try:
            try:
                named = await connection.call(*question)
            except ServerError as error:
                if not str(error).startswith("NOAUTH") or not self.login[1]:
                    raise
                await self._log_in(connection)
                named = await connection.call(*question)
        finally:
            transport.abort()
        if not named:
            raise NotConnected(f"this Sentinel watches no service called {self.sentinel}")
        host, port = named[0].decode(), int(named[1])
        self.primary = join_address(host, port)
        return host, port

    def _finish_connecting(self, task: "asyncio.Task[tuple[asyncio.Transport, _Connection]]") -> None:
        """Sends the waiting requests over the new connection, or fails them if it could not be opened."""
        self._opening = None
        waiting = [request for request in self._waiting if not request.done.done()]
        error = None if task.cancelled() else task.exception()
        if task.cancelled():
            if waiting:
                self._connect()
            return
        self._waiting.clear()
        if error is None and task.result()[1].closing:  # by the other side, before the first command
            error = NotConnected(Reason("the connection was closed at once", Cause.CLOSED))
        if error:
            refused = error if isinstance(error, ServerError | WireError) else NotConnected(reason(error))
            for request in waiting:
                request.done.set_exception(refused)
            return
        self._connection = task.result()[1]
        for request in waiting:
            self._connection.send(request)

    def reconnect(self) -> None:
        """Closes an idle connection, so that the next command meets the server that the address leads to now."""
        if self._connection and not self._connection.pending:
            self._connection.end("closed by us")

    def lost(self, connection: _Connection) -> None:
        """Forgets the connection that has ended, so that the next command opens a new one."""
        if self._connection is connection:
            self._connection = None

    def _drop_unusable(self) -> None:
        connection = self._connection
        if connection and connection.closing:
            connection.end(CLOSED_EARLY)
        elif connection and connection.pending:
            oldest = connection.pending[0]
            if oldest.done.done() and oldest.sent_ns < now_ns() - STALE_NS:
                connection.end("no answer for too long")

    async def scan(self, *options: Argument) -> AsyncIterator[list[bytes]]:
        """Yields the keys of the database, one page of SCAN at a time."""
        cursor = b""
        while cursor != b"0":
            cursor, keys = await self.call("SCAN", cursor or 0, *options)
            yield keys

    async def close(self) -> None:
        self._closed = True
        if self._opening:
            self._opening.cancel()
        for request in self._waiting:
            request.done.cancel()
        self._waiting.clear()
        if self._connection:
            self._connection.end("closed by us")


def redis_client(node: Node, address: str = "") -> Redis:
    """Returns a client of the node, or of another `address` of its service."""
    connection = node.connection
    host, port = split_address(address or node.address)
    return Redis(
        host,
        port,
        tls=connection.context(),
        server_name=connection.server_name,
        login=connection.login(),
        database=connection.database,
        sentinel="" if address else connection.sentinel,
    )
