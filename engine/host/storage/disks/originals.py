"""Protects the original of a data directory while a copy takes its place, and replaces it in one step.

The original is immutable (`chattr +i`). So a node that starts without the mount, as after a reboot, can't write to
outdated files. That would leave two versions of its data, and a Raft node would forget its votes.
"""

import array
import ctypes
import fcntl
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

_GET_FLAGS, _SET_FLAGS, _IMMUTABLE = 0x80086601, 0x40086602, 0x10  # ioctl_iflags(2)
_AT_FDCWD, _EXCHANGE = -100, 2  # renameat2(2)


def protect(directory: Path) -> None:
    """Makes the directory and its content immutable. The directory comes first, so `is_protected` also sees an
    interrupted call.
    """
    set_immutable(directory, on=True)
    _set_immutable_below(directory, on=True)


def unprotect(directory: Path) -> None:
    _set_immutable_below(directory, on=False)
    set_immutable(directory, on=False)


def is_protected(directory: Path) -> bool:
    """Returns whether the directory is immutable. Raises OSError if the file system has no such flag."""
    with _open_without_links(directory) as descriptor:
        return bool(_flags(descriptor)[0] & _IMMUTABLE)


def set_immutable(path: Path | str, *, on: bool, folder: int | None = None) -> None:
    with _open_without_links(path, folder) as descriptor:
        flags = _flags(descriptor)
        flags[0] = flags[0] | _IMMUTABLE if on else flags[0] & ~_IMMUTABLE
        fcntl.ioctl(descriptor, _SET_FLAGS, flags)


def exchange(one: Path, other: Path) -> None:
    """Swaps two directories atomically, so that no node can ever find its directory missing."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.renameat2(_AT_FDCWD, os.fsencode(one), _AT_FDCWD, os.fsencode(other), _EXCHANGE):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(one))


def sync(path: Path) -> None:
    with _open_without_links(path) as descriptor:
        os.fsync(descriptor)


def _set_immutable_below(directory: Path, *, on: bool) -> None:
    """Sets or clears the immutable flag of everything in the directory. It follows no links, since the node's user has
    fewer rights than chaosboard.
    """
    for _, folders, files, folder in os.fwalk(directory):
        for name in (*folders, *files):
            with suppress(FileNotFoundError):
                mode = os.lstat(name, dir_fd=folder).st_mode
                if stat.S_ISREG(mode) or stat.S_ISDIR(mode):
                    set_immutable(name, on=on, folder=folder)


def _flags(descriptor: int) -> "array.array[int]":
    flags = array.array("i", [0])
    fcntl.ioctl(descriptor, _GET_FLAGS, flags)
    return flags


@contextmanager
def _open_without_links(path: Path | str, folder: int | None = None) -> Iterator[int]:
    descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=folder)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
