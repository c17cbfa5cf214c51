"""JSON Lines, one event per line -> columns of events. Lines are parsed one by one only to name an error."""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain, islice
from typing import Any

import numpy as np
import orjson

from engine.history import source
from engine.history.event_block import Block
from engine.history.event_builder import EventBuilder, flatten_events
from engine.history.jsonl_arrow import block, blocks
from engine.history.pairing import Events, refuse_line
from engine.history.source import Data, Pieces
from engine.runtime.garbage import pause_collector

FIRST_LINE = 1 << 16  # bytes from which a first line that is no JSON counts as the start of one value
CHUNK = 1 << 17  # bytes per call of orjson
BLOCK = 1 << 22  # bytes per call of the fast reader
MAX_UNFIT_BLOCKS = 3  # in a row, before the fast reader is given up


def read(data: Data | Pieces) -> Events:
    """Reads the events of a JSON history, skipping an incomplete last line. Raises BadInput with the line."""
    builder = EventBuilder()
    pieces = source.pieces(data)
    start = list(islice(pieces, 3))
    pieces = chain(start, pieces)
    if _is_document(b"".join(start)):
        return _document(builder, _join_pieces(pieces))
    incomplete: list[bytes] = []
    pieces = _complete_lines(pieces, incomplete)
    with pause_collector():
        line = _take_blocks(builder, pieces) if sum(map(len, start)) > BLOCK else 1
        for piece in pieces:
            for chunk in _chunks(piece, CHUNK):
                line = _take_chunk(builder, chunk, line)
    return replace(builder.events(), skipped_line=line if incomplete else 0)


def _is_document(data: bytes) -> bool:
    """Returns whether the data is one array or object with all events, instead of one event per line."""
    first = line[1].rstrip() if (line := re.match(rb"\s*+(.+)", data)) else b""
    if first[:1] == b"[":
        return True
    try:
        event = orjson.loads(first)
    except orjson.JSONDecodeError:
        return first.endswith((b"{", b"[")) or len(first) >= FIRST_LINE
    return isinstance(event, dict) and flatten_events(event) != [event]


def _join_pieces(pieces: Pieces) -> bytes:
    parts = []
    for piece in pieces:
        parts.append(piece)
        if sum(map(len, parts)) > source.MAX_LINE:
            refuse_line(
                1, f"is one JSON value of more than {source.MAX_LINE / 1e6:g} MB. Write one event per line."
            )
    return b"".join(parts)


def _document(builder: EventBuilder, data: bytes) -> Events:
    try:
        document = orjson.loads(data)
    except orjson.JSONDecodeError as error:
        line = data.rstrip().count(b"\n", 0, error.pos) + 1
        refuse_line(line, "is not JSON; a history is one array, or one event per line")
    events = flatten_events(document)
    builder.take(_event_lines(data, len(events)), events)
    return builder.events()


def _event_lines(data: bytes, count: int) -> Sequence[int]:
    """Returns the line of each of `count` events in a JSON array, or 1 for all if they are nested."""
    text = data.decode(errors="replace")
    decode = json.JSONDecoder().raw_decode
    position = text.find("[") + 1
    lines: list[int] = []
    line = 1 + text.count("\n", 0, position)
    with suppress(ValueError, IndexError):
        while len(lines) < count:
            start = position
            while text[start] in ", \t\r\n":
                start += 1
            line += text.count("\n", position, start)
            lines.append(line)
            _, position = decode(text, start)
            line += text.count("\n", start, position)
    return lines if len(lines) == count else [1] * count


def lines(events: Iterable[dict[str, Any]]) -> Iterator[bytes]:
    """Returns the lines of an export, from which `read` makes the same history."""
    return (orjson.dumps(event) + b"\n" for event in events)


def _complete_lines(pieces: Pieces, incomplete: list[bytes]) -> Pieces:
    """Yields the pieces. A last line without an end counts if it is valid JSON, else goes into `incomplete`."""
    for piece in pieces:
        if piece.endswith(b"\n"):
            yield piece
        elif piece.strip():
            try:
                orjson.loads(piece)
            except orjson.JSONDecodeError:
                incomplete.append(piece)
            else:
                yield piece + b"\n"


def _chunks(piece: bytes, size: int) -> Iterator[bytes]:
    """Yields parts of about `size` bytes that hold complete lines, without the last line end."""
    start = 0
    while start < len(piece):
        stop = piece.find(b"\n", min(start + size, len(piece) - 1))
        yield piece[start:stop]
        start = stop + 1


def _take_blocks(builder: EventBuilder, pieces: Pieces) -> int:
    """Reads pieces with the fast reader until it fails too often. Returns the number of the next line."""
    line = 1
    unfit = 0

    def while_they_fit() -> Iterator[bytes]:
        while unfit < MAX_UNFIT_BLOCKS and (piece := next(pieces, None)):
            yield from _chunks(piece, BLOCK)

    for chunk, events in blocks(while_they_fit()):
        if unfit < MAX_UNFIT_BLOCKS:
            count, fit = _take_block(builder, chunk, line, events)
            line += count
            unfit = 0 if fit else unfit + 1
        else:  # read in advance
            line = _take_chunk(builder, chunk, line)
    return line


def _take_block(builder: EventBuilder, chunk: bytes, line: int, events: Block | None) -> tuple[int, bool]:
    """Adds a chunk's events, and returns its number of lines and whether the fast reader took any.

    Where it fails, each half is tried again, so that one unusual line makes only its surroundings slow.
    """
    if events is not None and builder.take_block(line, events):
        return events.count, True
    middle = chunk.find(b"\n", len(chunk) // 2)
    if len(chunk) <= CHUNK or middle < 0 or chunk.isspace():
        return _take_chunk(builder, chunk, line) - line, False
    count = 0
    any_fit = False
    for half in (chunk[:middle], chunk[middle + 1 :]):
        half_count, fit = _take_block(builder, half, line + count, block(half))
        count += half_count
        any_fit |= fit
    return count, any_fit


def _take_chunk(builder: EventBuilder, chunk: bytes, line: int) -> int:
    """Parses a chunk with orjson, adds its events, and returns the number of the line after it."""
    size = chunk.count(b"\n") + 1
    if chunk.isspace():
        return line + size
    try:
        events = orjson.loads(b"[" + chunk.replace(b"\n", b",") + b"]")
    except orjson.JSONDecodeError:
        events = []
    if len(events) == size:
        builder.take(np.arange(line, line + size), events)
    else:
        builder.take(*_one_by_one(chunk, line))
    return line + size


def _one_by_one(chunk: bytes, line: int) -> tuple[list[int], list[Any]]:
    lines = []
    events = []
    for number, text in enumerate(chunk.split(b"\n"), line):
        if not text.strip():
            continue
        try:
            events.append(orjson.loads(text))
        except orjson.JSONDecodeError:
            refuse_line(number, "is not JSON; each line must hold one whole event")
        lines.append(number)
    return lines, events
