"""Limits on processor time and memory by control groups, v1, v2 and mixed.

Processes are moved into a group made for the fault, limited there, and moved back.

That group is called `chaosboard-<mark>`. In v1 it is made below the group of the main process. In v2 only
leaves hold processes, so it is made beside that group (below it at the top) and takes over its limits.

A group counts the memory that its processes allocate while they are in it. What they held before stays with
their old group, so the limit is set to what they may still allocate.
"""

import contextlib
import errno
import math
import os
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from engine.errors import EngineError, Refused
from engine.host.control_groups import hierarchies
from engine.host.control_groups._group_files import members_of, memory_held_by
from engine.host.control_groups.hierarchies import PREFIX
from engine.host.control_groups.own_group import scopes
from engine.target.capabilities import Captured

CONTROLLERS = ("cpu", "memory")
OF_CONTAINERS = (*CONTROLLERS, "cpuacct")  # in v1, another group may count the CPU time
PERIOD = 100_000  # microseconds over which computing time is counted
MIN_QUOTA = 1_000  # microseconds; the kernel takes no less
MIN_MEMORY = 2**20
MOVE_TIMEOUT = 5.0  # seconds to move all processes into a group or out of it, though they fork
# What a new group of v2 takes over from the one that its processes were in
INHERITED_LIMITS = ("cpu.weight", "cpu.max", "memory.max", "memory.high", "memory.swap.max", "pids.max")
UNLIMITED = {  # the files of a group of v2 without limits
    "cpu.max": f"max {PERIOD}",
    "cpu.weight": "100",
    "memory.max": "max",
    "memory.high": "max",
    "memory.low": "0",
    "memory.min": "0",
    "memory.swap.max": "max",
}


def why_not_available() -> str:
    """Returns why this process can't create control groups, or "" if it can."""
    if sys.platform != "linux":
        return "Only Linux has control groups."
    try:
        bases = capture([os.getpid()])["bases"].values()
    except EngineError as error:
        return str(error)
    return next(filter(None, map(_why_not_writable, bases)), "")


def _why_not_writable(base: str) -> str:
    if os.statvfs(base).f_flag & os.ST_RDONLY:
        return f"Can't limit CPU or memory: {base} is mounted read-only. Mount it writable."
    if not (os.access(base, os.W_OK) and os.access(f"{base}/cgroup.procs", os.W_OK)):
        return "Limits on CPU and memory need root. Run chaosboard as root."
    return ""


def capture(pids: list[int]) -> Captured:
    """Returns the groups of `pids`, whose first is the main process, and the new groups' parents. Raises Refused.

    `off` lists the groups of v2 that do not hand the controller to their children, the outermost first.
    """
    groups = {
        str(pid): {c: str(p) for c in CONTROLLERS if (p := hierarchies.group_directory(pid, c))}
        for pid in pids
    }
    main = groups[str(pids[0])]
    if not main:
        raise Refused(
            "Can't limit CPU or memory: no control groups (cgroups) are available.",
            "Mount them at /sys/fs/cgroup.",
        )
    bases = {c: str(hierarchies.parent_for_new_group(Path(group))) for c, group in main.items()}
    off = {c: hierarchies.groups_without_controller(Path(base), c) for c, base in bases.items()}
    return {"main": main, "groups": groups, "bases": bases, "off": off}


def limit(
    captured: Captured, mark: str, pids: Callable[[], set[int]], cpu: float | None, memory: int | None
) -> None:
    """Moves all `pids()` into new groups that limit `cpu` (processors) and `memory` (bytes). Raises EngineError."""
    wanted = {"cpu": cpu, "memory": memory if memory is None else memory - memory_held_by(pids())}
    for controller, amount in wanted.items():
        if amount is None:
            continue
        if controller not in captured["bases"]:
            raise Refused(f"This host has no control groups that limit {controller}.")
        if controller == "memory" and amount < MIN_MEMORY:
            raise Refused(
                "The node already uses more memory than the limit.",
                "Raise the limit.",
            )
        group = _create_group(captured, controller, mark)
        _set_limit(group, controller, amount)
        _move_all_into(group, pids)


def remove_limits(captured: Captured, mark: str) -> None:
    """Moves the processes of the fault's groups back, and removes these groups. Idempotent."""
    for group in _find_fault_groups(mark):
        for controller, base in captured["bases"].items():
            if str(group.parent) == base:
                _move_all_back(group, captured, controller)
        counted = hierarchies.controllers_of(group)
        _remove(group)
        for controller in counted:
            disable_controller(controller, captured["off"].get(controller, []))


def enable_controller(controller: str, groups: list[str]) -> None:
    for group in groups:
        _write(Path(group, "cgroup.subtree_control"), f"+{controller}")


def disable_controller(controller: str, groups: list[str]) -> None:
    """Disables the controller for the children of groups of v2 where `limit` enabled it, unless a child uses it."""
    for group in map(Path, reversed(groups)):
        if not any(_has_limits(child, controller) for child in group.iterdir() if child.is_dir()):
            with contextlib.suppress(EngineError):
                _write(group / "cgroup.subtree_control", f"-{controller}")


def _has_limits(group: Path, controller: str) -> bool:
    """Whether a group of v2 has limits of the controller, such as those of another fault or a service."""
    files = (group / name for name in UNLIMITED if name.startswith(f"{controller}."))
    return any(file.exists() and hierarchies.read(file).strip() != UNLIMITED[file.name] for file in files)


