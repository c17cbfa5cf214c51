"""One AMQP 0-9-1 connection with one channel, by aiormq. It never reconnects, and never sends anything twice."""

import asyncio
import logging
import re
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NamedTuple, Self, TypeVar

from engine.wire import (
    CONNECTION_CLOSED,
    WANTS_LOGIN,
    WRONG_PASSWORD,
    Diagnosis,
    Lost,
    NotConnected,
    WireError,
    reason,
)
from engine.wire.dial import open_connection

if TYPE_CHECKING:
    import aiormq

T = TypeVar("T")
HEARTBEAT = 5  # seconds; a broker ends a silent connection after two to three of them
CLOSE_TIMEOUT = 1.0  # seconds
PERSISTENT, TRANSIENT = 2, 1  # delivery modes
# The workload binds its queue here, and the probe publishes here: so the probe checks the queue under test.
CHECKS_EXCHANGE, CHECKS_KEY, CHECK = "amq.direct", "chaosboard", b"check"
QUEUE_PREFIX = "chaosboard."  # of the workload's queue; the time of its creation follows
WRONG_VHOST = Diagnosis("it refuses the virtual host of the service's connection", "database")
NOT_AMQP = "not a response from an AMQP 0-9-1 server"
NO_ROUTE, ACCESS_REFUSED, NOT_FOUND, NOT_ALLOWED = 312, 403, 404, 530  # reply codes
REFUSALS = {ACCESS_REFUSED: "ACCESS_REFUSED", NOT_FOUND: "NOT_FOUND", 406: "PRECONDITION_FAILED"}


class ServerError(WireError):
    """The broker refused a request, which had no effect. `code` is the reply code of AMQP."""

    def __init__(self, text: str, code: int) -> None:
        super().__init__(text)
        self.code = code


class Endpoint(NamedTuple):
    """Without a user, the login is by the client's certificate if `external`, else as guest."""

    host: str
    port: int
    user: str = ""
    password: str = ""
    vhost: str = "/"
    tls: ssl.SSLContext | None = None
    external: bool = False
    heartbeat: int | None = HEARTBEAT  # None leaves it to aiormq


class Channel:
    """Its methods raise ServerError or Lost. After any error or cancellation, the caller aborts it."""

    def __init__(
        self, connection: "aiormq.Connection", channel: Any, transport: asyncio.WriteTransport
    ) -> None:
        self._connection, self._channel, self._transport = connection, channel, transport

    @classmethod
    async def open(cls, endpoint: Endpoint, dial_timeout: float | None = None) -> Self:
        """Opens a channel in confirm mode. Raises NotConnected, or ServerError for a refused login or vhost.

        `dial_timeout` limits the seconds until the host has accepted the connection.
        """
        import aiormq

        logging.getLogger("aiormq").setLevel(logging.CRITICAL)  # it logs each error that it also raises
        try:
            async with asyncio.timeout(dial_timeout):
                reader, writer = await open_connection(endpoint.host, endpoint.port, endpoint.tls)
        except OSError as error:
            raise NotConnected(reason(error)) from None

        class Connected(aiormq.TransportFactory):
            async def create(self, url: Any, **kwargs: Any) -> Any:
                return reader, writer

        connection = aiormq.Connection(_url(endpoint), transport_factory=Connected())
        connection.vhost = endpoint.vhost  # a URL can't hold every name
        try:
            await _await_reply(connection.connect())
            return cls(connection, await _await_reply(connection.channel()), writer.transport)
        except BaseException as error:
            writer.transport.abort()
            if isinstance(error, Lost):
                raise NotConnected(str(error)) from None
            if isinstance(error, ServerError):
                raise ServerError(_diagnosis(error, endpoint), error.code) from None
            raise

    @property
    def is_open(self) -> bool:
        return self._connection.is_opened and not self._channel.is_closed and not self._transport.is_closing()

    async def publish(
        self, exchange: str, key: str, body: bytes, mode: int = TRANSIENT, *, expires: bool = False
    ) -> None:
        """Publishes a message and waits for its confirmation. Raises ServerError (NO_ROUTE) if no queue got it.

        A message that `expires` is dropped when it is first in its queue, unless a consumer waits for it.
        """
        from pamqp.commands import Basic

        properties = Basic.Properties(delivery_mode=mode, expiration="0" if expires else None)
        await _await_reply(
            self._channel.basic_publish(
                body, exchange=exchange, routing_key=key, properties=properties, mandatory=True
            )
        )

    async def take(self, queue: str) -> bytes | None:
        """Takes the queue's first message, or returns None. It is acknowledged only if it is returned."""
        message = await _await_reply(self._channel.basic_get(queue))
        if message.delivery_tag is None:
            return None
        await self._acknowledge(message)
        return bytes(message.body)

    async def consume(self, queue: str, prefetch: int, receive: Callable[[bytes], None]) -> None:
        """From now on, passes each message to `receive`, and then acknowledges it."""

        async def on_message(message: Any) -> None:
            receive(message.body)
            await self._acknowledge(message)

        await _await_reply(self._channel.basic_qos(prefetch_count=prefetch))
        await _await_reply(self._channel.basic_consume(queue, on_message))

    async def _acknowledge(self, message: Any) -> None:
        """Acknowledges a message without waiting, so that no timeout comes before it is recorded."""
        with suppress(RuntimeError):  # the channel is closed, and the message will arrive again
            await self._channel.basic_ack(message.delivery_tag, wait=False)

    async def declare(self, queue: str, *, durable: bool, arguments: dict[str, Any]) -> None:
        await _await_reply(self._channel.queue_declare(queue, durable=durable, arguments=arguments))

    async def bind(self, queue: str, exchange: str, key: str) -> None:
        await _await_reply(self._channel.queue_bind(queue, exchange, key))

    async def unbind(self, queue: str, exchange: str, key: str) -> None:
        await _await_reply(self._channel.queue_unbind(queue, exchange, key))

    async def delete(self, queue: str) -> None:
        await _await_reply(self._channel.queue_delete(queue))

    async def ping(self) -> None:
        """Checks that the broker answers, with a request that involves no queue."""
        await _await_reply(self._channel.basic_qos(prefetch_count=0))

    def abort(self) -> None:
        """Cuts the connection at once. The broker redelivers the unacknowledged messages."""
        self._transport.abort()

    async def close(self) -> None:
        """Closes the channel and the connection gracefully, so that the broker logs no warning."""
        try:
            if self._connection.is_opened:
                with suppress(WireError, TimeoutError):
                    async with asyncio.timeout(CLOSE_TIMEOUT):
                        await _await_reply(
                            self._channel.close()
                        )  # after the acknowledgements that are queued
                        await _await_reply(self._connection.close())
        finally:
            self.abort()


