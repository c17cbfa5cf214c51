"""Drops the answers on single streams of an HTTP/2 connection."""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

import hpack
from hpack.hpack import decode_integer, encode_integer

from engine.proxy.http2 import frames, headers
from engine.proxy.http2.frames import Frame
from engine.proxy.http2.streams import MAX_ENDED

STATIC = 61  # entries of HPACK's static table
MAX_ENTRIES = 4096  # of the node's table: 128 KiB have room for no more
# The kinds of fields in a header block, by the bits that their first byte leaves for a number (RFC 7541, section 6).
_INDEXED, _ADDED_LITERAL, _SIZE_UPDATE, _LITERAL = 7, 6, 5, 4


@dataclass(slots=True)
class Lost:
    """A stream whose answer is dropped. `answered` is called once, when the node has sent data or its end.

    With `received`, the headers pass, that gets the data, and `answered` is called at the end.
    """

    by: str  # the name of the toxic
    answered: Callable[[], None] | None
    touched: bool = False  # the client misses a frame
    received: Callable[[bytes], None] | None = None
    held: int = 0  # bytes of the node's window that `received` has, and the client has not


class LostAnswers:
    def __init__(self, to_node: Callable[[bytes], None]) -> None:
        self.waiting: dict[int, Lost] = {}  # by the number of the stream at the client
        self._to_node = to_node
        self._reset: deque[int] = deque(maxlen=MAX_ENDED)  # streams of which the client expects no more
        self._table: FrozenTable | None = None  # from the first dropped headers on
        self._block: list[Frame] = []

    def give_up(self, stream: int) -> None:
        """Forgets a stream that the client or the proxy has reset, and gives the node back its held window."""
        self._to_node(frames.window(self.waiting.pop(stream).held))
        self._reset.append(stream)

    def from_node(self, frame: Frame, stream: int) -> bytes:
        """Returns what the client gets of a frame on its `stream`: nothing if the answer is dropped. Raises if it is
        malformed.
        """
        lost, drops = self.waiting.get(stream), stream in self.waiting or stream in self._reset
        if lost and lost.received:
            if frame.kind == frames.DATA and (lost.touched or frames.content(frame)):
                lost.touched, lost.held = True, lost.held + len(frame.raw) - frames.HEAD
                lost.received(frames.content(frame))
                self._note_dropped_frame(stream, frame.ends())
                return b""
            drops = lost.touched
            if frame.ends() and not drops:  # it has no body
                self._note_dropped_frame(stream, True)
                del self.waiting[stream]
        if frame.kind == frames.PUSH_PROMISE and (drops or self._table):
            raise ValueError("server push")
        if frame.kind in (frames.HEADERS, frames.CONTINUATION) and (drops or self._table):
            return self._translate_headers(frame, stream, drops)
        if not drops or frame.kind == frames.WINDOW_UPDATE:  # which the rest of the request may wait for
            return frame.on(stream)
        if frame.kind == frames.DATA:  # bytes that the client does not see must not use up its window
            self._to_node(frames.window(len(frame.raw) - frames.HEAD))
        self._note_dropped_frame(stream, frame.kind == frames.DATA or frame.ends())
        return b""

    def _translate_headers(self, frame: Frame, stream: int, drops: bool) -> bytes:
        self._block.append(frame)
        if sum(len(part.raw) for part in self._block) > headers.MAX_SIZE:
            raise ValueError("too long")
        if not frame.flags & frames.END_HEADERS:
            return b""
        parts, self._block = self._block, []
        self._table = self._table or FrozenTable()
        block = self._table.translate(b"".join(map(frames.fragment, parts)))
        if not drops:
            return frames.headers(stream, self._table.take_updates() + block, parts[0].ends())
        self._note_dropped_frame(stream, parts[0].ends())
        return b""

    def _note_dropped_frame(self, stream: int, is_answer: bool) -> None:
        if lost := self.waiting.get(stream):
            lost.touched = True
            if is_answer and (answered := lost.answered):
                lost.answered = None
                answered()


class FrozenTable:
    """Rewrites the node's header blocks for a client that has missed some (RFC 7541, 2.3.3 and 6).

    The client's table stays as it was. References to its entries get their old numbers, and newer entries are written
    out. So the proxy need not know the table, and decodes no answer before a fault.
    """

    def __init__(self) -> None:
        self._entries: deque[tuple[int | bytes, bytes]] = deque(maxlen=MAX_ENTRIES)  # the newest first
        self._added = 0
        self._sizes: list[int] = []  # of the table, which the client has not heard of

    def take_updates(self) -> bytes:
        """Returns the table size updates to send before the next block: the smallest size and the last one."""
        sizes, self._sizes = self._sizes, []
        return (
            b"".join(_encode_integer(0x20, size, 5) for size in sorted({min(sizes), sizes[-1]}))
            if sizes
            else b""
        )

    def translate(self, block: bytes) -> bytes:
        made, at = [], 0
        while at < len(block):
            bits = _prefix_bits(block[at])
            index, used = decode_integer(block[at : at + 8], bits)
            at += used
            if bits == _SIZE_UPDATE:
                self._sizes.append(index)
                continue
            name, value = self._entry(index)
            if not index:
                name, at = _read_string(block, at)
            if bits != _INDEXED:
                value, at = _read_string(block, at)
            if bits == _ADDED_LITERAL:
                self._entries.appendleft((name, value))
                self._added += 1
            made.append(_encode_field(name, value))
        return b"".join(made)

    def _entry(self, index: int) -> tuple[int | bytes, bytes]:
        """Returns an entry's encoded name and value, or its index at the client and b"" if the client knows it."""
        if index <= STATIC:
            return index, b""
        if index - STATIC > self._added:
            return index - self._added, b""
        if index - STATIC > len(self._entries):
            raise hpack.HPACKError("the table is too large")
        return self._entries[index - STATIC - 1]


def _encode_field(name: int | bytes, value: bytes) -> bytes:
    if isinstance(name, bytes):
        return b"\x10" + name + value
    return _encode_integer(0x10, name, 4) + value if value else _encode_integer(0x80, name, 7)


def _encode_integer(pattern: int, value: int, bits: int) -> bytes:
    encoded = encode_integer(value, bits)
    encoded[0] |= pattern
    return bytes(encoded)


def _read_string(block: bytes, at: int) -> tuple[bytes, int]:
    """Returns the still encoded HPACK string at `at`, including its length prefix, and the offset after it."""
    size, used = decode_integer(block[at : at + 8], 7)
    return block[at : at + used + size], at + used + size


def _prefix_bits(first: int) -> int:
    if first & 0x80:
        return _INDEXED
    if first & 0x40:
        return _ADDED_LITERAL
    return _SIZE_UPDATE if first & 0x20 else _LITERAL
