"""Limits a process in the control group of v2 that it has to itself, such as its unit or scope.

`cgroups` would move it into a new group: it would lose the other limits, and systemd would remove its empty scope.
All functions take what `cgroups.capture` returned.
"""

from pathlib import Path

from engine.errors import Refused
from engine.host.control_groups import cgroups, group_limits, hierarchies
from engine.host.control_groups._group_files import members_of, memory_held_by
from engine.target.capabilities import Captured


def capture(groups: Captured, family: set[int], *, is_main: bool) -> Captured:
    """Returns the limit files of the process's own group of v2, as `group_limits` takes them. The result is empty in v1,
    or if the group has other processes.

    The main process of a unit stands for the whole unit.
    """
    group = Path(groups["main"].get("cpu", "/"))
    if not hierarchies.is_v2(group) or str(group) == groups["bases"]["cpu"]:
        return {}
    if not is_main and not members_of(group) <= family:
        return {}
    files = {controller: group / group_limits.FILES[controller][0] for controller in groups["main"]}
    return {
        controller: {
            "file": str(file),
            "text": hierarchies.read(file) if file.exists() else f"{cgroups.UNLIMITED[file.name]}\n",
        }
        for controller, file in files.items()
    }


def lower(groups: Captured, limits: Captured, pids: set[int], cpu: float | None, memory: int | None) -> None:
    """Lowers the CPU and memory limits of the processes' own group. Raises Refused."""
    if memory is not None and memory - memory_held_by(pids) < cgroups.MIN_MEMORY:
        raise Refused("The node already uses more memory than the limit.", "Raise the limit.")
    group_limits.refuse_ineffective_limit(*group_limits.read(limits), cpu, memory)
    for controller, amount in (("cpu", cpu), ("memory", memory)):
        if amount is not None:
            cgroups.enable_controller(controller, groups["off"].get(controller, []))
    group_limits.lower(limits, cpu, memory)


def restore(groups: Captured, limits: Captured) -> None:
    """Restores the group's limits, and disables the controllers that the fault enabled. Idempotent."""
    group_limits.restore(limits)
    for controller, off in groups["off"].items():
        cgroups.disable_controller(controller, off)
