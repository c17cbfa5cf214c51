"""The fast path for JSON Lines: Arrow's readers on all cores, for events of the usual fields and types.

It gives None for lines that are unusual in any way; `jsonl` then reads them and names what is wrong.
"""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import numpy as np
import orjson

from engine.history import jsonl_csv
from engine.history.event_block import EITHER, NUMBERS, TEXTS, Block, Column, numbers_of, one_chunk, texts_of

MAX_AHEAD = 4  # blocks that are read in advance
SAMPLE_LINES = 64  # from which the types of keys and values are told
NEWLINE, OPENS, CLOSES = b"\n{}"


def blocks(chunks: Iterable[bytes]) -> Iterator[tuple[bytes, Block | None]]:
    """Yields each chunk of lines with its events, parsed in threads. The chunks lack their last line end."""
    with ThreadPoolExecutor() as pool:
        pending: deque[Any] = deque()
        for chunk in chunks:
            pending.append((chunk, pool.submit(block, chunk)))
            if len(pending) > MAX_AHEAD:
                first, events = pending.popleft()
                yield first, events.result()
        for first, events in pending:
            yield first, events.result()


def block(chunk: bytes) -> Block | None:
    import pyarrow as pa
    from pyarrow import json

    count = _count_plain_lines(chunk)
    sample = chunk[: 1 << 14].split(b"\n", SAMPLE_LINES)[:-1]
    kinds = _kinds(sample)
    if kinds is None or not count:
        return None
    if events := jsonl_csv.block(chunk, count, sample, kinds):
        return events
    types = [*((name, pa.int64()) for name in NUMBERS), *((name, pa.utf8()) for name in TEXTS)]
    types += [(name, pa.utf8() if kind is str else pa.int64()) for name, kind in kinds.items()]
    parse = json.ParseOptions(explicit_schema=pa.schema(types), unexpected_field_behavior="ignore")
    read = json.ReadOptions(use_threads=False, block_size=len(chunk) + 1)
    try:
        table = json.read_json(pa.BufferReader(chunk), read, parse)
    except (pa.ArrowInvalid, pa.ArrowNotImplementedError):
        return None
    if table.num_rows != count:
        return None
    return Block.of(count, {name: _column(table.column(name)) for name, _ in types})


def _column(chunks: Any) -> Column | None:
    import pyarrow as pa

    array = one_chunk(chunks)
    return numbers_of(array) if pa.types.is_integer(array.type) else texts_of(array.dictionary_encode())


def _count_plain_lines(chunk: bytes) -> int:
    """Counts the lines, or returns 0 unless each begins with {, ends with }, and is ASCII without escapes.

    If Arrow finds as many values as there are such lines, every line holds exactly one.
    """
    if not chunk.startswith(b"{") or not chunk.isascii() or b"\\" in chunk:
        return 0
    characters = np.frombuffer(chunk, np.uint8)
    ends = np.flatnonzero(characters == NEWLINE)
    edges = (characters[0], characters[-1]) == (OPENS, CLOSES)
    fit = edges and (characters[ends - 1] == CLOSES).all() and (characters[ends + 1] == OPENS).all()
    return len(ends) + 1 if fit else 0


def _kinds(lines: Sequence[bytes]) -> dict[str, type] | None:
    """Returns the type of keys and of values, str or int, or None if they are mixed or something else."""
    try:
        events = [orjson.loads(line) for line in lines]
        types = {name: {type(event.get(name)) for event in events} - {type(None)} for name in EITHER}
    except (orjson.JSONDecodeError, AttributeError):
        return None
    if any(kinds not in (set(), {int}, {str}) for kinds in types.values()):
        return None
    return {name: next(iter(kinds), int) for name, kinds in types.items()}
