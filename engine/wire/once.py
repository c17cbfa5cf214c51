"""One request on a connection of its own."""

import asyncio
import ssl
from collections.abc import Callable

from engine.wire import CLOSED_EARLY, Lost, NotConnected, reason
from engine.wire.dial import open_connection

MAX_ANSWER = 1 << 20  # bytes


async def ask(
    host: str,
    port: int,
    request: bytes,
    enough: Callable[[bytes], bool] = lambda data: False,
    tls: ssl.SSLContext | None = None,
    greeting: bytes = b"",
) -> bytes:
    """Sends `request` on a new connection, and reads the answer until it is `enough` or the server closes.

    With a `greeting`, TLS begins after the server's first line, which must begin so.
    Raises NotConnected; and Lost if the connection breaks before the first byte, or the answer is too large.
    """
    try:
        reader, writer = await open_connection(host, port, None if greeting else tls)
    except OSError as error:
        raise NotConnected(reason(error)) from None
    try:
        if greeting and tls:
            await _start_tls_after_greeting(reader, writer, greeting, tls, host)
        writer.write(request)
        return await _read_answer(reader, enough)
    finally:
        writer.transport.abort()


async def _start_tls_after_greeting(
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    greeting: bytes,
    tls: ssl.SSLContext,
    host: str,
) -> None:
    try:
        line = await reader.readline()
        if not line.startswith(greeting):
            raise Lost("not a response from a server of this kind")
        await writer.start_tls(tls, server_hostname=host)
    except OSError as error:
        raise NotConnected(reason(error)) from None


async def _read_answer(reader: asyncio.StreamReader, enough: Callable[[bytes], bool]) -> bytes:
    data = b""
    while not enough(data):
        try:
            chunk = await reader.read(65536)
        except OSError as error:
            raise Lost(reason(error)) from None
        if not chunk:
            break
        data += chunk
        if len(data) > MAX_ANSWER:
            raise Lost("the response is too large")
    if not data:
        raise Lost(CLOSED_EARLY)
    return data
