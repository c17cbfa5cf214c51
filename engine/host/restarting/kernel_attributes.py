"""Attributes that the kernel keeps for a process: read from one, and given to its replacement.

They are limits, priority, processor affinity, control groups, OOM score, umask and the further groups of its user.
A restarted process gets them before its program begins, so that it runs as its owner wanted and not with the attributes
of chaosboard.
"""

import contextlib
import os
import resource
import sys
from collections.abc import Callable
from pathlib import Path

from engine import credentials, state
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host.control_groups import hierarchies

# Their names in /proc/PID/limits: prlimit(2) is not allowed for processes of other users.
_LIMITS = {
    "Max cpu time": "CPU",
    "Max file size": "FSIZE",
    "Max data size": "DATA",
    "Max stack size": "STACK",
    "Max core file size": "CORE",
    "Max resident set": "RSS",
    "Max processes": "NPROC",
    "Max open files": "NOFILE",
    "Max locked memory": "MEMLOCK",
    "Max address space": "AS",
    "Max pending signals": "SIGPENDING",
    "Max msgqueue size": "MSGQUEUE",
    "Max nice priority": "NICE",
    "Max realtime priority": "RTPRIO",
    "Max realtime timeout": "RTTIME",
}
Standing = Json  # by the names of the attributes


def capture(pid: int) -> Standing:
    """Returns the process's limits, priority and other attributes as JSON, without an active fault's changes."""
    if sys.platform != "linux":
        return {}
    standing: Standing = {}
    with contextlib.suppress(OSError):
        standing["limits"] = _limits(pid) | _limits_before_fault(pid)
    with contextlib.suppress(OSError):
        standing["priority"] = os.getpriority(os.PRIO_PROCESS, pid)
        standing["processors"] = sorted(os.sched_getaffinity(pid))
        standing["memory"] = Path(f"/proc/{pid}/oom_score_adj").read_text().strip()
        standing["umask"] = int(status_line(pid, "Umask") or "-1", 8)
        standing["memberships"] = memberships(pid)
    with contextlib.suppress(EngineError):
        places = hierarchies.group_directories(pid)
        standing["groups"] = [str(group) for group in places if not group.name.startswith(hierarchies.PREFIX)]
    return standing


def _limits(pid: int) -> dict[str, list[int]]:
    """[soft, hard] by the name of the limit."""
    limits = {}
    for line in Path(f"/proc/{pid}/limits").read_text().splitlines():
        title, *pair = line[:26].strip(), line[26:47].strip(), line[47:68].strip()
        if title in _LIMITS:
            limits[_LIMITS[title]] = [resource.RLIM_INFINITY if n == "unlimited" else int(n) for n in pair]
    return limits


def _limits_before_fault(pid: int) -> dict[str, list[int]]:
    """Returns the process's limit of open files from before an active fault lowered it, if one did."""
    for path in (state.root() / "undo").glob("*.json"):
        record = state.read(path) or {}
        if record.get("fault") == "descriptors":
            before = credentials.reveal_data(state.root(), record["captured"]).get("limits", {})
            if str(pid) in before:
                return {"NOFILE": before[str(pid)]}
    return {}


def memberships(pid: int) -> list[int]:
    """Returns the supplementary groups of the process."""
    return [int(group) for group in status_line(pid, "Groups").split()]


def status_line(pid: int | str, name: str) -> str:
    """A line of proc_pid_status(5); "" where the kernel has none of that name."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(f"{name}:"):
            return line.partition(":")[2].strip()
    return ""


def has_capability(capability: int, pid: int | str = "self") -> bool:
    """Whether a process holds a right of root, by its number in capability(7)."""
    try:
        return bool(int(status_line(pid, "CapEff") or "0", 16) >> capability & 1)
    except OSError:
        return False


def make_attribute_setter(wanted: Standing, user: int | None, group: int | None) -> Callable[[], None] | None:
    """A function that gives a new process these attributes; None where it inherits all of them from this one.

    It runs between fork and exec, so it makes nothing but system calls. It ignores those that are not permitted.
    """
    own = capture(os.getpid())
    differs = {key: value for key, value in wanted.items() if value != own.get(key)}
    limits = [(getattr(resource, f"RLIMIT_{name}"), pair) for name, pair in differs.get("limits", {}).items()]
    files = [
        f"{place}/cgroup.procs" for place in differs.get("groups", []) if place not in own.get("groups", [])
    ]
    if user is None and not differs:
        return None

    def set_attributes() -> None:
        for file in files:
            _try_write(file, b"0")
        if "memory" in differs:
            _try_write("/proc/self/oom_score_adj", differs["memory"].encode())
        with contextlib.suppress(OSError):
            if "processors" in differs:
                os.sched_setaffinity(0, differs["processors"])
        with contextlib.suppress(OSError):
            if "priority" in differs:
                os.setpriority(os.PRIO_PROCESS, 0, differs["priority"])
        for number, pair in limits:
            with contextlib.suppress(OSError, ValueError):
                resource.setrlimit(number, pair)
        if user is not None and group is not None:
            os.setgroups(wanted.get("memberships", []))
            os.setregid(group, group)
            os.setreuid(user, user)

    return set_attributes


def _try_write(file: str, text: bytes) -> None:
    with contextlib.suppress(OSError):
        descriptor = os.open(file, os.O_WRONLY)
        os.write(descriptor, text)
        os.close(descriptor)
