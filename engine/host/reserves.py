"""Memory and disk space that faults must leave free, so that this host and chaosboard keep running."""

import math
import os
import stat
from collections.abc import Sequence
from pathlib import Path

import psutil

from engine import state
from engine.errors import EngineError, Refused, Unreachable
from engine.host.control_groups import cgroups, hierarchies

MEMORY_SHARE, MIN_MEMORY = 0.10, 256 * 2**20
CONTAINER_SHARE, MIN_CONTAINER = 0.05, 8 * 2**20  # of the memory limit of a container
DISK_SHARE, MIN_DISK = 0.01, 256 * 2**20
MIN_STATE = 64 * 2**20  # bytes free on the disk of the state directory, below which no fault is injected
MIN_RUN = 4 * 2**20  # bytes free there, below which a run ends
IN_MEMORY = {"tmpfs", "ramfs"}


def memory_available(*, whole_host: bool = False) -> int:
    """The bytes that this process can allocate without swapping; within its control groups, unless `whole_host`."""
    available = int(psutil.virtual_memory().available)
    try:
        left = None if whole_host else hierarchies.memory_left()
    except EngineError:
        left = None
    return available if left is None else min(available, left)


def memory_reserve() -> int:
    """The bytes of memory that always remain available: a tenth, at least 256 MiB."""
    return max(int(psutil.virtual_memory().total * MEMORY_SHARE), MIN_MEMORY)


def container_spare(groups: Sequence[str]) -> float:
    """The bytes that a fault may still take in the control groups of a container; negative where it must give back.

    A twentieth of each limit remains, at least 8 MiB: at the limit, the kernel may kill every process of the group.
    """
    limited = [room for room in cgroups.memory_rooms(groups) if room.limit < psutil.virtual_memory().total]
    return min((r.left - max(r.limit * CONTAINER_SHARE, MIN_CONTAINER) for r in limited), default=math.inf)


def refuse_memory(size: float, taken: float = 0.0, *, whole_host: bool = False) -> None:
    """Raises Refused where allocating `size` bytes, besides `taken` by other faults, would leave too little."""
    available = memory_available(whole_host=whole_host) - taken
    if available - size < memory_reserve():
        raise Refused(
            f"Can't use up {about(size)} of memory: this host has {about(available)} available, and "
            f"{about(memory_reserve())} must remain free (10% of its memory, at least 256 MiB).",
            "Use a smaller size.",
        )


def directory(path: str) -> Path:
    """Returns `path` as a Path after checking that it is an absolute, writable directory. Raises Refused or Unreachable."""
    folder = Path(path)
    if not folder.is_absolute():
        raise Refused(f"{path} is not an absolute path.", "Enter an absolute path, such as /var/lib/data.")
    try:
        if not stat.S_ISDIR(folder.stat().st_mode):
            raise Refused(f"{path} is not a directory.")
    except OSError as error:
        raise Unreachable(f"The directory {path} can't be found: {error.strerror}.") from None
    if not os.access(folder, os.W_OK | os.X_OK):
        raise Refused(
            f"The directory {path} cannot be written.",
            "Choose another directory, or run chaosboard as its owner.",
        )
    return folder


def disk_free(path: Path) -> int:
    """The bytes that a program without privileges could still write."""
    disk = os.statvfs(path)
    return disk.f_bavail * disk.f_frsize


def disk_reserve(path: Path) -> int:
    """The bytes that must remain free there: 1 %, at least 256 MiB, where chaosboard keeps its state; else 0."""
    if not _same_disk(path, _nearest_existing(state.root())):
        return 0
    disk = os.statvfs(path)
    return max(int(disk.f_blocks * disk.f_frsize * DISK_SHARE), MIN_DISK)


def refuse_disk(path: Path, size: float) -> None:
    """Raises Refused where writing `size` bytes to `path` would leave too little disk space."""
    free, kept = disk_free(path), disk_reserve(path)
    if size > free:
        raise Refused(f"{about(size)} do not fit into {path}: {about(free)} are free.", "Use a smaller size.")
    if free - size < kept:
        raise Refused(
            f"{path} shares a file system with chaosboard's state, so {about(kept)} must remain free "
            f"(1%, at least 256 MiB). Only {about(free)} are free now.",
            "Use a smaller size, or choose a directory on another file system.",
        )
    if is_in_memory(path):
        refuse_memory(size)


def container_room(pid: int, directory: int) -> tuple[int, int]:
    """Returns the free bytes in an open directory of the container of `pid`, and how many must stay free.

    Its own layer is on the disk of all containers, which is never filled; nor is the memory of the host.
    """
    disk, layer = os.fstatvfs(directory), os.statvfs(f"/proc/{pid}/root")
    free, total = disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize
    device = os.fstat(directory).st_dev
    mounts = [line.split() for line in Path(f"/proc/{pid}/mountinfo").read_text().splitlines()]
    kinds = {m[m.index("-") + 1] for m in mounts if m[2] == f"{os.major(device)}:{os.minor(device)}"}
    if kinds & IN_MEMORY:
        return free, max(0, free - max(0, memory_available() - memory_reserve()))
    if (disk.f_blocks, disk.f_files) == (layer.f_blocks, layer.f_files):
        return free, max(int(total * DISK_SHARE), MIN_DISK)
    return free, 0


def why_state_disk_full(root: Path) -> str:
    """Why no fault may be injected with the state directory `root`: its disk is almost full; "" where there is room."""
    free = disk_free(_nearest_existing(root))
    if free >= MIN_STATE:
        return ""
    return f"Only {about(free)} are free on the disk of {root}. chaosboard needs {about(MIN_STATE)} free to inject a fault."


def is_in_memory(path: Path) -> bool:
    """Returns whether `path` is on a file system in memory, such as tmpfs."""
    return _file_system_of(path)[1] in IN_MEMORY


def _same_disk(path: Path, other: Path) -> bool:
    """Whether two paths share disk space, as volumes of one btrfs do although their device numbers differ."""
    device = _file_system_of(path)[0]
    shared = device.startswith("/dev/") and device == _file_system_of(other)[0]
    return shared or path.stat().st_dev == other.stat().st_dev


def _file_system_of(path: Path) -> tuple[str, str]:
    """The device and the kind of the file system that holds `path`: `/dev/vda`, `ext4`."""
    where = Path(os.path.realpath(path))
    holding = [p for p in psutil.disk_partitions(all=True) if where.is_relative_to(p.mountpoint)]
    if not holding:
        return "", ""
    deepest = max(len(p.mountpoint) for p in holding)
    partition = [p for p in holding if len(p.mountpoint) == deepest][-1]  # the last one hides the others
    return partition.device, partition.fstype


def about(size: float) -> str:
    """Formats a size in bytes for people: `1,860 GiB`, `1.5 GiB`, `300 MiB`, `12 KiB`."""
    for unit, factor in (("GiB", 2.0**30), ("MiB", 2.0**20), ("KiB", 2.0**10)):
        if abs(size) >= factor:
            scaled = size / factor
            return f"{scaled:,.0f} {unit}" if abs(scaled) >= 100 else f"{scaled:.3g} {unit}"
    return f"{max(size, 0):.0f} B"


def part_of(part: float, whole: float) -> str:
    """Formats two sizes in bytes as `98 of 100 MiB`, or as `300 MiB of 1.5 GiB` if their units differ."""
    unit = about(whole).rpartition(" ")[2]
    return f"{about(part).removesuffix(f' {unit}') if part else 0} of {about(whole)}"


def _nearest_existing(path: Path) -> Path:
    return path if path.exists() else _nearest_existing(path.parent)
