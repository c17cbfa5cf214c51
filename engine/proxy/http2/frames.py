"""Parses and builds HTTP/2 frames."""

from typing import NamedTuple

from hyperframe import frame as frames

DATA, HEADERS, PRIORITY, RST_STREAM = 0, 1, 2, 3
PUSH_PROMISE, GOAWAY, WINDOW_UPDATE, CONTINUATION, PRIORITY_UPDATE = 5, 7, 8, 9, 16
PREFACE = -1  # the kind of the client's first bytes, which are no frame
END_STREAM, END_HEADERS, PADDED = 0x1, 0x4, 0x8  # flags
HEAD = 9  # bytes
MAX_CONTENT = 16_384  # bytes of a frame that every receiver accepts
_STREAM_BITS = 0x7FFFFFFF


class Frame(NamedTuple):
    kind: int
    flags: int
    stream: int
    raw: bytes  # as received, with its header

    def on(self, stream: int) -> bytes:
        """Returns the bytes of this frame with another stream number."""
        if stream == self.stream:
            return self.raw
        return self.raw[:5] + stream.to_bytes(4, "big") + self.raw[HEAD:]

    def ends(self) -> bool:
        """Returns whether this is the sender's last frame on its stream."""
        return self.kind == RST_STREAM or (self.kind in (DATA, HEADERS) and bool(self.flags & END_STREAM))


class Cutter:
    """Splits a stream of bytes into complete frames, after a preface of `first` bytes."""

    def __init__(self, first: int = 0) -> None:
        self._first = first
        self.rest = b""  # an incomplete frame

    def cut(self, data: bytes) -> list[Frame]:
        data = self.rest + data if self.rest else data
        result, start, size = [], 0, len(data)
        if self._first and size >= self._first:
            start, self._first = self._first, 0
            result.append(Frame(PREFACE, 0, 0, data[:start]))
        while not self._first and size - start >= HEAD:
            end = start + HEAD + int.from_bytes(data[start : start + 3], "big")
            if end > size:
                break
            stream = int.from_bytes(data[start + 5 : start + HEAD], "big") & _STREAM_BITS
            result.append(Frame(data[start + 3], data[start + 4], stream, data[start:end]))
            start = end
        self.rest = data[start:]
        return result


def fragment(frame: Frame) -> bytes:
    """The frame's part of a header block. Raises HyperframeError or ValueError."""
    if frame.kind == CONTINUATION:
        return frame.raw[HEAD:]
    read, _ = frames.Frame.parse_frame_header(memoryview(frame.raw[:HEAD]))
    read.parse_body(memoryview(frame.raw[HEAD:]))
    assert isinstance(read, frames.HeadersFrame)
    return read.data


def headers(stream: int, block: bytes, ended: bool) -> bytes:
    pieces = [block[start : start + MAX_CONTENT] for start in range(0, len(block), MAX_CONTENT)] or [b""]
    made: list[frames.Frame] = [frames.HeadersFrame(stream, pieces[0], flags=["END_STREAM"] if ended else [])]
    made += [frames.ContinuationFrame(stream, piece) for piece in pieces[1:]]
    made[-1].flags.add("END_HEADERS")
    return b"".join(frame.serialize() for frame in made)


def content(frame: Frame) -> bytes:
    """Returns the payload of a DATA frame, without its padding."""
    raw = frame.raw
    return raw[HEAD + 1 : len(raw) - raw[HEAD]] if frame.flags & PADDED and len(raw) > HEAD else raw[HEAD:]


def data(stream: int, content: bytes) -> bytes:
    starts = range(0, len(content), MAX_CONTENT)
    return b"".join(frames.DataFrame(stream, content[at : at + MAX_CONTENT]).serialize() for at in starts)


def last_data(stream: int, data: bytes) -> bytes:
    return frames.DataFrame(stream, data, flags=["END_STREAM"]).serialize()


def reset(stream: int, code: int) -> bytes:
    return frames.RstStreamFrame(stream, code).serialize()


def window(size: int) -> bytes:
    """Returns a WINDOW_UPDATE frame that allows `size` more bytes on the connection, or b"" for 0."""
    return frames.WindowUpdateFrame(0, size).serialize() if size else b""


def goaway(frame: Frame, last: int) -> bytes:
    """Returns the bytes of a GOAWAY frame with another last stream."""
    return frame.raw[:HEAD] + last.to_bytes(4, "big") + frame.raw[HEAD + 4 :]


def last_stream_of(goaway: Frame) -> int:
    return int.from_bytes(goaway.raw[HEAD : HEAD + 4], "big") & _STREAM_BITS
