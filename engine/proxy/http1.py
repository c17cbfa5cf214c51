"""Finds the requests in an HTTP/1.1 stream that passes through the proxy."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from engine.proxy import _framing

MAX_HEAD = 64 * 1024  # bytes
_FIRST = re.compile(rb"([A-Z]+) (\S+) HTTP/1\.[01]\r?\n")
_UPGRADE = re.compile(rb"\nupgrade:", re.IGNORECASE)


class Head(NamedTuple):
    method: str
    path: str  # as it was sent, with the query
    content_type: str = ""  # only set for HTTP/2


def begins(data: bytes) -> bool:
    """Whether `data` begins with the first line of a request."""
    return bool(_FIRST.match(data))


class Requests:
    """Splits a stream at the heads of its requests. Other protocols pass as pieces without a head."""

    def __init__(self) -> None:
        self._rest = b""  # an incomplete head, or an incomplete size of a chunk
        self._left = 0  # bytes that are still missing of the body or chunk
        self._chunked = False
        self._other = False  # not, or no longer, HTTP/1.1

    @property
    def lost(self) -> bool:
        """Whether the rest of the stream is not HTTP/1.1."""
        return self._other

    def cut(self, data: bytes) -> Iterator[tuple[Head | None, bytes]]:
        """Splits `data` into pieces, and yields each request's parsed head with its bytes, or None with other bytes."""
        data, self._rest = self._rest + data, b""
        while data:
            if self._other:
                yield None, data
                return
            if self._left:
                piece, data = data[: self._left], data[self._left :]
                self._left -= len(piece)
                yield None, piece
            elif self._chunked:
                piece, data = self._next_chunk(data)
                if not piece:
                    return
                yield None, piece
            else:
                head, piece, data = self._next_head(data)
                if not piece:
                    return
                yield head, piece

    def end(self) -> bytes:
        """Returns and forgets the incomplete rest of the stream."""
        rest, self._rest = self._rest, b""
        return rest

    def _next_head(self, data: bytes) -> tuple[Head | None, bytes, bytes]:
        """Returns the parsed head at the start of `data`, its bytes, and the rest. An incomplete head is kept for later."""
        end = _framing.end_of_fields(data)
        if end is None and len(data) < MAX_HEAD and _may_begin(data):
            self._rest = data
            return None, b"", b""
        first = _FIRST.match(data) if end else None
        if first is None:
            self._other = True
            return None, data, b""
        head = data[:end]
        self._chunked, length = _framing.body_of(head)
        self._left = length or 0
        self._other = bool(_UPGRADE.search(head)) or first[1] == b"CONNECT"
        return Head(first[1].decode(), first[2].decode("latin-1")), head, data[end:]

    def _next_chunk(self, data: bytes) -> tuple[bytes, bytes]:
        """Splits the size line of the next chunk off `data`, and returns it with the rest."""
        try:
            end = self._read_size(data)
        except _framing.BadChunk:
            self._other = True
            return data, b""
        if end is None:  # the server may wait for the line end of the previous chunk, so that passes now
            self._rest = data.lstrip()
            return data.removesuffix(self._rest), b""
        return data[:end], data[end:]

    def _read_size(self, data: bytes) -> int | None:
        """Returns where the size of a chunk ends, or for the last chunk its trailers; None while they are incomplete."""
        if (chunk := _framing.chunk_at(data)) is None:
            return None
        if chunk.size:
            self._left = chunk.size
            return chunk.start
        end = _framing.end_of_fields(data, chunk.start - 1)
        if end is None and len(data) > MAX_HEAD:
            raise _framing.BadChunk
        self._chunked = end is None
        return end


def _may_begin(data: bytes) -> bool:
    """Whether a request can begin like this: with a method in capitals."""
    word, space, _ = data.partition(b" ")
    return word.isalpha() and word.isupper() and (bool(space) or len(word) < 20)
