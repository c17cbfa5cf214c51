"""Finds the processes that would be harmed if a directory were replaced by a copy.

It compares inodes, because a container or another mount shows the same files under other paths.
"""

import os
from collections.abc import Iterator
from contextlib import suppress
from enum import Enum
from pathlib import Path
from stat import S_ISDIR
from typing import NamedTuple

from engine.host import processes
from engine.host.storage import mounts

Inode = tuple[int, int]  # the device and the number


class Use(Enum):
    WRITES = "writes to"
    WORKS = "works in"
    MOUNTS = "has a mount of"


_REMEDIES = {
    Use.WRITES: "Stop that process",
    Use.WORKS: "Make that process leave the directory",
    Use.MOUNTS: "Stop that process or remove its mount",
}


class User(NamedTuple):
    pid: int
    use: Use
    mount_point: str = ""

    @property
    def remedy(self) -> str:
        return _REMEDIES[self.use]

    def does(self, directory: Path | str, adverb: str = "") -> str:
        """Describes the use, as in `pid 12 (bash) still works in /data`."""
        where = self.mount_point and f"at {self.mount_point}"
        return " ".join(
            filter(None, [processes.short(self.pid), adverb, self.use.value, str(directory), where])
        )


def users(directory: Path, *, place: Path | None = None) -> list[User]:
    """Returns the processes that write to, work in or have mounted the directory, writers first. Mere readers don't
    count.

    `place` is where the directory is mounted, if it is a copy.
    """
    names = _names_by_inode(directory)
    mount_points: dict[str, str] = {}  # by mount namespace
    found = []
    for pid in (int(entry.name) for entry in Path("/proc").glob("[0-9]*")):
        with suppress(OSError):  # the process has ended, or belongs to another user
            found += [User(pid, use) for use in set(_uses(pid, names))]
            if (namespace := os.readlink(f"/proc/{pid}/ns/mnt")) not in mount_points:
                mount_points[namespace] = _mount_point(pid, names, place or directory)
            if mount_points[namespace]:
                found.append(User(pid, Use.MOUNTS, mount_points[namespace]))
    return sorted(found, key=lambda user: list(Use).index(user.use))


def is_open_for_writing(process: Path, descriptor: str) -> bool:
    """Returns whether a descriptor of `process`, a folder of /proc, is writable. Raises OSError if it was closed."""
    flags = (process / "fdinfo" / descriptor).read_text().partition("flags:")[2].split()[0]
    return int(flags, 8) & os.O_ACCMODE != os.O_RDONLY


def _names_by_inode(directory: Path) -> dict[Inode, str]:
    paths = [str(directory)]
    for folder, folders, files in os.walk(directory):
        paths += [os.path.join(folder, name) for name in (*folders, *files)]
    inodes = ((_inode(path, follow=False), os.path.basename(path)) for path in paths)
    return {inode: name for inode, name in inodes if inode}


def _inode(path: Path | str, *, follow: bool = True) -> Inode | None:
    try:
        status = os.stat(path, follow_symlinks=follow)
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _uses(pid: int, inodes: dict[Inode, str]) -> Iterator[Use]:
    process = Path(f"/proc/{pid}")
    if _inode(process / "cwd") in inodes:
        yield Use.WORKS
    for descriptor in os.listdir(process / "fd"):
        with suppress(OSError):  # the file was closed
            status = os.stat(process / "fd" / descriptor)
            if (status.st_dev, status.st_ino) not in inodes:
                continue
            if is_open_for_writing(process, descriptor):
                yield Use.WRITES
            elif S_ISDIR(status.st_mode) and pid != os.getpid():  # a run looks for logs there
                yield Use.WORKS
    for line in (process / "maps").read_bytes().splitlines():
        addresses, permissions, _ = line.split(b" ", 2)
        if permissions.startswith(b"rw") and permissions.endswith(b"s"):
            start, end = (int(address, 16) for address in addresses.split(b"-"))
            if _inode(process / "map_files" / f"{start:x}-{end:x}") in inodes:
                yield Use.WRITES


def _mount_point(pid: int, names: dict[Inode, str], place: Path) -> str:
    """Returns where the process has mounted the directory or a part of it; "" for nowhere.

    A mount at the directory's own place doesn't count: the kernel passes chaosboard's mount on to other namespaces.
    """
    known = set(names.values())  # other mounts are not touched, since a network file system may hang
    for mount in mounts.table(pid):
        target = Path(f"/proc/{pid}/root{mount.target}")
        if os.path.basename(mount.source) not in known or _inode(target) not in names:
            continue
        if target.name != place.name or _inode(target.parent) != _inode(place.parent):
            return mount.target
    return ""
