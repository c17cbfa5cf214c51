"""Reads HTTP/1 responses from bytes, and accepts what curl accepts.

Parsers that are made for servers, such as llhttp and h11, refuse headers that curl and browsers read.
"""

import re

from engine.records.causes import Cause, Reason
from engine.wire import CLOSED_EARLY, WANTS_HTTP2, WANTS_TLS, Lost
from engine.wire.http_body import Body, Headers, Response, Skim, words

MAX_HEAD = 300 << 10  # bytes of the headers with those of 1xx responses, as in curl
CLOSED = CLOSED_EARLY
_STATUS = re.compile(rb"HTTP/(1\.[01]|[23](?:\.0)?) +([1-9]\d\d)(?!\d)", re.IGNORECASE)
_END_OF_HEAD = re.compile(rb"\n\r?\n")
_FOLD = re.compile(rb"\r?\n[ \t]+")
_INDENT = re.compile(rb"\n[ \t]")
_LENGTH = re.compile(rb"\+?0*(\d{1,19})")
_CHUNK_SIZE = re.compile(rb"[0-9A-Fa-f]{1,16}(?![0-9A-Fa-f])")
_READ = frozenset(
    b"connection content-encoding content-length content-type location set-cookie transfer-encoding".split()
)


class Reader:
    """Reads one response. `head`: the request was HEAD. `keep`: the header for `Response.by`, in lower case."""

    __slots__ = (
        "_body",
        "_buffer",
        "_chunked",
        "_head",
        "_in_trailer",
        "_keep",
        "_left",
        "_room",
        "_skim",
        "reusable",
    )

    def __init__(self, head: bool = False, keep: bytes = b"", skim: Skim | None = None) -> None:
        self._head, self._keep, self._skim = head, keep, skim
        self._buffer = b""
        self._room = MAX_HEAD
        self._body: Body | None = None
        self._left: int | None = None  # bytes of the body or chunk; None until the close, or between chunks
        self._chunked = self._in_trailer = False
        self.reusable = False  # the connection can take another request after the response

    @property
    def began(self) -> bool:
        return bool(self._buffer or self._body)

    @property
    def in_body(self) -> bool:
        return self._body is not None

    def feed(self, data: bytes) -> Response | None:
        """Parses more bytes, and returns the response once enough of it has arrived. Raises Lost."""
        if self._buffer:
            data, self._buffer = self._buffer + data, b""
        while (body := self._body) is None:
            data = data.lstrip(b"\r\n")  # some servers end the response before with a line break too many
            end = _END_OF_HEAD.search(data, 0, self._room)
            if end is None:
                self._wait_for_head(data)
                return None
            self._room -= end.end()
            self._read_head(data[: end.start()])
            data = data[end.end() :]
        rest = self._read_chunks(body, data) if self._chunked else self._read_plain(body, data)
        if rest is None:
            if response := body.start():
                self.reusable = False
            return response
        if rest.strip():
            self.reusable = False
        return body.end()

    def close(self) -> Response:
        """Returns the response after the server has closed the connection. Raises Lost if it is incomplete."""
        if self._body is None and self._skim and self._buffer.endswith(b"\n"):
            self._read_head(self._buffer[:-1])  # a check needs no empty line after the headers
        self.reusable = False
        if self._body is None:
            raise Lost(CLOSED)
        if self._chunked or self._left:
            raise Lost(Reason(f"{CLOSED} was complete", Cause.CLOSED))
        return self._body.end()

    def _wait_for_head(self, data: bytes) -> None:
        if len(data) >= 5 and data[:5].upper() != b"HTTP/":
            raise _not_http_error(data)
        if len(data) >= self._room:
            raise Lost("the headers of the response are too large")
        self._buffer = data

    def _read_head(self, head: bytes) -> None:
        """Parses the status line and headers, and begins the body, unless the response is an interim one."""
        line = _STATUS.match(head)
        if line is None:
            raise _not_http_error(head)
        status, headers = int(line[2]), self._parse_headers(head)
        if status < 200 and status != 101:
            return
        options = words(values) if (values := headers.get(b"connection")) else ()
        self.reusable = b"close" not in options and (line[1] != b"1.0" or b"keep-alive" in options)
        if self._head or status in (101, 204, 304):
            self._left = 0
            self.reusable &= status != 101 and not self._head  # some servers send a body all the same
        elif values := headers.get(b"transfer-encoding"):
            codings = words(values)
            self._chunked = b"chunked" in codings
            if packed := [coding for coding in codings if coding not in (b"chunked", b"identity")]:
                headers[b"content-encoding"] = [*headers.get(b"content-encoding", ()), *packed]
            self._left = None if self._chunked else _content_length(headers)
        else:
            self._left = _content_length(headers)
        self._body = Body(status, headers, self._left, self._keep, self._skim, head)

    def _parse_headers(self, head: bytes) -> dict[bytes, list[bytes]]:
        if 0 in head:
            raise _unreadable_error("a header contains a null byte")
        if _INDENT.search(head):
            head = _FOLD.sub(b" ", head)
        headers: dict[bytes, list[bytes]] = {}
        for line in head.split(b"\n")[1:]:
            name, colon, value = line.partition(b":")
            if not colon:
                raise _unreadable_error("a header has no colon")
            if (name := name.lower()) in _READ or name == self._keep:
                headers.setdefault(name, []).append(value.strip())
        return headers

    def _read_plain(self, body: Body, data: bytes) -> bytes | None:
        """Adds the data to a body without chunks. Returns what follows the body, or None while it goes on."""
        left = self._left
        if left is not None and len(data) >= left:
            body.add(data[:left])
            return data[left:]
        body.add(data)
        if left is not None:
            self._left = left - len(data)
        return None

    def _read_chunks(self, body: Body, data: bytes) -> bytes | None:
        """Adds chunked data to the body. Returns what follows the body, or None while it goes on. `_left` is 0 before the
        line break that ends a chunk.
        """
        at = 0
        while at < len(data):
            if self._left:
                piece = data[at : at + self._left]
                body.add(piece)
                at, self._left = at + len(piece), self._left - len(piece)
                continue
            end = data.find(b"\n", at)
            if end < 0:
                if len(data) - at > MAX_HEAD:
                    raise _unreadable_error("a chunk has no size")
                self._buffer = data[at:]
                break
            line, at = data[at:end], end + 1
            if self._in_trailer:
                if not line.strip(b"\r"):
                    return data[at:]
            elif self._left == 0:
                if line.strip():
                    raise _unreadable_error("a chunk is longer than its size")
                self._left = None
            elif size := _CHUNK_SIZE.match(line):
                self._left = int(size[0], 16)
                self._in_trailer = not self._left
            else:
                raise _unreadable_error("a chunk has no size")
        return None


def _content_length(headers: Headers) -> int | None:
    """Returns the last Content-Length, or None if there is none or it is impossibly large."""
    length = None
    for value in headers.get(b"content-length", ()):
        number = _LENGTH.match(value)
        if number is None:
            raise _unreadable_error("Content-Length is not a number")
        length = int(number[1]) if len(number[1]) < 19 else None
    return length


def _advice_for_protocol(data: bytes) -> str:
    """Returns advice if the server answers in TLS or HTTP/2, and "" for an unknown protocol."""
    if data[:2] == b"\x15\x03":  # a TLS alert
        return WANTS_TLS
    if data[3:5] == b"\x04\x00":  # HTTP/2's SETTINGS
        return WANTS_HTTP2
    return ""


def _not_http_error(data: bytes) -> Lost:
    return (
        Lost(advice) if (advice := _advice_for_protocol(data)) else _unreadable_error("it has no status line")
    )


def _unreadable_error(why: str) -> Lost:
    return Lost(Reason(f"not an HTTP response: {why}", Cause.OTHER_PROTOCOL))
