"""An HTTP/1.1 client with a small pool of connections, cheap enough for a thousand requests a second.

Requests that find all connections busy wait in one queue, first come, first served. The connection of a request
that was canceled stays busy until the late answer has arrived.
"""

import asyncio
import fcntl
import re
import ssl
import sys
import termios
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import cast

from engine.runtime.clock import NS, now_ns
from engine.wire import Lost, NotConnected, Overload, WireError, reason
from engine.wire.closing import Closing
from engine.wire.dial import dial
from engine.wire.http_body import Response as Response
from engine.wire.http_body import Skim
from engine.wire.http_reader import MAX_HEAD, Reader
from engine.wire.names import ascii_authority, ascii_path

STALE_NS = 2 * NS  # after which the connection of an unanswered canceled request is closed
FULL_STALE_NS = NS // 2  # the same while all connections are busy, so that the end of an outage is seen
EARLY_NS = NS // 2  # after an answer: a server that closes the connection so soon keeps none
_SAFE = (b"GET ", b"HEAD ", b"OPTIONS ")


class ClosedMeanwhile(Lost):
    """The server closed a kept connection without a byte of the answer."""

    is_unread = False  # it had closed the connection before the request arrived


@dataclass(eq=False, slots=True)
class _Exchange:
    data: bytes
    done: "asyncio.Future[Response]"
    reader: Reader
    sent_ns: int = 0


def encode(
    method: str, host: str, path: str, body: bytes = b"", headers: Mapping[str, str] | None = None
) -> bytes:
    """Encodes an HTTP/1.1 request as bytes, which can be sent any number of times."""
    lines = [f"{method} {ascii_path(path) or '/'} HTTP/1.1"]
    lines += [f"{name}: {value}" for name, value in with_usual_headers(host, headers or {}).items()]
    if body or method in ("POST", "PUT", "PATCH"):
        lines.append(f"Content-Length: {len(body)}")
    return "\r\n".join([*lines, "", ""]).encode(errors="surrogateescape") + body


def with_usual_headers(host: str, headers: Mapping[str, str]) -> dict[str, str]:
    """Adds Host, User-Agent and Accept, unless `headers` have them: servers refuse a second Host."""
    given = {name.lower(): value for name, value in headers.items()}
    usual = {"Host": ascii_authority(given.get("host", host)), "User-Agent": "chaosboard", "Accept": "*/*"}
    kept = {name: value for name, value in usual.items() if name == "Host" or name.lower() not in given}
    return kept | {name: value for name, value in headers.items() if name.lower() != "host"}


def is_canceled() -> bool:
    """Returns whether the current task is canceled. Check it after NotSent, which `Http.exchange` raises in place of
    CancelledError.
    """
    task = asyncio.current_task()
    return bool(task and task.cancelling())


