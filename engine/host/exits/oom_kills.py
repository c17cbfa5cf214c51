"""Tells a kill by the kernel's out-of-memory killer from any other SIGKILL, by the kernel's counters."""

import signal
import time
from collections import deque
from contextlib import suppress
from pathlib import Path

from engine.errors import EngineError
from engine.host.control_groups import hierarchies

HOST = Path("/proc/vmstat")
PF_EXITING = 4  # among the flags in /proc/PID/stat
CHILD_KILLED = 128 + signal.SIGKILL  # the status of a shell whose command was killed
SAMPLE_INTERVAL = 0.4  # seconds, at least
SAMPLES = 3  # the counter rises at the kill, and a large process takes a while to end


class OomKills:
    """The recent kills on the host and in the control group of one node."""

    def __init__(self) -> None:
        self._membership = ""
        self._file = HOST
        self._inode = 0
        self._sampled_at = 0.0
        self._on_host: deque[int | None] = deque(maxlen=SAMPLES)
        self._in_group: deque[int | None] = deque(maxlen=SAMPLES)
        self._explained = 0  # the value of the group's counter up to which each kill has its exit

    def sample(self, pid: int) -> None:
        """Records the counters of out-of-memory kills, for the host and for the control group of `pid`."""
        with suppress(EngineError, OSError):
            self._find_group(pid)
        if self._in_group and (time.monotonic() - self._sampled_at < SAMPLE_INTERVAL or _is_ending(pid)):
            return
        self._sampled_at = time.monotonic()
        self._on_host.append(_read_kill_count(HOST))
        self._in_group.append(_read_kill_count(self._file))

    def _find_group(self, pid: int) -> None:
        membership = hierarchies.read(Path(f"/proc/{pid}/cgroup"))
        if membership and (membership != self._membership or self._inode != _inode(self._file.parent)):
            group = hierarchies.group_directory(pid, "memory")
            if _is_ending(pid):
                return  # cgroup v1 shows it in the root group then
            files = [group / "memory.events", group / "memory.oom_control"] if group else []
            self._file = next((file for file in files if _read_kill_count(file) is not None), HOST)
            self._membership, self._inode, self._explained = membership, _inode(self._file.parent), 0
            self._in_group.clear()

    def explain(self, code: int | None) -> bool | None:
        """Whether a process that has just ended with this exit code ran out of memory. None if that is unknown."""
        if code not in (None, -signal.SIGKILL, CHILD_KILLED):
            return False
        if not self._on_host or self._on_host[0] is None:
            return None
        if _read_kill_count(HOST) == self._on_host[0]:
            return False
        before, now = self._in_group[0], _read_kill_count(self._file)
        if before is None or now is None or self._inode != _inode(self._file.parent):
            return True if code else None  # systemd and Docker remove the group with its last process
        if code == CHILD_KILLED:
            return now > before or None
        if code and now > max(before, self._explained):
            self._explained = max(before, self._explained) + 1
            return True
        return None


def count_on_host() -> int | None:
    return _read_kill_count(HOST)


def _is_ending(pid: int) -> bool:
    with suppress(OSError, IndexError):
        return bool(int(Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[6]) & PF_EXITING)
    return True


def _read_kill_count(file: Path) -> int | None:
    with suppress(OSError, IndexError):
        return int(file.read_bytes().partition(b"\noom_kill ")[2].split(maxsplit=1)[0])
    return None


def _inode(folder: Path) -> int:
    with suppress(OSError):
        return folder.stat().st_ino
    return 0
