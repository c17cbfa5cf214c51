"""The bytes of a history, a piece at a time: from a plain file, gzip, or a zip or tar archive."""

import gzip
import io
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import IO, Any

from engine.errors import BadInput, Problem

MAX_UNPACKED = 4 << 30  # bytes
MAX_FILES = 10_000  # in an archive
PIECE = 4_000_000  # bytes that are read at once
SAMPLE = 32_000_000  # bytes of a gzip file that are unpacked to estimate its size
MAX_RATIO = 1032  # of deflate
GZIP, ZIP = b"\x1f\x8b", b"PK\x03\x04"
TAR_HEADER = 512  # bytes
UNREAD = {b"BZh": "bzip2", b"\xfd7zXZ": "xz", b"\x28\xb5\x2f\xfd": "zstd", b"7z\xbc\xaf": "7-Zip"}
DAMAGE = (OSError, EOFError, RuntimeError, ValueError, zlib.error, zipfile.BadZipFile, tarfile.TarError)
Choose = Callable[[Sequence[str]], str | None]


class _Unfit(Exception):
    """Why a packed file is refused."""


def contents(path: Path, choose: Choose, *, archives_only: bool = False) -> Iterator[bytes]:
    """Yields the unpacked file, or the archive member that `choose` names. Raises BadInput as early as it can."""
    with path.open("rb") as file:
        try:
            yield from _contents(file, choose, archives_only)
        except _Unfit as error:
            raise BadInput([Problem(str(path), str(error))]) from None
        except DAMAGE as error:
            raise BadInput([Problem(str(path), f"cannot be unpacked: {error}")]) from None


def _contents(file: io.BufferedReader, choose: Choose, archives_only: bool) -> Iterator[bytes]:
    start = file.peek(TAR_HEADER)
    if packer := next((name for mark, name in UNREAD.items() if start.startswith(mark)), None):
        raise _Unfit(f"is packed with {packer}. Unpack it, or pack it with gzip.")
    if start.startswith(ZIP):
        yield from _read_zip(file, choose)
        return
    stream: Any = _Gzip(file) if start.startswith(GZIP) else file
    header = stream.read(TAR_HEADER)
    if header[257:263] in (b"ustar\0", b"ustar ") and b"\0" in header:
        stream.seek(0)
        yield from _read_tar(stream, choose)
    elif not archives_only:
        yield header + stream.read(PIECE - TAR_HEADER)
        yield from _pieces(stream)


def _pieces(stream: IO[bytes]) -> Iterator[bytes]:
    return iter(partial(stream.read, PIECE), b"")


def _read_zip(file: IO[bytes], choose: Choose) -> Iterator[bytes]:
    """Yields the chosen member. Its stated size may lie, but zipfile never inflates more than that."""
    with zipfile.ZipFile(file) as archive:
        _check_count(len(archive.infolist()))
        if name := choose([name for name in archive.namelist() if not name.endswith("/")]):
            member = archive.getinfo(name)
            _check_size(member.file_size)
            if member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                raise _Unfit("is not packed with deflate. Unpack it first.")
            with archive.open(member) as stream:
                yield from _pieces(stream)


def _read_tar(stream: IO[bytes], choose: Choose) -> Iterator[bytes]:
    with tarfile.open(fileobj=stream, mode="r:") as archive:
        files = []
        for number, member in enumerate(archive, 1):
            _check_count(number)
            _check_size(member.offset_data + member.size)
            files += [member.name] if member.isfile() else []
        if (name := choose(files)) and (chosen := archive.extractfile(name)):
            yield from _pieces(chosen)


class _Sparing:
    """A file that gzip reads at most a thousandth ahead, so that its position tells how much was unpacked."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self.seek = file.seek

    def read(self, size: int) -> bytes:
        return self._file.read(min(size, max(self._file.tell() // 1000, 64)))


class _Gzip:
    """A gzip file that is never unpacked past the limit, nor more than a piece at once.

    Gzip stores the size only modulo 4 GiB, so the size of a large file is estimated from its start.
    """

    def __init__(self, file: IO[bytes]) -> None:
        packed: Any = _Sparing(file) if file.seekable() else file
        self._stream = gzip.GzipFile(fileobj=packed)
        self.tell = self._stream.tell
        if file.seekable():
            size = file.seek(0, io.SEEK_END)
            file.seek(0)
            if size * MAX_RATIO > MAX_UNPACKED and self.seek(SAMPLE) == SAMPLE:
                _check_size(SAMPLE * size // file.tell(), "about ")
            self.seek(0)

    def read(self, size: int) -> bytes:
        if not 0 <= size <= PIECE:
            raise tarfile.ReadError("a header is too large")
        data = self._stream.read(size)
        _check_size(self.tell(), "more than ")
        return data

    def seek(self, position: int) -> int:
        if position < self.tell():
            self._stream.seek(0)
        while self.read(min(position - self.tell(), PIECE)):
            pass
        return self.tell()


def _check_size(size: int, about: str = "") -> None:
    if size > MAX_UNPACKED:
        sizes = f"{about}{size / 2**30:,.1f} GiB, and the limit is {MAX_UNPACKED / 2**30:g} GiB"
        raise _Unfit(f"unpacks to {sizes}. Split the history.")


def _check_count(files: int) -> None:
    if files > MAX_FILES:
        raise _Unfit(f"has more than {MAX_FILES:,} files. Pack only the history.")