class _Connection(asyncio.Protocol):
    """One connection, for one exchange at a time."""

    def __init__(self, pool: "Http") -> None:
        self.pool = pool
        self.transport: asyncio.Transport | None = None
        self.exchange: _Exchange | None = None
        self._greeting = b""  # of a server that speaks first, as HTTP/2 does
        self.answered_ns = 0  # when its latest answer ended
        self.closed = self._is_unread = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)  # uvloop's class does not inherit from it

    def send(self, exchange: _Exchange) -> None:
        assert self.transport is not None
        exchange.sent_ns = now_ns()
        self.exchange = exchange
        if not self.closed:
            self.transport.write(exchange.data)
        if self._greeting:
            greeting, self._greeting = self._greeting, b""
            self.data_received(greeting)
        if self.closed:  # by a server that did not wait for the request
            self.connection_lost(None)

    def data_received(self, data: bytes) -> None:
        exchange = self.exchange
        if exchange is None:
            if not self.answered_ns and len(self._greeting) < MAX_HEAD:
                self._greeting += data
            elif data.strip():
                self._abort()  # such as the rest of a body that is longer than its Content-Length
            return
        try:
            response = exchange.reader.feed(data)
        except Lost as error:
            self._fail_exchange(error)
            return
        if response:
            self._finish(exchange, response)
        elif exchange.done.done() and exchange.reader.in_body:
            self._abort()  # the rest of a canceled request's body may never end

    def _finish(self, exchange: _Exchange, response: Response) -> None:
        """Delivers the response, and returns the connection to the pool or closes it."""
        self.pool.has_kept |= bool(self.answered_ns)
        self.exchange, self.answered_ns = None, now_ns()
        if not exchange.done.done():
            response.took = self.answered_ns - exchange.sent_ns
            exchange.done.set_result(response)
        if exchange.reader.reusable and not self.closed and self.pool.reuses:
            self.pool.free(self)
        else:
            self._abort()

    def _fail_exchange(self, error: Lost) -> None:
        exchange, self.exchange = self.exchange, None
        if exchange and not exchange.done.done():
            exchange.done.set_exception(error)
        self._abort()

    def _abort(self) -> None:
        self.pool.forget(self)
        if self.transport:
            self.transport.abort()

    def eof_received(self) -> None:
        """Notes whether the server closed before the request reached it. Its FIN acknowledges all that did, and Linux
        counts the rest.
        """
        if self.exchange and self.transport and (socket := self.transport.get_extra_info("socket")):
            with suppress(OSError, ValueError):
                left = int.from_bytes(fcntl.ioctl(socket.fileno(), termios.TIOCOUTQ, bytes(4)), sys.byteorder)
                self._is_unread = left >= len(self.exchange.data)

    def connection_lost(self, error: Exception | None) -> None:
        self.closed = True
        if exchange := self.exchange:
            try:
                if error:
                    raise Lost(reason(error))
                self._finish(exchange, exchange.reader.close())
            except Lost as lost:
                meanwhile = ClosedMeanwhile(*lost.args)
                meanwhile.is_unread = self._is_unread
                self._fail_exchange(meanwhile if self.answered_ns and not exchange.reader.began else lost)
        self.pool.lost(self)


