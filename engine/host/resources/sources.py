"""The sources on this host. They only read files of the kernel, so a reading takes no question to a manager."""

import os
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from engine.errors import EngineError
from engine.host import processes
from engine.host.control_groups import group_limits, hierarchies
from engine.host.resources.counters import Counters, Source

PAGE = os.sysconf("SC_PAGE_SIZE")
# Seconds after which the driver lists several processes again, since their manager replaces them
MAX_AGE = 30.0
MAX_READ = 2**14  # bytes
LISTS_CHILDREN = Path("/proc/thread-self/children").exists()
STATE, TIMES, THREADS, STARTED = 0, slice(11, 15), 17, 19  # in /proc/PID/stat, after the name


def of_processes(pids: Sequence[int]) -> Source:
    """Returns a source that sums up these processes and their descendants. The first is the main process. Raises
    Unreachable.
    """
    return Source(_Family(pids).read)


def of_group(pids: Sequence[int], name: str, restarts: int | None = None) -> Source:
    """Returns a source for the control group with `name` in its path, or for the processes if the kernel counts for no
    such group.
    """
    family = _Family(pids, restarts)
    with suppress(EngineError, OSError, LookupError):
        if (group := _Group(family, name)).read():
            return Source(group.read)
    return Source(family.read)


class _Family:
    def __init__(self, pids: Sequence[int], restarts: int | None = None) -> None:
        self.main, self.restarts = processes.identity(pids[0]), restarts
        self.life = "{pid} {started}".format(**self.main)
        self._others = [
            {"pid": pid, "started": int(stat[STARTED])} for pid in pids[1:] if (stat := _stat_fields(pid))
        ]
        self._expires = time.monotonic() + MAX_AGE
        self._membership = b""
        self._groups: list[str] = []  # that hold only this family

    def read(self) -> Counters | None:
        stats = _stats_of_tree([self.main, *self._others])
        if self.main["pid"] not in stats or (self._others and time.monotonic() > self._expires):
            return None
        pids = set(stats)
        ticks = sum(int(number) for stat in stats.values() for number in stat[TIMES])  # with ended children
        memory = _resident_bytes(pids)
        cpu_limit, memory_limit = self._limits(pids, memory)
        cpu_time = ticks / processes.TICKS_PER_SECOND
        return Counters(self.life, cpu_time, memory, cpu_limit, memory_limit, restarts=self.restarts)

    def _limits(self, pids: set[int], memory: int) -> tuple[float | None, int | None]:
        """Returns the node's CPU and memory limits. A group that also holds other programs, such as a login session,
        doesn't count.
        """
        if (membership := _read_proc_file(self.main["pid"], "cgroup")) != self._membership:
            self._membership = membership
            self._groups = [group for group in _groups_of(self.main["pid"]) if _holds_only(group, pids)]
        if not self._groups or (usage := group_limits.usage(self._groups)) is None:
            return None, None
        # The group of a `throttle` fault does not count the memory that the node had before.
        if usage.memory and any(Path(group).name.startswith(hierarchies.PREFIX) for group in self._groups):
            return usage.cpu, usage.memory + max(memory - usage.used, 0)
        return usage.cpu, usage.memory


class _Group:
    """Reads the counters of a control group. Memory is the usage without inactive page cache, as in `docker stats` and
    `kubectl top`.
    """

    def __init__(self, family: _Family, name: str) -> None:
        self._family, pid = family, family.main["pid"]
        self._groups = _groups_of(pid)
        memory = hierarchies.group_directory(pid, "memory")
        # In v2, every group counts its CPU time, also without the controller.
        cpu = memory if memory and hierarchies.is_v2(memory) else hierarchies.group_directory(pid, "cpuacct")
        if cpu is None or memory is None or not all(name in str(group) for group in (cpu, memory)):
            raise LookupError("The process has no control group of its own.")
        self._cpu, self._memory = cpu, memory

    def read(self) -> Counters | None:
        family = self._family
        if (
            not _is_running(family.main, _stat_fields(family.main["pid"]))
            or (usage := group_limits.usage(self._groups)) is None
        ):
            return None
        stat = _read_counters(self._memory / "memory.stat")
        memory = max(usage.used - stat.get("total_inactive_file", stat.get("inactive_file", 0)), 0)
        if hierarchies.is_v2(self._cpu):
            cpu_time = _read_counters(self._cpu / "cpu.stat")["usage_usec"] / 1e6
        else:
            cpu_time = int(hierarchies.read(self._cpu / "cpuacct.usage")) / 1e9
        return Counters(family.life, cpu_time, memory, usage.cpu, usage.memory, restarts=family.restarts)


def _read_proc_file(pid: int, name: str) -> bytes:
    """Returns a file of /proc/PID, or nothing if the process has ended. It makes few system calls, since each means
    waiting for Python's lock.
    """
    try:
        file = os.open(f"/proc/{pid}/{name}", os.O_RDONLY)
    except OSError:
        return b""
    try:
        content = os.read(file, MAX_READ)
        while len(content) > PAGE // 2 and (
            more := os.read(file, MAX_READ)
        ):  # the kernel returns a page at a time
            content += more
        return content
    except OSError:
        return b""
    finally:
        os.close(file)


def _stat_fields(pid: int) -> list[bytes]:
    return _read_proc_file(pid, "stat").rpartition(b")")[2].split()


def _stats_of_tree(roots: Sequence[processes.Identity]) -> dict[int, list[bytes]]:
    """Returns the fields of /proc/PID/stat by pid, for the roots that still run and their descendants."""
    stats = {root["pid"]: stat for root in roots if _is_running(root, stat := _stat_fields(root["pid"]))}
    pending = list(stats)
    while pending:
        pid = pending.pop()
        for child in _children(pid, int(stats[pid][THREADS])):
            if child not in stats and (stat := _stat_fields(child)):
                stats[child] = stat
                pending.append(child)
    return stats


def _children(pid: int, threads: int) -> list[int]:
    """Returns the children of `pid`. For a process with one thread it skips listing the threads, which would double the
    cost of a reading.
    """
    if threads > 1 or not LISTS_CHILDREN:
        return processes.children(pid)
    return [int(child) for child in _read_proc_file(pid, f"task/{pid}/children").split()]


def _is_running(process: processes.Identity, stat: list[bytes]) -> bool:
    return bool(stat) and stat[STATE] not in b"ZX" and int(stat[STARTED]) == process["started"]


def _resident_bytes(pids: set[int]) -> int:
    """Sums up the resident memory of the processes. Shared pages count once, since all workers of a server map the same."""
    private, most_shared = 0, 0
    for pid in pids:
        if pages := _read_proc_file(pid, "statm").split():
            resident, shared = int(pages[1]), int(pages[2])
            private, most_shared = private + resident - shared, max(most_shared, shared)
    return (private + most_shared) * PAGE


def _groups_of(pid: int) -> list[str]:
    return sorted(
        {str(group) for name in group_limits.FILES if (group := hierarchies.group_directory(pid, name))}
    )


def _holds_only(group: str, pids: set[int]) -> bool:
    with suppress(OSError), Path(group, "cgroup.procs").open() as members:
        return all(int(member) in pids for member in members)
    return False


def _read_counters(file: Path) -> dict[str, int]:
    return {name: int(number) for name, number in map(str.split, hierarchies.read(file).splitlines())}
