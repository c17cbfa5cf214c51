"""Finds the heads of HTTP/2 frames without keeping their content, also from the middle of a connection."""

from collections.abc import Iterator
from typing import NamedTuple

from engine.proxy.http2 import FRAME_HEADER, PREFACE

_LAST_KIND, _PRIORITY_UPDATE = 9, 16
_USUAL_SIZE = 16_384  # bytes of a frame that every receiver accepts
_HEADERS, _END_HEADERS = 1, 0x4
_OF_CONNECTION = (4, 6, 8)  # SETTINGS, PING, WINDOW_UPDATE


class FrameHead(NamedTuple):
    kind: int
    flags: int
    stream: int
    size: int


class Heads:
    """Reads the frame heads of one direction. After bytes that are no frame, it begins again with the next data."""

    def __init__(self) -> None:
        self._left = 0  # bytes of the current frame
        self._rest = b""  # an incomplete head

    def read(self, data: bytes) -> Iterator[FrameHead]:
        at = len(PREFACE) if data.startswith(PREFACE) else self._left
        data = self._rest + data
        while at + FRAME_HEADER <= len(data):
            head = _head(data, at)
            if head.kind > _LAST_KIND and head.kind != _PRIORITY_UPDATE:
                at = len(data)
                break
            at += FRAME_HEADER + head.size
            yield head
        self._rest, self._left = data[at:], max(0, at - len(data))


def begin(data: bytes) -> bool:
    """Returns whether a client's `data` looks like HTTP/2: the preface, a request, or only connection-level frames."""
    at = 0
    while at + FRAME_HEADER <= len(data) and (head := _head(data, at)).size <= _USUAL_SIZE:
        at += FRAME_HEADER + head.size
        if head.kind == _HEADERS:
            return at <= len(data) and head.stream % 2 == 1 and bool(head.flags & _END_HEADERS)
        if head.kind not in _OF_CONNECTION or head.stream or head.size > 60:
            return False
    return at == len(data) or data.startswith(PREFACE)


def _head(data: bytes, at: int) -> FrameHead:
    size, stream = int.from_bytes(data[at : at + 3], "big"), int.from_bytes(data[at + 5 : at + 9], "big")
    return FrameHead(data[at + 3], data[at + 4], stream, size)
