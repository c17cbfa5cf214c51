"""The text of a history, wherever it lies: in a file, compressed, or in the folder or archive of a Jepsen test."""

import codecs
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import chain
from mmap import mmap
from pathlib import Path, PurePosixPath
from typing import Any, NoReturn

from engine.errors import BadInput, Problem
from engine.history import edn, packed

Data = bytes | mmap
Pieces = Iterator[
    bytes
]  # of UTF-8: whole lines with Unix ends; a last line without an end is a piece of its own

NAMES = ("history.edn", "history.jsonl", "history.json", "history.txt", "jepsen.log")  # the best one first
LOG = "jepsen.log"
MAX_LINE = 100_000_000  # bytes; also of a history that is one JSON value
LOG_START = 1 << 20  # bytes of a log that are searched for the model
MODEL = re.compile(rb"#knossos\.model\.\w*Register\s*\{:value (\"[^\"]*\"|[^\s,}]+)")
FIRST_OPERATION = re.compile(rb"\s:(?:invoke|ok)\s")


def pieces(source: Path | Data | Pieces) -> Pieces:
    """Yields the text of a history a piece at a time. Raises BadInput if there is none, or past a limit."""
    if isinstance(source, Path):
        path = _history_file(source)
        return _whole_lines(_as_utf8(packed.contents(path, partial(_choose_history, path))))
    if isinstance(source, bytes | mmap):
        return _whole_lines(source[at : at + packed.PIECE] for at in range(0, len(source), packed.PIECE))
    return source


def decode_piece(piece: bytes) -> str:
    """Decodes UTF-8. Invalid bytes become escapes, so that different values stay different."""
    return piece.decode(errors="backslashreplace")


def _as_utf8(blocks: Iterator[bytes]) -> Iterator[bytes]:
    first = next(blocks, b"")
    encoding = json.detect_encoding(first)
    if encoding.startswith("utf-8"):
        yield first.removeprefix(codecs.BOM_UTF8)
        yield from blocks
    else:
        yield from map(str.encode, codecs.iterdecode(chain([first], blocks), encoding, "replace"))


def _whole_lines(blocks: Iterable[bytes]) -> Pieces:
    begun: list[bytes] = []  # the parts of a line whose end is not read yet
    after_return = False
    for raw in blocks:
        block = raw.removeprefix(b"\n") if after_return else raw
        after_return = raw.endswith(b"\r")
        if b"\r" in block:
            block = block.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
        end = block.rfind(b"\n") + 1
        if sum(map(len, begun)) + (block.find(b"\n") if end else len(block)) > MAX_LINE:
            _refuse("history", f"has a line of more than {MAX_LINE / 1e6:g} MB. Write one event per line.")
        if end:
            yield b"".join((*begun, memoryview(block)[:end]))
            begun = []
        begun.append(block[end:])
    if last := b"".join(begun):
        yield last


def model_value(path: Path) -> tuple[Any] | None:
    """Returns `(initial value,)` of a Jepsen register, from the model in the test's log, or None."""
    log = _log(_history_file(path))
    first = FIRST_OPERATION.search(log)  # the results behind it show the model in its last states
    model = MODEL.search(log, 0, first.start() if first else len(log))
    return next(((value,) for _, value in edn.read(decode_piece(model[1]))), None) if model else None


def _log(path: Path) -> bytes:
    """Returns the start of the log beside a history or in its archive, or nothing if there is none."""
    if path.name in NAMES and (path.parent / LOG).is_file():
        with (path.parent / LOG).open("rb") as text:
            return text.read(LOG_START)
    if not path.is_file():  # a pipe is read only once
        return b""

    def log_among(names: Sequence[str]) -> str | None:
        return next((name for name in names if PurePosixPath(name).name == LOG), None)

    return next(packed.contents(path, log_among, archives_only=True), b"")[:LOG_START]


def _history_file(path: Path) -> Path:
    """Returns the path itself, or the history in it if it is a folder."""
    if not path.is_dir():
        return path
    return path / _choose_history(path, [file.relative_to(path).as_posix() for file in path.rglob("*")])


def _choose_history(path: Path, names: Sequence[str]) -> str:
    """Returns the name of the history among the files of a folder or archive."""
    for wanted in NAMES:
        same = sorted(name for name in names if PurePosixPath(name).name == wanted)
        if len(same) > 1:
            _refuse(path, f"has {len(same)} histories; name one of them, such as {same[0]}")
        if same:
            return same[0]
    if len(names) == 1 and not path.is_dir():
        return names[0]
    _refuse(path, f"has no history; the file must be called {', '.join(NAMES[:-1])} or {LOG}")


def _refuse(path: Path | str, message: str) -> NoReturn:
    raise BadInput([Problem(str(path), message)])
