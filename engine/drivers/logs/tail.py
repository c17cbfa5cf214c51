"""Reads what is appended to one regular file, also after it was rotated or truncated."""

import codecs
import ctypes
import os
import re
import stat
import struct
import time
from collections.abc import Iterator
from contextlib import suppress

from engine.drivers.logs.reading import BLOCK, MAX_BACKLOG, Chunk
from engine.runtime.clock import now_ns

Key = tuple[int, int]  # device and inode
CLOCK_TICK = 10_000_000  # ns by which the times of a file may be early
OVERLAP = 64  # bytes that are read again, to notice a file that was truncated and has grown since
_BINARY = re.compile(b"[\0-\x06\x0e-\x1a]")
_AT_FDCWD, _STATX_BTIME = -100, 0x800


def key_of(path: str) -> Key | None:
    """Returns a regular file's device and inode, or None. Reading a pipe or terminal would steal lines."""
    with suppress(OSError):
        if stat.S_ISREG((status := os.stat(path)).st_mode):
            return status.st_dev, status.st_ino
    return None


def created_at(path: str) -> int | None:
    """Returns the file's creation time in epoch ns, or None. It calls statx(2), which Python lacks."""
    statx, answer = getattr(ctypes.CDLL(None), "statx", None), ctypes.create_string_buffer(256)
    if statx is None or statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, answer):
        return None
    known, seconds, nanoseconds = struct.unpack_from("=I76xqI", answer)
    return int(seconds * 10**9 + nanoseconds) if known & _STATX_BTIME else None


class Tail:
    """Reads what is appended to a file. `link` also leads to it, as /proc/PID/fd/1 does. Raises OSError.

    The file is open only during a read: an open file would keep a rollback from unmounting its file system.
    """

    def __init__(self, path: str, link: str, key: Key, *, from_start: bool) -> None:
        self.path, self.link, self.key = path, link, key
        self.is_at_path = key_of(path) == key  # not if it is deleted, or in another mount namespace
        self.is_gone = self.is_binary = False
        self._decoder = codecs.getincrementaldecoder("utf-8-sig")("surrogateescape")
        self._read_at = now_ns()
        file = self._open(link)
        try:
            status = os.fstat(file)
            self.owner, self._offset = status.st_uid, 0 if from_start else status.st_size
            self._last = os.pread(file, min(OVERLAP, self._offset), max(0, self._offset - OVERLAP))
            self._is_within_line = self._last.rstrip(b"\0")[-1:] not in (b"", b"\n", b"\r")
            self._kept = None if status.st_nlink else os.dup(file)  # a deleted file ends with its writer
        finally:
            os.close(file)

    def close(self) -> None:
        if self._kept is not None:
            os.close(self._kept)
            self._kept = None

    def read(self) -> Iterator[Chunk]:
        try:
            data, at, skipped = self._read_appended()
        except OSError as error:
            self.is_gone = isinstance(error, FileNotFoundError)
            return
        for start in range(0, len(data), BLOCK):
            text = self._decoder.decode(data[start : start + BLOCK])
            if self._is_within_line:  # the rest of a line may be the rest of a secret
                _, ended, text = text.partition("\n" if "\n" in text else "\r")
                self._is_within_line = not ended
            yield Chunk(self.path, text, at, 0 if start else skipped)

    def read_end(self, size: int) -> Iterator[Chunk]:
        """Yields the whole lines within the file's last `size` bytes."""
        with suppress(OSError), open(self._reopen(), "rb") as file:
            self._offset = max(0, file.seek(0, os.SEEK_END) - size)
            self._last, self._is_within_line = b"", self._offset > 0
            self._decoder.reset()
        return self.read()

    def _open(self, path: str) -> int:
        """Opens the path. Raises FileNotFoundError if it now leads to another file."""
        file = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY)
        if ((status := os.fstat(file)).st_dev, status.st_ino) != self.key:
            os.close(file)
            raise FileNotFoundError(path)
        return file

    def _reopen(self) -> int:
        if self._kept is not None:
            return os.dup(self._kept)
        for path in (self.link, self.path):
            if key_of(path) == self.key:
                return self._open(path)
        with os.scandir(os.path.dirname(self.path)) as entries:  # it may have been rotated
            self.link = next((e.path for e in entries if key_of(e.path) == self.key), "")
        return self._open(self.link)

    def _read_appended(self) -> tuple[bytes, int, int]:
        """Returns (new bytes, monotonic ns of the last write, estimated number of skipped lines)."""
        file, before = self._reopen(), self._read_at
        try:
            self._read_at, status = now_ns(), os.fstat(file)
            if self._last and os.pread(file, len(self._last), self._offset - len(self._last)) != self._last:
                self._offset, self._last, self._is_within_line = 0, b"", False
                self._decoder.reset()
            if status.st_size <= self._offset:
                return b"", 0, 0
            # A writer that does not append leaves zeros at the start of a truncated file.
            self.is_binary = len(_BINARY.findall(os.pread(file, 512, 0).lstrip(b"\0"))) > 2
            if self.is_binary:
                return b"", 0, 0
            gap = max(0, status.st_size - self._offset - MAX_BACKLOG)
            data = os.pread(file, status.st_size - self._offset - gap, self._offset + gap)
        finally:
            os.close(file)
        self._offset += gap + len(data)
        self._last = ((b"" if gap else self._last) + data[-OVERLAP:])[-OVERLAP:]
        written = now_ns() - (time.time_ns() - status.st_mtime_ns) + CLOCK_TICK
        skipped = gap and max(1, gap * data.count(b"\n", 0, BLOCK) // BLOCK)
        return data, written if before < written < self._read_at else self._read_at, skipped
