"""The parts of HTTP/1.1 that an API server needs: it parses requests and formats answers."""

import json
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any
from urllib.parse import unquote

from engine.proxy import _framing

MAX_HEAD = 64 * 1024  # bytes
MAX_BODY = 16 << 20  # bytes


class BadRequest(Exception):
    def __init__(self, status: HTTPStatus, text: str) -> None:
        super().__init__(text)
        self.status = status


@dataclass(frozen=True)
class Request:
    method: str
    path: str  # decoded, without the query
    headers: dict[str, str]  # names in lower case
    body: bytes
    keep: bool  # the connection stays open


def take_request(received: bytearray) -> Request | None:
    """Takes the first request out of `received`; None while it is incomplete. Raises BadRequest."""
    end = received.find(b"\r\n\r\n")
    if end < 0:
        if len(received) > MAX_HEAD:
            raise BadRequest(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE, "the head is too long")
        return None
    first, *lines = bytes(received[:end]).decode("latin-1").split("\r\n")
    method, target, version = _parse_request_line(first)
    headers = dict(_parse_header(line) for line in lines)
    body = _body(received, end + 4, headers)
    if body is None:
        return None
    content, length = body
    del received[:length]
    path = unquote(target.partition("?")[0])
    connection = headers.get("connection", "").lower()
    keep = "close" not in connection if version == "HTTP/1.1" else "keep-alive" in connection
    return Request(method, path, headers, content, keep)


def _parse_request_line(line: str) -> tuple[str, str, str]:
    words = line.split(" ")
    if len(words) != 3 or not words[0].isalpha() or not words[1].startswith("/"):
        raise BadRequest(HTTPStatus.BAD_REQUEST, "malformed request")
    if words[2] not in ("HTTP/1.1", "HTTP/1.0"):
        raise BadRequest(HTTPStatus.HTTP_VERSION_NOT_SUPPORTED, "unsupported protocol version")
    return words[0], words[1], words[2]


def _parse_header(line: str) -> tuple[str, str]:
    name, colon, value = line.partition(":")
    if not colon or not name or name != name.strip():
        raise BadRequest(HTTPStatus.BAD_REQUEST, "malformed header")
    return name.lower(), value.strip()


def _body(received: bytearray, start: int, headers: dict[str, str]) -> tuple[bytes, int] | None:
    """The body and its end in `received`; None while it is incomplete."""
    if "transfer-encoding" in headers:
        if headers["transfer-encoding"].lower() != "chunked" or "content-length" in headers:
            raise BadRequest(HTTPStatus.BAD_REQUEST, "unsupported transfer encoding")
        return _read_chunked_body(received, start)
    length = headers.get("content-length", "0")
    if not (length.isascii() and length.isdigit()):
        raise BadRequest(HTTPStatus.BAD_REQUEST, "bad Content-Length")
    if len(length) > 12 or int(length) > MAX_BODY:
        raise BadRequest(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "request body too large")
    end = start + int(length)
    return (bytes(received[start:end]), end) if len(received) >= end else None


def _read_chunked_body(received: bytearray, start: int) -> tuple[bytes, int] | None:
    body = bytearray()
    while True:
        try:
            chunk = _framing.chunk_at(received, start)
        except _framing.BadChunk:
            raise BadRequest(HTTPStatus.BAD_REQUEST, "malformed chunked encoding") from None
        if chunk is None:
            return None
        start, size = chunk
        if size + len(body) > MAX_BODY:
            raise BadRequest(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "request body too large")
        end = start + size
        if len(received) < end + 2:
            return None
        if received[end : end + 2] != b"\r\n":
            raise BadRequest(HTTPStatus.BAD_REQUEST, "malformed chunked encoding")
        if not size:
            return bytes(body), end + 2
        body += received[start:end]
        start = end + 2


def answer(status: int, content: Any = None, *, kind: str = "application/json", keep: bool = True) -> bytes:
    """Returns the bytes of an HTTP response. `content` is a text or data for JSON, and None sends no body."""
    body = b"" if content is None else content.encode() if isinstance(content, str) else _json(content)
    lines = [f"HTTP/1.1 {status} {HTTPStatus(status).phrase}"]
    if status != HTTPStatus.NO_CONTENT:
        lines += [f"Content-Type: {kind}", f"Content-Length: {len(body)}"]
    if not keep:
        lines.append("Connection: close")
    return "\r\n".join([*lines, "", ""]).encode() + body


def _json(content: Any) -> bytes:
    return json.dumps(content, separators=(",", ":"), ensure_ascii=False).encode(errors="replace")
