"""The text of a history, wherever it lies: in a file, compressed, or in the folder or archive of a Jepsen test."""

import gzip
import re
import zipfile
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from mmap import ACCESS_READ, mmap
from pathlib import Path, PurePosixPath
from typing import Any, NoReturn

from engine.errors import BadInput, Problem
from engine.history import edn

Data = bytes | mmap

NAMES = ("history.edn", "history.jsonl", "history.json", "history.txt", "jepsen.log")  # the best one first
LOG = "jepsen.log"
MAX_UNPACKED = 4 << 30  # bytes
LOG_START = 1 << 20  # bytes of a log that are searched for the model
GZIP, ZIP = b"\x1f\x8b", b"PK\x03\x04"
ENCODINGS = {b"\xff\xfe": "utf-16", b"\xfe\xff": "utf-16", b"\xef\xbb\xbf": "utf-8-sig"}  # by byte-order mark
MODEL = re.compile(rb"#knossos\.model\.\w*Register\s*\{:value (\"[^\"]*\"|[^\s,}]+)")
FIRST_OPERATION = re.compile(rb"\s:(?:invoke|ok)\s")


@contextmanager
def opened(path: Path) -> Iterator[Data]:
    """The contents as UTF-8, without a copy where the file has them as they are. Raises BadInput without a history."""
    path = _file(path)
    if not path.is_file() or not path.stat().st_size:
        yield path.read_bytes()
        return
    with path.open("rb") as file, mmap(file.fileno(), 0, access=ACCESS_READ) as data:
        if data[:2] == GZIP or data[:4] == ZIP:
            yield _as_utf8(_unpacked(path, data[:2] == GZIP))
        elif any(data[: len(mark)] == mark for mark in ENCODINGS):
            yield _as_utf8(data[:])
        else:
            yield data


def _unpacked(path: Path, is_gzip: bool) -> bytes:
    try:
        if is_gzip:
            with gzip.open(path) as stream:
                text = stream.read(MAX_UNPACKED + 1)
        else:
            with zipfile.ZipFile(path) as archive, archive.open(_chosen(path, archive.namelist())) as stream:
                text = stream.read(MAX_UNPACKED + 1)
    except (OSError, EOFError, RuntimeError, zlib.error, zipfile.BadZipFile) as error:
        _refuse(path, f"cannot be unpacked: {error}")
    if len(text) > MAX_UNPACKED:
        _refuse(path, f"has more than {MAX_UNPACKED >> 30} GiB when unpacked; unpack it and cut it in parts")
    return text


def model_value(path: Path) -> tuple[Any] | None:
    """The value that the register of a Jepsen test had at first, by the model in its log; None where none tells."""
    log = _log(_file(path))
    first = FIRST_OPERATION.search(log)  # the results behind it show the model in its last states
    model = MODEL.search(log, 0, first.start() if first else len(log))
    return (next(edn.read(model[1].decode(errors="replace")))[1],) if model else None


def _log(path: Path) -> bytes:
    """The start of the log beside a history, or with it in an archive; empty where there is none."""
    if path.name in NAMES and (path.parent / LOG).is_file():
        with (path.parent / LOG).open("rb") as text:
            return text.read(LOG_START)
    if path.is_file() and zipfile.is_zipfile(path):
        with zipfile.ZipFile(path) as archive:
            for name in archive.namelist():
                if PurePosixPath(name).name == LOG:
                    with archive.open(name) as packed:
                        return packed.read(LOG_START)
    return b""


def _file(path: Path) -> Path:
    """The file itself, or the history in a folder."""
    if not path.is_dir():
        return path
    return path / _chosen(path, [file.relative_to(path).as_posix() for file in path.rglob("*")])


def _chosen(path: Path, names: Sequence[str]) -> str:
    """The history among the files of a folder or archive."""
    for wanted in NAMES:
        same = sorted(name for name in names if PurePosixPath(name).name == wanted)
        if len(same) > 1:
            _refuse(path, f"has {len(same)} histories; name one of them, such as {same[0]}")
        if same:
            return same[0]
    _refuse(path, f"has no history; one is called {', '.join(NAMES[:-1])} or {LOG}")


def _refuse(path: Path, message: str) -> NoReturn:
    raise BadInput([Problem(str(path), message)])


def _as_utf8(data: bytes) -> bytes:
    for mark, encoding in ENCODINGS.items():
        if data.startswith(mark):
            return data.decode(encoding, errors="replace").encode()
    return data
