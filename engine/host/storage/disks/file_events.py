"""Reports which processes open and write the files of some file systems, through fanotify(7).

A process that opens a file waits until its event was handled. So even the shortest one can be identified.
The kernel lets all of them go on when the watching process ends.
"""

import ctypes
import os
import select
import struct
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

_CLOEXEC, _CLASS_CONTENT, _UNLIMITED_QUEUE = 0x1, 0x4, 0x10  # of fanotify_init
_ADD, _FILESYSTEM, _AT_FDCWD = 0x1, 0x100, -100  # of fanotify_mark
_CLOSE_WRITE, _OPEN_PERM, _ALLOW = 0x8, 0x10000, 0x1
_EVENT, _RESPONSE = struct.Struct("=8xQii"), struct.Struct("=iI")
BATCH = 64  # events in one read; each takes a file descriptor


class FileEvent(NamedTuple):
    pid: int
    device: int
    has_written: bool  # it closed a file that was open for writing; otherwise it is opening one


class FileEvents:
    def __init__(self, places: Sequence[Path]) -> None:
        """Begins to watch the file systems at `places`. Raises OSError if the kernel has no permission events."""
        libc = ctypes.CDLL(None, use_errno=True)
        flags = _CLOEXEC | _CLASS_CONTENT | _UNLIMITED_QUEUE
        self._group = _raise_on_failure(libc.fanotify_init(flags, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC))
        mask = ctypes.c_uint64(_OPEN_PERM | _CLOSE_WRITE)
        try:
            for place in places:
                _raise_on_failure(
                    libc.fanotify_mark(self._group, _ADD | _FILESYSTEM, mask, _AT_FDCWD, bytes(place))
                )
        except OSError:
            self.close()
            raise

    def read(self, timeout: float) -> Iterator[FileEvent]:
        """Yields the next events, and lets each waiting process open its file afterwards. Raises OSError if a file system
        was shut down.
        """
        if not select.select([self._group], [], [], timeout)[0]:
            return
        for mask, file, pid in _EVENT.iter_unpack(os.read(self._group, BATCH * _EVENT.size)):
            try:
                yield FileEvent(pid, os.fstat(file).st_dev, bool(mask & _CLOSE_WRITE))
                if mask & _OPEN_PERM:
                    os.write(self._group, _RESPONSE.pack(file, _ALLOW))
            finally:
                os.close(file)

    def close(self) -> None:
        os.close(self._group)


def _raise_on_failure(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
