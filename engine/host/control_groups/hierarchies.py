"""Control groups of v1 and v2: where their hierarchies are mounted, and which group a process is in."""

import contextlib
import ctypes
import errno
import os
import sys
from dataclasses import dataclass
from pathlib import Path

from engine.errors import EngineError, Refused
from engine.host.process_tracking import host_snapshot

PREFIX = "chaosboard-"  # in the names of groups that chaosboard makes, before the mark
# In v2 and v1: the files of limit and usage, and the keys in memory.stat of the page cache and of its unwritten part
_MEMORY_FILES = (
    ("memory.max", "memory.current", ("active_file", "inactive_file"), ("file_dirty", "file_writeback")),
    (
        "memory.limit_in_bytes",
        "memory.usage_in_bytes",
        ("total_active_file", "total_inactive_file"),
        ("total_dirty", "total_writeback"),
    ),
)


@dataclass(frozen=True)
class Mount:
    """A mounted hierarchy: its group `root` is at the path `at`. In v2 a file lists the controllers."""

    at: str
    root: str
    version: int
    controllers: frozenset[str]


@dataclass(frozen=True)
class MemoryRoom:
    """The `limit` of a group and what is `left` of it, in bytes. Clean page cache is left: the kernel reclaims it."""

    group: Path
    limit: int
    left: int


def parse_mounts(mountinfo: str) -> list[Mount]:
    """The hierarchies in the text of /proc/self/mountinfo."""
    hierarchies = []
    for line in mountinfo.splitlines():
        place, _, system = line.partition(" - ")
        kind, *_, options = system.split(" ") or [""]
        if kind in ("cgroup", "cgroup2"):
            root, at = (text.replace("\\040", " ") for text in place.split(" ")[3:5])
            version = 2 if kind == "cgroup2" else 1
            hierarchies.append(Mount(at, root, version, frozenset(options.split(","))))
    return hierarchies


def parse_group_paths(cgroup: str) -> dict[str, str]:
    """The group of each controller, from the text of /proc/PID/cgroup; that of v2 has the key ""."""
    groups = {}
    for line in cgroup.splitlines():
        _, controllers, path = line.split(":", 2)
        groups.update(dict.fromkeys(controllers.split(","), path))
    return groups


def group_directory(pid: int, controller: str) -> Path | None:
    """The directory of the group that controls `controller` for `pid`; None where it cannot be seen."""
    return _find_group_directory(read(Path(f"/proc/{pid}/cgroup")), controller, mounted_hierarchies())


def _find_group_directory(cgroup: str, controller: str, hierarchies: list[Mount]) -> Path | None:
    groups = parse_group_paths(cgroup)
    for mount in hierarchies:
        path = groups.get(controller if mount.version == 1 else "", "/..")
        if controller not in _controllers(mount) or path.startswith("/..") or mount.root.startswith("/.."):
            continue
        below = os.path.relpath(path, mount.root)
        if not below.startswith("..") and os.path.isdir(group := Path(mount.at, below)):
            return group
    return None


def group_directories(pid: int) -> list[Path]:
    """The directories of all groups that `pid` is in (those that can be seen)."""
    return _find_group_directories(read(Path(f"/proc/{pid}/cgroup")))


@host_snapshot.once
def _find_group_directories(cgroup: str) -> list[Path]:
    hierarchies = mounted_hierarchies()
    controllers = {controller for mount in hierarchies for controller in _controllers(mount)}
    return sorted(
        {
            group
            for controller in controllers
            if (group := _find_group_directory(cgroup, controller, hierarchies))
        }
    )


def parent_for_new_group(group: Path) -> Path:
    """The parent for a new group that takes over processes of `group`. Raises Refused where there is none."""
    at_the_top = not (group / "cgroup.type").exists()
    if not is_v2(group) or at_the_top:
        return group
    if not is_v2(group.parent):
        raise Refused(
            "Can't create a control group: "
            f"{group} is the topmost visible group, and it already contains processes.",
            "Run chaosboard on the host itself, not in a container.",
        )
    return group.parent


def groups_without_controller(group: Path, controller: str) -> list[str]:
    """The groups of v2 down to `group` that do not enable `controller` for their children, the outermost first."""
    if not is_v2(group) or controller in read(group / "cgroup.subtree_control").split():
        return []
    has_it = controller in read(group / "cgroup.controllers").split()
    return [*([] if has_it else groups_without_controller(group.parent, controller)), str(group)]


def memory_left() -> int | None:
    """Bytes that this process can still allocate within its groups, without those of faults; None if unknown."""
    rooms = memory_rooms(group_directory(os.getpid(), "memory"))
    return min((room.left for room in rooms if not room.group.name.startswith(PREFIX)), default=None)


def memory_rooms(group: Path | None) -> list[MemoryRoom]:
    """Returns the memory limit and the bytes left in the group and in each group above it, such as its pod's."""
    if group is None or (room := _memory_room(group)) is None:
        return []
    return [room, *memory_rooms(group.parent)]


def _memory_room(group: Path) -> MemoryRoom | None:
    for limit_file, usage_file, cached, unwritten in _MEMORY_FILES:
        if (group / limit_file).exists():
            if (text := read(group / limit_file).strip()) == "max":
                return MemoryRoom(group, sys.maxsize, sys.maxsize)
            stat = {
                name: int(size) for name, size in map(str.split, read(group / "memory.stat").splitlines())
            }
            reclaimable = sum(stat.get(key, 0) for key in cached) - sum(stat.get(key, 0) for key in unwritten)
            return MemoryRoom(
                group, int(text), int(text) - int(read(group / usage_file)) + max(0, reclaimable)
            )
    return None


def is_v2(group: Path) -> bool:
    return (group / "cgroup.controllers").exists()


def controllers_of(group: Path) -> list[str]:
    """Returns the controllers of a cgroup v2 group, or [] for v1, which doesn't list them."""
    return read(group / "cgroup.controllers").split() if is_v2(group) else []


@host_snapshot.once
def mounted_hierarchies() -> list[Mount]:
    return parse_mounts(read(Path("/proc/self/mountinfo")))


def mount_whole() -> None:
    """In a privileged container, mounts the hierarchies of v1 whole: its runtime shows only the container's own groups."""
    whole = {mount.controllers - {"rw", "ro"} for mount in mounted_hierarchies() if mount.root == "/"}
    for mount in mounted_hierarchies():
        if mount.version == 1 and (options := mount.controllers - {"rw", "ro"}) not in whole:
            with contextlib.suppress(OSError):  # without the rights, faults that need a group are refused
                os.makedirs(at := f"{mount.at}.whole", exist_ok=True)
                ctypes.CDLL(None).mount(b"cgroup", at.encode(), b"cgroup", 0, ",".join(options).encode())


@host_snapshot.once
def _controllers(mount: Mount) -> set[str]:
    if mount.version == 1:
        return set(mount.controllers)
    return set(read(Path(mount.at, "cgroup.controllers")).split())


def read(path: Path) -> str:
    """The text of a file of the kernel; "" where its process has ended. Raises EngineError."""
    try:
        return path.read_text()
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ESRCH) and path.parts[:2] == ("/", "proc"):
            return ""  # the process has ended
        raise EngineError(f"{path} cannot be read: {error.strerror}.") from None
