"""JSON Lines, one event per line -> columns of events. Lines are parsed one by one only to name an error."""

import json
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any

import numpy as np
import orjson

from engine.garbage import paused
from engine.history.event_block import Block
from engine.history.event_builder import EventBuilder, flat
from engine.history.jsonl_arrow import block, blocks
from engine.history.pairing import Events, bad
from engine.history.source import Data

FIRST_LINE = 1 << 16  # bytes that hold the first line
CHUNK = 1 << 17  # bytes per call of orjson
BLOCK = 1 << 22  # bytes per call of the fast reader
MAX_UNFIT_BLOCKS = 3  # in a row, before the fast reader is given up


def read(data: Data) -> Events:
    """Raises BadInput with the line. Skips an incomplete last line."""
    builder = EventBuilder()
    if _is_document(data):
        return _document(builder, data[:])
    end = _end(data)
    line = 1
    start = 0
    with paused():
        if end > BLOCK:
            line, start = _take_blocks(builder, data, end)
        for chunk in _chunks(data, CHUNK, start, end):
            line = _take(builder, chunk, line)
    return builder.events()


def _is_document(data: Data) -> bool:
    """Is it one array or object with all events, as some tools export them, instead of an event per line?"""
    start = data[:FIRST_LINE].lstrip()
    if start[:1] == b"[":
        return True
    first = start.split(b"\n", 1)[0]
    try:
        event = orjson.loads(first)
    except orjson.JSONDecodeError:
        return first.rstrip() == b"{" or (len(start) == FIRST_LINE and b"\n" not in start)
    return isinstance(event, dict) and flat(event) != [event]


def _document(builder: EventBuilder, data: bytes) -> Events:
    try:
        document = orjson.loads(data)
    except orjson.JSONDecodeError as error:
        line = data.rstrip().count(b"\n", 0, error.pos) + 1
        bad(line, f"is not JSON: {error.msg}; a history is one array, or one event per line")
    events = flat(document)
    builder.take(_lines(data, len(events)), events)
    return builder.events()


def _lines(data: bytes, count: int) -> Sequence[int]:
    """The line of each of `count` events; 1 for all where they are nested."""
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
    """The lines of an export, from which `read` makes the same history."""
    return (orjson.dumps(event) + b"\n" for event in events)


def _end(data: Data) -> int:
    """The position after the last complete line; a line without a line end counts if it is valid JSON."""
    last = data.rfind(b"\n") + 1
    try:
        orjson.loads(data[last:])
    except orjson.JSONDecodeError:
        return last
    return len(data)


def _chunks(data: Data, size: int, start: int, end: int) -> Iterator[bytes]:
    """Parts of about `size` bytes that hold complete lines, without the last line end."""
    while start < end:
        stop = data.find(b"\n", min(start + size, end - 1), end)
        stop = end if stop < 0 else stop
        yield data[start:stop]
        start = stop + 1


def _take_blocks(builder: EventBuilder, data: Data, end: int) -> tuple[int, int]:
    """Takes events by the fast reader, until it fails too often; gives the line and the byte to go on from."""
    line = 1
    position = 0
    unfit = 0
    for chunk, events in blocks(_chunks(data, BLOCK, 0, end)):
        count, fit = _take_block(builder, chunk, line, events)
        line += count
        position += len(chunk) + 1
        unfit = 0 if fit else unfit + 1
        if unfit == MAX_UNFIT_BLOCKS:
            break
    return line, position


def _take_block(builder: EventBuilder, chunk: bytes, line: int, events: Block | None) -> tuple[int, bool]:
    """Gives the number of lines, and whether the fast reader took any.

    Where it fails, each half is tried again, so that one unusual line makes only its surroundings slow.
    """
    if events is not None and builder.take_block(line, events):
        return events.count, True
    middle = chunk.find(b"\n", len(chunk) // 2)
    if len(chunk) <= CHUNK or middle < 0:
        return _take(builder, chunk, line) - line, False
    count = 0
    any_fit = False
    for half in (chunk[:middle], chunk[middle + 1 :]):
        half_count, fit = _take_block(builder, half, line + count, block(half))
        count += half_count
        any_fit |= fit
    return count, any_fit


def _take(builder: EventBuilder, chunk: bytes, line: int) -> int:
    """Gives the number of the line after the chunk."""
    size = chunk.count(b"\n") + 1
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
        except orjson.JSONDecodeError as error:
            bad(number, f"is not JSON: {error}; each line must hold one whole event")
        lines.append(number)
    return lines, events
