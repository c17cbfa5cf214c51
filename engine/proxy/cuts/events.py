"""Finds where the events of a body end. The body tells its format, since the headers of HTTP/2 are not decoded."""

import re
import zlib
from collections.abc import Iterator

MAX_UNPACKED = 2**22  # bytes that are searched for events
_PACKED = re.compile(rb"\x1f\x8b|\x78[\x01\x9c\xda]")  # gzip or deflate
_SSE = re.compile(rb"(?:\xef\xbb\xbf)?(?:data|event|id|retry)?:")
_JSON_LINE = re.compile(rb"\x1e?\{.*\}", re.DOTALL)


class Events:
    """Finds where the events of a body end. This base finds none, as for bytes that can't be read."""

    def __init__(self) -> None:
        self.ends: list[int] = []  # offsets in the body as it is sent
        self.is_document = True  # a caller can't use a part of it
        self.awaits_first = False  # it is a stream that has sent only keep-alives

    def find(self, body: bytearray) -> None:
        """Adds the ends of new events to `ends`. Call it whenever the body has grown."""


class Messages(Events):
    """Of gRPC."""

    def find(self, body: bytearray) -> None:
        at = self.ends[-1] if self.ends else 0
        while (at := at + 5 + int.from_bytes(body[at + 1 : at + 5], "big")) <= len(body):
            self.ends.append(at)
        self.is_document = len(self.ends) < 2


class Lines(Events):
    """The events of SSE that have data, or else the lines, as of NDJSON."""

    def __init__(self) -> None:
        super().__init__()
        self._at = self._unpacked = 0
        self._zlib = zlib.decompressobj(zlib.MAX_WBITS + 32)
        self._line = self._first = b""
        self._has_data = False

    def find(self, body: bytearray) -> None:
        for text, end in self._texts(body):
            *lines, rest = text.split(b"\n")
            for line in lines:
                if self._ends_event((self._line + line).strip()) and self.ends[-1:] != [end]:
                    self.ends.append(end)
                self._line = b""
            self._line += rest
        start = self._first or self._line.lstrip()
        is_json_stream = len(self.ends) > 1 and _JSON_LINE.fullmatch(start)
        self.is_document = start.startswith((b"{", b"[", b"<")) and not is_json_stream
        self.awaits_first = not (self.ends or self._has_data) and bool(not start or _SSE.match(start))

    def _texts(self, body: bytearray) -> Iterator[tuple[bytes, int]]:
        """Yields the body's new text, decompressed and in parts, each with the body's offset at which it ends."""
        is_packed = _PACKED.match(body)
        while len(body) > max(self._at, 1) and self._unpacked < MAX_UNPACKED:
            start = self._at
            end = start + 1 + start // 4096 if is_packed else body.find(b"\n", start) + 1 or len(body)
            self._at = min(end, len(body))
            text = bytes(body[start : self._at])
            try:
                text = self._zlib.decompress(text) if is_packed else text
            except zlib.error:
                return
            self._unpacked += len(text)
            yield text, self._at

    def _ends_event(self, line: bytes) -> bool:
        self._first = self._first or line
        if not _SSE.match(self._first):
            return bool(line)
        had_data, self._has_data = self._has_data, bool(line) and (self._has_data or line.startswith(b"data"))
        return had_data and not line