@dataclass(eq=False)
class Http(Closing):
    """A pool of connections to one address."""

    host: str
    port: int
    connections: int = 64
    keep: bytes = b""  # the header whose value is `Response.by`, in lower case
    tls: ssl.SSLContext | None = None
    server_name: str = ""  # in the certificate; the host if empty
    has_kept: bool = field(default=False, init=False)  # the server has answered twice on one connection
    reuses: bool = field(default=True, init=False)  # until the server has closed a connection unannounced
    _idle: list[_Connection] = field(default_factory=list, init=False)
    _busy: dict[_Connection, _Exchange] = field(default_factory=dict, init=False)  # the oldest first
    _opening: "dict[asyncio.Task[tuple[asyncio.Transport, _Connection]], None]" = field(
        default_factory=dict, init=False
    )
    _queue: deque[_Exchange] = field(default_factory=deque, init=False)
    _closed: bool = field(default=False, init=False)

    async def request(
        self, method: str, path: str, body: bytes = b"", headers: Mapping[str, str] | None = None
    ) -> Response:
        host = f"{self.host}:{self.port}"
        return await self.exchange(encode(method, host, path, body, headers), head=method == "HEAD")

    async def exchange(self, data: bytes, *, head: bool = False, skim: Skim | None = None) -> Response:
        """Sends an encoded request, and returns the response. Raises WireError.

        If it is canceled before the request was sent, it raises NotSent instead of CancelledError.
        """
        exchange = _Exchange(data, asyncio.get_running_loop().create_future(), Reader(head, self.keep, skim))
        if self._idle:
            self._send(self._idle.pop(), exchange)
        else:
            self._queue.append(exchange)
            self._drop_stale()
            self._open_connections()
        try:
            return await exchange.done
        except asyncio.CancelledError:
            if exchange.sent_ns or self._closed:
                raise
            raise self._withdraw_unsent(exchange) from None

    async def browse(
        self, data: bytes, *, is_calm: bool, head: bool = False, skim: Skim | None = None
    ) -> Response:
        """Sends a request, and repeats it if a kept connection closes before the answer, as browsers do.

        It always repeats one that the server can't have read. Only if `is_calm` says that no fault can be the cause,
        it also repeats one that changes nothing. Each request then gets a new connection, so that none needs a repeat.
        """
        while True:
            try:
                return await self.exchange(data, head=head, skim=skim)
            except ClosedMeanwhile as closed:
                if is_calm and not (closed.is_unread and self.has_kept):
                    self._stop_reuse()
                if not closed.is_unread and not (
                    is_calm and (data.startswith(_SAFE) or await self._reads_only_one(data))
                ):
                    raise

    async def _reads_only_one(self, data: bytes) -> bool:
        """Tests whether the server closes each connection after one answer, in which case it has not read `data`."""
        if self.has_kept:
            return False
        host = re.search(rb"\r\nHost: ([^\r]*)", data)
        other, request = replace(self), encode("GET", host[1].decode(errors="replace") if host else "", "/")
        try:
            await other.exchange(request)
            await other.exchange(request)
        except WireError as error:
            return isinstance(error, ClosedMeanwhile)
        else:
            return not other.reuses
        finally:
            await other.close()

    def _stop_reuse(self) -> None:
        self.reuses = False
        while self._idle:
            if transport := self._idle.pop().transport:
                transport.abort()

    def _withdraw_unsent(self, exchange: _Exchange) -> WireError:
        """Takes a canceled request out of the queue, and returns the error that says why it was never sent."""
        if exchange in self._queue:
            self._queue.remove(exchange)
        if not self._opening:
            return Overload(f"all {self.connections} connections were waiting for answers")
        if len(self._opening) > len(self._queue):
            next(iter(self._opening)).cancel()  # its SYN may be lost, so the next request opens another one
        return NotConnected("no connection in time")

    def _send(self, connection: _Connection, exchange: _Exchange) -> None:
        self._busy[connection] = exchange
        connection.send(exchange)

    def _open_connections(self) -> None:
        """Opens a connection for each waiting request, up to `connections`."""
        if self._closed:
            return
        room = self.connections - len(self._busy) - len(self._idle) - len(self._opening)
        wanted = len(self._queue) - len(self._opening)
        for _ in range(min(room, wanted)):
            loop = asyncio.get_running_loop()
            opening = dial(lambda: _Connection(self), self.host, self.port, self.tls, self.server_name)
            task = loop.create_task(opening)
            self._opening[task] = None
            task.add_done_callback(self._on_dial_done)

    def _on_dial_done(self, task: "asyncio.Task[tuple[asyncio.Transport, _Connection]]") -> None:
        """Puts a new connection to use. If connecting failed, so does the oldest waiting request."""
        del self._opening[task]
        error = None if task.cancelled() else task.exception()
        if task.cancelled():
            self._open_connections()
        elif error:
            if waiting := self._pop_waiting():
                waiting.done.set_exception(NotConnected(reason(error)))
            self._open_connections()
        else:
            self.free(task.result()[1])

    def _pop_waiting(self) -> _Exchange | None:
        """Takes the oldest request that was not canceled from the queue."""
        while self._queue:
            exchange = self._queue.popleft()
            if not exchange.done.done():
                return exchange
        return None

    def free(self, connection: _Connection) -> None:
        """Gives a connection that has become free to the oldest waiting request."""
        self._busy.pop(connection, None)
        if self._closed and connection.transport:
            connection.transport.abort()
        elif waiting := self._pop_waiting():
            self._send(connection, waiting)
        elif not connection.closed:
            self._idle.append(connection)

    def forget(self, connection: _Connection) -> None:
        """Gives no further request to a connection that is closing."""
        if connection in self._idle:
            self._idle.remove(connection)

    def lost(self, connection: _Connection) -> None:
        """Removes a closed connection from the pool. If the server closed it right after its first answer, reuse ends."""
        if not self.has_kept and connection in self._idle and now_ns() < connection.answered_ns + EARLY_NS:
            self._stop_reuse()
        self._busy.pop(connection, None)
        self.forget(connection)
        self._open_connections()

    def _drop_stale(self) -> None:
        """Closes the connections whose canceled requests have been unanswered for too long."""
        limit = now_ns() - (STALE_NS if len(self._busy) < self.connections else FULL_STALE_NS)
        for connection, exchange in list(takewhile(lambda busy: busy[1].sent_ns < limit, self._busy.items())):
            if connection.exchange and exchange.done.done() and connection.transport:
                connection.transport.abort()

    async def close(self) -> None:
        self._closed = True
        for task in list(self._opening):
            task.cancel()
        for connection in [*self._idle, *self._busy]:
            if connection.transport:
                connection.transport.abort()
        for exchange in self._queue:
            exchange.done.cancel()
        self._queue.clear()
