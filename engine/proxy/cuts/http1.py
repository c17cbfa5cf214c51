"""Cuts the body of one HTTP/1 response, however its bytes arrive.

It reads as leniently as clients do, so that it never cuts a head that one of them accepts.
"""

import re
from collections.abc import Callable
from functools import partial

from engine.proxy import _framing
from engine.proxy.cuts.cut import NO_BODY, Cut
from engine.proxy.cuts.events import Lines
from engine.proxy.loop import Loop

MAX_HEAD = 2**20  # bytes
_INTERIM = re.compile(rb"\s*HTTP/\S+ +1(?!01)\d\d")
_BODILESS = re.compile(rb"\s*HTTP/\S+ +(?:101|204|304)")


class Response:
    """Cuts one response, and calls `begin` when its body starts. One without a body passes whole, and `close` gets
    NO_BODY.
    """

    def __init__(
        self,
        loop: Loop,
        method: str,
        send: Callable[[bytes], None],
        begin: Callable[[], None],
        close: Callable[[str], None],
    ) -> None:
        self._loop, self._method, self._send, self._begin, self._close = loop, method, send, begin, close
        self._rest = b""  # an incomplete head, or an incomplete size of a chunk
        self._cut: Cut | None = None
        self._is_chunked = False
        self._left: int | None = None  # bytes of the body or chunk; None where the close ends the body

    def take(self, data: bytes) -> None:
        data, self._rest = self._rest + data, b""
        while self._cut is None:
            if not (end := _framing.end_of_fields(data)):
                self._rest = data
                return self.end() if len(data) > MAX_HEAD else None
            head, data = data[:end], data[end:]
            self._send(head)
            if not _INTERIM.match(head) and not self._begins_body(head):
                self._send(data)
                return self._close(NO_BODY)
        return self._take_chunks(self._cut, data) if self._is_chunked else self._take_body(self._cut, data)

    def _begins_body(self, head: bytes) -> bool:
        self._is_chunked, self._left = _framing.body_of(head)
        if self._method == "HEAD" or _BODILESS.match(head) or self._left == 0:
            return False
        send = partial(_send_chunk, self._send) if self._is_chunked else self._send
        self._cut = Cut(self._loop, Lines(), send, self._close)
        self._begin()
        return True

    def _take_body(self, cut: Cut, data: bytes) -> None:
        cut.take(data[: self._left])
        if self._left is not None:
            self._left = max(0, self._left - len(data))
        if self._left == 0:
            cut.end()

    def _take_chunks(self, cut: Cut, data: bytes) -> None:
        at = 0
        while at < len(data):
            if not self._left:
                try:
                    chunk = _framing.chunk_at(data, at)
                except _framing.BadChunk:
                    return cut.end()
                if chunk is None:
                    self._rest = data[at:]
                    return None
                at, self._left = chunk
                if not self._left:
                    return cut.end()
            piece = data[at : at + self._left]
            at, self._left = at + len(piece), self._left - len(piece)
            cut.take(piece)
        return None

    def end(self) -> None:
        """Finishes the cut when the server closes, or passes on an incomplete head."""
        if self._cut:
            return self._cut.end()
        self._send(self._rest)
        return self._close(NO_BODY)

    def stop(self) -> None:
        if self._cut:
            self._cut.stop()


def _send_chunk(send: Callable[[bytes], None], data: bytes) -> None:
    """Sends the data as a whole chunk of its own, since some clients pass on only whole chunks."""
    send(b"%x\r\n%s\r\n" % (len(data), data))
