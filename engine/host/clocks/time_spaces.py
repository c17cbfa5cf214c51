"""Time namespaces: the only way to give a process a monotonic clock of its own, which it must be started with.

The process also gets a mount namespace of its own, in which a file with the mark of the fault is mounted over itself:
it is found by that mount, even if it changes its environment or its title.
"""

import os
import shutil
import time
from pathlib import Path

from engine import state
from engine.errors import Refused
from engine.host.restarting import wrapping
from engine.host.storage import mounts

_PROGRAMS = ("unshare", "nsenter", "mount", "sh")
# A kernel before 6.3 moves only children, so nsenter follows into the namespace that is made for them.
_SCRIPT = '"$1" --bind "$2" "$2" && shift 2 && exec "$@"'


def refuse_impossible_offset(offset: float) -> None:
    """Raises Refused where a process cannot get a monotonic clock that is `offset` seconds off."""
    if not os.path.exists("/proc/self/ns/time"):
        raise Refused(
            "This kernel has no time namespaces, so a monotonic clock cannot be set.",
            "This needs Linux 5.6 or later.",
        )
    if mounts.why_not_mount():
        raise Refused("Setting a monotonic clock needs root (CAP_SYS_ADMIN), and chaosboard runs without it.")
    wrapping.refuse_missing(_PROGRAMS, "set a monotonic clock")
    if time.monotonic() + offset < 1:
        raise Refused(
            f"A monotonic clock can't be set below zero, and it is now at {time.monotonic():.0f} s.",
            "Choose a smaller offset, or shift the clock forward instead.",
        )


def marker_file(mark: str) -> Path:
    return state.reachable(state.root() / "clock") / f"{mark}.space"


def command_prefix(mark: str, offset: float) -> list[str]:
    """Returns the words that start a command with a shifted monotonic clock. `offset` is rounded to seconds."""
    marker_file(mark).parent.mkdir(parents=True, exist_ok=True)
    marker_file(mark).touch()
    unshare, nsenter, mount, sh = (shutil.which(name) or name for name in _PROGRAMS)
    seconds = str(round(offset))
    return [
        unshare, "--mount", "--propagation", "slave",
        "--time", "--monotonic", seconds, "--boottime", seconds,
        nsenter, "--no-fork", "--time=/proc/self/ns/time_for_children",
        sh, "-c", _SCRIPT, "sh", mount, str(marker_file(mark)),
    ]  # fmt: skip


def is_in_fault_namespace(pid: int, mark: str) -> bool:
    own = wrapping.namespace(os.getpid(), "mnt")
    return wrapping.namespace(pid, "mnt") not in ("", own) and mounts.has_marked_mount(pid, mark)


def offset_of(pid: int) -> float:
    """The seconds by which the kernel sets the monotonic clock of `pid` off, see time_namespaces(7)."""
    _, seconds, nanoseconds = Path(f"/proc/{pid}/timens_offsets").read_text().splitlines()[0].split()
    return int(seconds) + int(nanoseconds) / 1e9


def has_other_namespace(pid: int, than: str) -> bool:
    """Returns whether the time namespace of `pid` is visible and differs from `than`."""
    return wrapping.namespace(pid, "time") not in ("", than)
