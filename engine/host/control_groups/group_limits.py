"""Limits of an existing control group on processor time and memory, lowered in place and put back exactly, v1 and v2."""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from engine.errors import EngineError, Refused
from engine.formats import units
from engine.host.control_groups import hierarchies
from engine.target.capabilities import Captured, Usage

FILES = {"cpu": ("cpu.max", "cpu.cfs_quota_us"), "memory": ("memory.max", "memory.limit_in_bytes")}
PERIOD = "cpu.cfs_period_us"
COUNTERS = (
    "cpu.stat",
    *("memory.current", "memory.events"),  # v2
    *("memory.usage_in_bytes", "memory.failcnt", "memory.oom_control"),  # v1
)
MIN_QUOTA = 1_000  # microseconds; the kernel takes no less
MIN_MEMORY = 6 * 2**20  # bytes, with which a container can start
UNLIMITED = 2**62  # bytes; v1 writes no limit as the largest number of pages
# Groups that have a container's ID in their names, but not its processes: its monitor, mounts and health checks
BESIDE = re.compile(r"conmon|\.(mount|service)$")


def name_of(id: str, pid: int) -> str:
    """Returns the name of the control group of the container with the first process `pid`, or else `id`."""
    with suppress(EngineError):
        for path in hierarchies.parse_group_paths(hierarchies.read(Path(f"/proc/{pid}/cgroup"))).values():
            if name := next((part for part in path.split("/") if id in part), ""):
                return name
    return id


def are_writable(limits: Captured) -> bool:
    return all(os.access(limit["file"], os.W_OK, effective_ids=True) for limit in limits.values())


def capture(word: str) -> Captured:
    """Returns the path and text of each controller's limit file, for the group with `word` in its name."""
    limits: Captured = {}
    for mount in hierarchies.mounted_hierarchies():
        for path, names, _ in os.walk(mount.at):
            for group in (Path(path, name) for name in names if word in name and not BESIDE.search(name)):
                for controller, files in FILES.items():
                    if file := next((group / name for name in files if (group / name).exists()), None):
                        limits.setdefault(controller, {"file": str(file), "text": hierarchies.read(file)})
    return limits


def refuse_ineffective_limit(
    had_cpu: float | None, had_memory: int | None, cpu: float | None, memory: int | None
) -> None:
    """Raises Refused if the node's present limit is already as low as `cpu` processors or `memory` bytes."""
    if cpu is not None and had_cpu is not None and had_cpu <= cpu:
        raise Refused(
            f"The node is already limited to {had_cpu:g} processors, so a limit of {cpu:g} would not throttle it."
        )
    if memory is not None and had_memory is not None and had_memory <= memory:
        had, wish = units.show(had_memory, "size"), units.show(memory, "size")
        raise Refused(
            f"The node is already limited to {had} of memory, so a limit of {wish} would not throttle it."
        )


def lower(limits: Captured, cpu: float | None, memory: int | None) -> None:
    """Limits the group to `cpu` processors and `memory` bytes. None leaves a limit as it is. Raises Refused."""
    if memory is not None and memory < MIN_MEMORY:
        raise Refused("A container needs at least 6 MiB of memory.", "Raise the limit.")
    if cpu is not None:
        file = Path(limits["cpu"]["file"])
        period = int(
            _split_cpu_max(limits["cpu"]["text"])[1]
            if file.name == "cpu.max"
            else hierarchies.read(file.parent / PERIOD)
        )
        quota = max(MIN_QUOTA, round(cpu * period))
        _write(file, f"{quota} {period}" if file.name == "cpu.max" else str(quota))
    if memory is not None:
        _write(Path(limits["memory"]["file"]), str(memory))


def restore(limits: Captured) -> None:
    """Writes the captured limits back. Idempotent, also if the container has ended or has a new group."""
    for limit in limits.values():
        file = Path(limit["file"])
        if file.exists() and hierarchies.read(file) != limit["text"]:
            _write(file, limit["text"])


def groups_exist(limits: Captured) -> bool:
    """Whether the groups are still there: they end with their container, one after the other."""
    return all(Path(limit["file"]).exists() for limit in limits.values())


def have_changed(limits: Captured) -> bool:
    files = [(Path(limit["file"]), limit["text"]) for limit in limits.values()]
    return any(file.exists() and hierarchies.read(file) != text for file, text in files)


def read(limits: Captured) -> tuple[float | None, int | None]:
    """The processors and bytes that the group may use now; None for no limit."""
    cpu, memory = (Path(limits[name]["file"]) if name in limits else None for name in FILES)
    processors, size = None, None
    if cpu and cpu.exists():
        quota, period = (
            _split_cpu_max(hierarchies.read(cpu))
            if cpu.name == "cpu.max"
            else (hierarchies.read(cpu).strip(), hierarchies.read(cpu.parent / PERIOD))
        )
        processors = None if quota in ("max", "-1") else int(quota) / int(period)
    if memory and memory.exists():
        text = hierarchies.read(memory).strip()
        size = None if text == "max" or int(text) >= UNLIMITED else int(text)
    return processors, size


def usage(groups: Iterable[str]) -> Usage | None:
    """The limits and counters of the groups of one node; None where they are gone."""
    limits = {
        controller: {"file": str(file)}
        for group in groups
        for controller, names in FILES.items()
        for name in names
        if (file := Path(group, name)).exists()
    }
    try:
        counted = {
            key: n for limit in limits.values() for key, n in _counters(Path(limit["file"]).parent).items()
        }
        cpu, memory = read(limits)
    except EngineError:
        if groups_exist(limits):
            raise
    if not limits or not groups_exist(limits):
        return None
    return Usage(
        cpu,
        memory,
        throttled=counted.get("throttled_usec", 0) / 1e6 + counted.get("throttled_time", 0) / 1e9,
        used=counted.get("memory.current", 0) + counted.get("memory.usage_in_bytes", 0),
        hits=counted.get("max", 0) + counted.get("memory.failcnt", 0),
        kills=counted.get("oom_kill", 0),
    )


def _counters(group: Path) -> dict[str, int]:
    """Returns the figures in a group's COUNTERS by key. A file with a single figure gives its name as the key."""
    counters = {}
    for file in (group / name for name in COUNTERS if (group / name).exists()):
        for line in hierarchies.read(file).splitlines():
            key, _, number = line.rpartition(" ")
            counters[key or file.name] = int(number)
    return counters


def _split_cpu_max(text: str) -> tuple[str, str]:
    quota, period = text.split()
    return quota, period


def _write(file: Path, text: str) -> None:
    try:
        file.write_text(text)
    except OSError as error:
        raise Refused(
            f"{file} does not accept {text.strip()}: {error.strerror}.",
            "The node may already be using more memory than the limit.",
        ) from None