def server_properties(greeting: bytes) -> dict[str, Any]:
    """Returns the broker's product, version and other properties from its first frame. Raises Lost."""
    from pamqp import exceptions, frame

    try:
        return dict(getattr(frame.unmarshal(greeting)[2], "server_properties", {}))
    except exceptions.PAMQPException:
        raise Lost(NOT_AMQP) from None


def _url(endpoint: Endpoint) -> Any:
    from yarl import URL

    mechanism = "external" if endpoint.external and not endpoint.user else "plain"
    query = {"name": "chaosboard", "auth": mechanism}
    if endpoint.heartbeat is not None:
        query["heartbeat"] = str(endpoint.heartbeat)
    url = URL("amqp://broker/").with_query(query)
    return url.with_user(endpoint.user or "guest").with_password(endpoint.password)


def _diagnosis(error: ServerError, endpoint: Endpoint) -> str:
    if error.code == NOT_ALLOWED:
        return WRONG_VHOST.within(after=f": {endpoint.vhost}")
    if error.code == ACCESS_REFUSED:
        return (WRONG_PASSWORD if endpoint.user else WANTS_LOGIN).quoting(str(error).partition(". ")[0])
    return str(error)


async def _await_reply(request: Awaitable[T]) -> T:
    """Awaits a request of aiormq. Raises ServerError or Lost, and ends at once if it is canceled."""

    async def outcome() -> T | WireError:  # it does not raise, since the caller may be gone
        try:
            return await request
        except asyncio.CancelledError:  # aiormq cancels the requests of a closed connection
            return Lost(CONNECTION_CLOSED)
        except Exception as error:  # it also raises RuntimeError, and a bare Exception
            return _translate_error(error)

    answer = await asyncio.shield(outcome())
    if isinstance(answer, WireError):
        raise answer
    return answer


def _translate_error(error: Exception) -> WireError:
    from aiormq import exceptions

    if isinstance(error, exceptions.PublishError):
        return ServerError("the message reached no queue (NO_ROUTE)", NO_ROUTE)
    if isinstance(error, exceptions.DeliveryError):  # a replica or a consumer may have it all the same
        return Lost("the broker did not confirm the message (basic.nack)")
    if isinstance(error, exceptions.AuthenticationError):
        return ServerError(f"the broker offers only the logins {error.args[0]}", ACCESS_REFUSED)
    words = str(error.args[-1]) if error.args else ""
    if isinstance(error, exceptions.InvalidFrameError) and re.search("OpenOk.*Connection.Close", words):
        return ServerError(WRONG_VHOST, NOT_ALLOWED)  # aiormq drops the broker's words
    for code, name in REFUSALS.items():
        if words.startswith(name):
            return ServerError(words, code)
    if isinstance(error, exceptions.ConnectionClosed | exceptions.ChannelClosed) and words != "None":
        return Lost(words)
    cause = error.__cause__  # not its root: aiormq chains errors in a circle
    if isinstance(cause, OSError) and not isinstance(cause, exceptions.AMQPError):
        return Lost(reason(cause))
    return Lost(CONNECTION_CLOSED)