def misplaced_pids(captured: Captured, pids: list[int]) -> list[int]:
    """The captured `pids` that are in other groups than before the fault."""
    return [
        pid
        for pid in pids
        for controller, group in captured["groups"][str(pid)].items()
        if hierarchies.group_directory(pid, controller) not in (Path(group), None)
    ]


def join(groups: Sequence[str]) -> None:
    """Moves this process into existing groups, whose limits then hold for what it starts as well."""
    for group in groups:
        scopes.prepare_to_join(group)
        _write(Path(group, "cgroup.procs"), str(os.getpid()))


def memory_left(groups: Sequence[str]) -> float:
    """The bytes of memory that processes of the groups may still take."""
    return min((room.left for room in memory_rooms(groups)), default=math.inf)


def memory_rooms(groups: Sequence[str]) -> list[hierarchies.MemoryRoom]:
    return [room for group in groups for room in hierarchies.memory_rooms(Path(group))]


def remove(mark: str) -> None:
    """Removes the groups of the fault `mark`, whose processes are dead."""
    for group in _find_fault_groups(mark):
        _remove(group)


def remaining_groups(mark: str) -> list[str]:
    return [str(group) for group in _find_fault_groups(mark)]


@contextlib.contextmanager
def limit_own_memory(mark: str, memory: int) -> Iterator[None]:
    """Limits this process to `memory` bytes during the block, unless existing groups would have to change."""
    captured: Captured | None = None
    with contextlib.suppress(EngineError):
        captured = capture([os.getpid()])
        if not why_not_available() and not captured["off"].get("memory"):
            limit(captured, mark, lambda: {os.getpid()}, None, memory)
    try:
        yield
    finally:
        if captured:
            remove_limits(captured, mark)


def _create_group(captured: Captured, controller: str, mark: str) -> Path:
    enable_controller(controller, captured["off"].get(controller, []))
    made = Path(captured["bases"][controller], PREFIX + mark)
    try:
        made.mkdir()
    except FileExistsError:  # made for the other controller of the same hierarchy
        return made
    except OSError as error:
        raise Refused(f"The control group {made} cannot be created: {error.strerror}.") from None
    before = Path(captured["main"][controller])
    for name in INHERITED_LIMITS if hierarchies.is_v2(made) and before != made.parent else ():
        if (before / name).exists() and (made / name).exists():
            _write(made / name, hierarchies.read(before / name))
    return made


def _set_limit(group: Path, controller: str, amount: float) -> None:
    """Sets the limit, unless the group inherited a stricter one."""
    quota = max(MIN_QUOTA, round(amount * PERIOD))
    if not hierarchies.is_v2(group) and controller == "cpu":
        _write(group / "cpu.cfs_period_us", str(PERIOD))
        _write(group / "cpu.cfs_quota_us", str(quota))
    elif not hierarchies.is_v2(group):
        _write(group / "memory.limit_in_bytes", str(int(amount)))
    elif controller == "cpu":
        limit, period = hierarchies.read(group / "cpu.max").split()
        if limit == "max" or int(limit) / int(period) > quota / PERIOD:
            _write(group / "cpu.max", f"{quota} {PERIOD}")
    else:
        limit = hierarchies.read(group / "memory.max").strip()
        if limit == "max" or int(limit) > amount:
            _write(group / "memory.max", str(int(amount)))


def _move_all_into(group: Path, pids: Callable[[], set[int]]) -> None:
    """Moves processes into the group until none is left outside: they may fork meanwhile."""
    end = time.monotonic() + MOVE_TIMEOUT
    while outside := pids() - members_of(group):
        if time.monotonic() > end:
            raise EngineError(f"pid {min(outside)} could not be put into the control group {group}.")
        for pid in outside:
            _move_process(group, pid)


def _move_all_back(group: Path, captured: Captured, controller: str) -> None:
    end = time.monotonic() + MOVE_TIMEOUT
    while inside := members_of(group):
        if time.monotonic() > end:
            raise EngineError(f"pid {min(inside)} could not be taken out of the control group {group}.")
        for pid in inside:
            home = Path(captured["groups"].get(str(pid), {}).get(controller) or captured["main"][controller])
            home.mkdir(parents=True, exist_ok=True)  # an empty one may have been cleared away meanwhile
            _move_process(home, pid)


def _move_process(group: Path, pid: int) -> None:
    try:
        (group / "cgroup.procs").write_text(str(pid))
    except ProcessLookupError:
        return  # it has ended
    except OSError as error:
        raise EngineError(
            f"pid {pid} could not be moved to the control group {group}: {error.strerror}."
        ) from None


def _find_fault_groups(mark: str) -> list[Path]:
    groups = []
    for mount_point in {mount.at for mount in hierarchies.mounted_hierarchies()}:
        for path, names, _ in os.walk(mount_point):
            groups += [Path(path, name) for name in names if name == PREFIX + mark]
    return groups


def _remove(group: Path) -> None:
    end = time.monotonic() + MOVE_TIMEOUT
    while group.exists():
        try:
            group.rmdir()
        except FileNotFoundError:
            return
        except OSError as error:
            if error.errno != errno.EBUSY or time.monotonic() > end:
                raise EngineError(f"The control group {group} cannot be removed: {error.strerror}.") from None
            time.sleep(0.01)


def _write(path: Path, text: str) -> None:
    try:
        path.write_text(text)
    except OSError as error:
        raise Refused(f"{path} does not accept {text.strip()!r}: {error.strerror}.") from None
