"""Reads the messages and the status of a gRPC call from its HTTP/2 response."""

import struct
import zlib
from collections.abc import Iterator, Sequence
from enum import Enum
from http.client import responses
from typing import NamedTuple
from urllib.parse import unquote

from h2.errors import ErrorCodes

from engine.wire import Lost
from engine.wire.http_body import MAX_BODY

Metadata = Sequence[tuple[str, str]]  # binary values are in Base64
PREFIX = struct.Struct(">?I")  # of each message: whether it is compressed, and its length
TOO_LARGE = f"the response has more than {MAX_BODY >> 20} MiB"
GZIP_OR_DEFLATE = zlib.MAX_WBITS | 32


class Code(Enum):
    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


BY_NUMBER = {str(code.value): code for code in Code}
# gRPC specifies both tables for responses without `grpc-status`, such as the error page of a proxy.
BY_HTTP_STATUS = {
    400: Code.INTERNAL,
    401: Code.UNAUTHENTICATED,
    403: Code.PERMISSION_DENIED,
    404: Code.UNIMPLEMENTED,
    **dict.fromkeys((429, 502, 503, 504), Code.UNAVAILABLE),
}
BY_RESET: dict[int, Code] = {
    ErrorCodes.CANCEL: Code.CANCELLED,
    ErrorCodes.ENHANCE_YOUR_CALM: Code.RESOURCE_EXHAUSTED,
    ErrorCodes.INADEQUATE_SECURITY: Code.PERMISSION_DENIED,
}


class Reply(NamedTuple):
    code: Code
    details: str
    messages: Sequence[bytes] = ()
    metadata: Metadata = ()

    @property
    def summary(self) -> str:
        return f"{self.code.name}: {self.details}" if self.details else self.code.name


def reply_from_reset(error_code: int) -> Reply:
    return Reply(
        BY_RESET.get(error_code, Code.INTERNAL), f"the call was reset with HTTP/2 error {error_code:d}"
    )


def reply_from_response(headers: Metadata, body: bytes) -> Reply:
    """Parses a response, whose `headers` include the trailers. Raises Lost if it is too large."""
    fields = dict(headers)
    metadata = [(name, value) for name, value in headers if not name.startswith(":")]
    if "grpc-status" not in fields:
        text = fields.get(":status", "")
        status = int(text) if len(text) == 3 and text.isdecimal() else 0
        line = f"HTTP {status} {responses.get(status, '')}".strip()
        return Reply(BY_HTTP_STATUS.get(status, Code.UNKNOWN), f"{line} without a gRPC status", (), metadata)
    code = BY_NUMBER.get(fields["grpc-status"], Code.UNKNOWN)
    try:
        messages = list(_split_messages(body)) if code is Code.OK else []
    except (EOFError, struct.error, zlib.error):
        return Reply(Code.INTERNAL, "a message is incomplete or has an unknown compression", (), metadata)
    return Reply(code, unquote(fields.get("grpc-message", "")), messages, metadata)


def _split_messages(body: bytes) -> Iterator[bytes]:
    end, room = 0, MAX_BODY
    while end < len(body):
        is_compressed, length = PREFIX.unpack_from(body, end)
        end += PREFIX.size + length
        message, is_complete = body[end - length : end], end <= len(body)
        if is_compressed and is_complete:
            inflater = zlib.decompressobj(GZIP_OR_DEFLATE)
            message = inflater.decompress(message, room + 1)
            is_complete = inflater.eof
        if (room := room - len(message)) < 0:
            raise Lost(TOO_LARGE)
        if not is_complete:
            raise EOFError
        yield message
