"""The calls to one node. A channel never backs off, since that would lengthen the outages that a run measures."""

import base64
import binascii
import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from weakref import WeakSet

from engine.clients.grpc.replies import PREFIX, Metadata, Reply
from engine.clients.grpc.streams import NotProcessed, Streams
from engine.errors import Refused
from engine.target.connection import Connection
from engine.wire import NotConnected, reason
from engine.wire.dial import dial
from engine.wire.names import ascii_authority

FIXED_HEADERS = {"content-type": "application/grpc", "te": "trailers", "user-agent": "chaosboard"}
NOT_METADATA = {*FIXED_HEADERS, "accept", "connection", "content-length", "host"}


def metadata_of(headers: Iterable[tuple[str, str]]) -> Metadata:
    """Turns headers into gRPC metadata, without HTTP's own. Raises Refused for one that can't be sent."""
    metadata = [(name.lower(), value) for name, value in headers if name.lower() not in NOT_METADATA]
    return [(name, _encode_header_value(name, value)) for name, value in metadata]


def _encode_header_value(name: str, value: str) -> str:
    if not (re.fullmatch(r"[a-z0-9_.-]+", name) and value.isascii() and value.isprintable()):
        raise Refused(f"The header {name} has characters that gRPC can't send.", "Use plain ASCII.")
    if not name.endswith("-bin"):
        return value
    try:
        return base64.b64encode(base64.urlsafe_b64decode(value + "==")).decode().rstrip("=")
    except binascii.Error:
        raise Refused(f"The header {name} is binary.", "Write it in Base64.") from None


class Channel:
    """A connection to one node. Calls name `authority` as their host, unless the connection names another."""

    def __init__(self, host: str, port: int, authority: str, connection: Connection) -> None:
        self._host, self._port = host, port
        roots = os.environ.get("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", "") if connection.tls else ""
        # With `http2`, HTTP/1 clients don't share its TLS context.
        self._connection = replace(connection, http2=True, ca=connection.ca or roots)
        header = {name.lower(): value for name, value in connection.headers.items()}.get("host")
        server_name = connection.server_name if connection.tls else ""
        self._authority = connection.host or header or server_name or authority
        self._current: Streams | None = None
        self._open: WeakSet[Streams] = WeakSet()

    async def call(self, path: str, messages: Sequence[bytes], metadata: Metadata, host: str = "") -> Reply:
        """Makes one gRPC call. Raises WireError, and Refused for a bad certificate file.

        It sends no deadline, which services would pass on in place of their own.
        """
        headers = [
            (":method", "POST"),
            (":scheme", "https" if self._connection.tls else "http"),
            (":path", path),
            (":authority", ascii_authority(host or self._authority)),
            *FIXED_HEADERS.items(),
            *metadata,
        ]
        body = b"".join(PREFIX.pack(False, len(message)) + message for message in messages)
        if self._current:
            with suppress(NotProcessed):
                return await self._current.call(headers, body)
        return await (await self._connect()).call(headers, body)

    async def _connect(self) -> Streams:
        """Opens a new connection, which later calls share, and retires the previous one."""
        if tls := self._connection.context():
            tls.set_alpn_protocols(["h2"])
        try:
            _, streams = await dial(Streams, self._host, self._port, tls, self._connection.server_name)
        except OSError as error:
            raise NotConnected(reason(error)) from None
        self._open.add(streams)
        await streams.wait_until_ready()
        if self._current:
            self._current.retire()
        self._current = streams
        return streams

    async def close(self) -> None:
        for streams in list(self._open):
            streams.close()
