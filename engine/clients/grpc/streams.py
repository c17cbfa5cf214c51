"""One HTTP/2 connection, with a stream for each gRPC call."""

import asyncio
import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from typing import cast

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import H2Error
from h2.settings import SettingCodes
from hyperframe.exceptions import HyperframeError
from hyperframe.frame import Frame, GoAwayFrame, SettingsFrame

from engine.clients.grpc import replies
from engine.clients.grpc.replies import Metadata, Reply
from engine.records.causes import Cause, Reason
from engine.wire import CLOSED_EARLY, Lost, NotConnected, WireError, reason
from engine.wire.http_body import MAX_BODY

NO_GRPC = "it accepts connections, but does not answer in gRPC"
FRAME_HEADER = 9  # bytes
WINDOW = 4 << 20  # bytes that the server may send ahead


class NotProcessed(NotConnected):
    """The server guarantees that it has not started the call."""

    def __init__(self) -> None:
        super().__init__("it accepts connections, but refuses new calls")


@dataclass
class Stream:
    unsent: memoryview | None  # None once the whole request is sent
    outcome: asyncio.Future[Reply | WireError] = field(default_factory=asyncio.Future)
    headers: list[tuple[str, str]] = field(default_factory=list)
    body: bytearray = field(default_factory=bytearray)

    def end(self, outcome: Reply | WireError) -> None:
        self.unsent = None
        if not self.outcome.done():
            self.outcome.set_result(outcome)


class Streams(asyncio.Protocol):
    def __init__(self) -> None:
        # Validation would drop the connection over an error message that ends with a space.
        self._h2 = H2Connection(H2Configuration(validate_inbound_headers=False))
        self._handshake: asyncio.Future[str] = asyncio.Future()  # why it failed, or ""
        self._streams: dict[int, Stream] = {}
        self._received = bytearray()
        self._is_retired = False

    async def wait_until_ready(self) -> None:
        """Waits for the HTTP/2 handshake. If it fails, closes the connection and raises NotConnected."""
        try:
            if why := await self._handshake:
                raise NotConnected(why)
        except BaseException:
            self.close()
            raise

    @property
    def accepts_calls(self) -> bool:
        return (
            not self._is_retired
            and len(self._streams) < self._h2.remote_settings.max_concurrent_streams
            and self._h2.highest_outbound_stream_id < self._h2.HIGHEST_ALLOWED_STREAM_ID
        )

    async def call(self, headers: Metadata, body: bytes) -> Reply:
        """Sends one call on a new stream, and returns its reply. Raises NotProcessed or Lost."""
        if not self.accepts_calls:
            raise NotProcessed
        number = self._h2.get_next_available_stream_id()
        self._h2.send_headers(number, headers)
        stream = self._streams[number] = Stream(memoryview(body))
        try:
            self._send_body(number, stream)
            self._flush()
            outcome = await stream.outcome
        except asyncio.CancelledError:
            self.retire()  # as in HTTP/1, the next request does not wait on the same connection
            raise
        finally:
            del self._streams[number]
            with suppress(H2Error):  # the stream has usually ended already
                self._h2.reset_stream(number, ErrorCodes.CANCEL)
            self._flush()
        if isinstance(outcome, WireError):
            raise outcome
        return outcome

    def retire(self) -> None:
        """Accepts no new calls, and closes the connection after the last open one."""
        self._is_retired = True
        self._flush()

    def close(self, why: str = CLOSED_EARLY) -> None:
        self._is_retired = True
        self._transport.abort()
        for stream in self._streams.values():
            stream.end(Lost(why))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._h2.initiate_connection()
        self._h2.update_settings({SettingCodes.ENABLE_PUSH: 0, SettingCodes.INITIAL_WINDOW_SIZE: WINDOW})
        self._h2.increment_flow_control_window(WINDOW)
        self._flush()

    def connection_lost(self, exc: Exception | None) -> None:
        self._end_handshake(reason(exc) if isinstance(exc, ssl.SSLError) else Reason(NO_GRPC, Cause.CLOSED))
        self.close()

    def data_received(self, data: bytes) -> None:
        self._received += data
        try:
            self._read_frames()
            for number, stream in self._streams.items():
                self._send_body(number, stream)
        except (H2Error, HyperframeError):
            self._end_handshake(NO_GRPC)
            self.close("the response is not valid HTTP/2")
        self._flush()

    def _end_handshake(self, why_failed: str = "") -> None:
        if not self._handshake.done():
            self._handshake.set_result(why_failed)

    def _read_frames(self) -> None:
        """Passes complete frames to h2, except GOAWAY, after which h2 would reject the last answers."""
        while len(self._received) >= FRAME_HEADER:
            frame, length = Frame.parse_frame_header(memoryview(self._received[:FRAME_HEADER]))
            if not (self._handshake.done() or isinstance(frame, SettingsFrame)):
                raise H2Error("HTTP/2 begins with the server's settings")
            if len(self._received) < (end := FRAME_HEADER + length):
                return
            data = bytes(self._received[:end])
            del self._received[:end]
            if isinstance(frame, GoAwayFrame):
                frame.parse_body(memoryview(data)[FRAME_HEADER:])
                self._drain(frame.last_stream_id)
                continue
            for event in self._h2.receive_data(data):
                self._handle(event)
            self._end_handshake()

    def _drain(self, last_processed: int) -> None:
        """Retires the connection after GOAWAY, and ends the calls that the server has not started."""
        self._is_retired = True
        for number, stream in self._streams.items():
            if number > last_processed:
                stream.end(NotProcessed())

    def _handle(self, event: events.Event) -> None:
        if not (stream := self._streams.get(getattr(event, "stream_id", 0))):
            return
        match event:
            case events.ResponseReceived() | events.TrailersReceived():
                stream.headers += [(_text(name), _text(value)) for name, value in event.headers]
            case events.DataReceived():
                self._h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
                stream.body += event.data
                if len(stream.body) > MAX_BODY:
                    stream.end(Lost(replies.TOO_LARGE))
            case events.StreamEnded():
                try:
                    stream.end(replies.reply_from_response(stream.headers, bytes(stream.body)))
                except Lost as error:
                    stream.end(error)
            case events.StreamReset(error_code=ErrorCodes.REFUSED_STREAM):
                stream.end(NotProcessed())
            case events.StreamReset():
                stream.end(replies.reply_from_reset(event.error_code))

    def _send_body(self, number: int, stream: Stream) -> None:
        """Sends as much as the server's flow control allows."""
        while stream.unsent is not None:
            room = min(self._h2.local_flow_control_window(number), self._h2.max_outbound_frame_size)
            if room <= 0:
                return
            piece, rest = stream.unsent[:room], stream.unsent[room:]
            self._h2.send_data(number, bytes(piece), end_stream=not rest)
            stream.unsent = rest or None

    def _flush(self) -> None:
        if (data := self._h2.data_to_send()) and not self._transport.is_closing():
            self._transport.write(data)
        if self._is_retired and not self._streams:
            self.close()


def _text(data: bytes) -> str:
    return " ".join(data.decode(errors="replace").splitlines())
