"""The processes of one node over time: its main process, the successors of that, and its workers."""

import os
import re
import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass

from engine.host import processes
from engine.host.exits.exit_status import Exit, signal_name
from engine.host.exits.oom_kills import OomKills
from engine.host.under_exec import parent_of
from engine.runtime.clock import now_ns

POOL_AGE = 1.0  # seconds after which a child that looks like one of a pool is a worker
OTHER_AGE = 10.0  # the same for other children
SHUTDOWN = 1.0  # seconds: a worker that ends this shortly before its master has ended with it
HELPERS = frozenset({"sh", "ash", "dash", "bash", "zsh", "busybox", "sleep"})
# What tells replicas with one command line apart in their environment.
_REPLICA = re.compile(rb"\0(?:\w*PORT|SUPERVISOR_PROCESS_NAME)=[^\0]*|\bpm_id\W+\d+")


def read(pid: int, name: str) -> bytes:
    with suppress(OSError), open(f"/proc/{pid}/{name}", "rb", buffering=0) as file:
        return file.read().rstrip(b"\0\n ")
    return b""


def _program(pid: int) -> str:
    return os.path.basename(processes.link(f"/proc/{pid}/exe")) or os.fsdecode(read(pid, "comm"))


def _surroundings(pid: int) -> tuple[object, ...]:
    """Returns what tells processes with one command line apart: directory, namespaces and a replica's variables."""
    links = (processes.link(f"/proc/{pid}/{name}") for name in ("cwd", "ns/pid", "ns/net"))
    return *links, set(_REPLICA.findall(b"\0" + read(pid, "environ")))


@dataclass
class Member:
    """A process whose exit is awaited."""

    process: processes.Identity
    started: int  # monotonic ns
    is_inspectable: bool
    is_main: bool = False
    is_worker: bool = False
    may_detach: bool = False  # it may be the launcher of a daemon, whose exit is no exit of the node
    code: int | None = None


class Lineage:
    """Decides which processes belong to a node. Children that run one of the programs in `stores` are no workers."""

    def __init__(self, *, has_workers: bool, seeks_successors: bool, stores: Collection[str] = ()) -> None:
        self.main = 0  # the pid, or 0 while the node is down
        self.members: dict[int, Member] = {}
        self.oom_kills = OomKills()
        self.asked_at = time.monotonic()
        self.worker_ended_at = 0
        self.is_light = False  # only the exit of its main process matters
        self._has_workers, self._seeks_successors = has_workers, seeks_successors
        self._no_workers = HELPERS | set(stores)
        self._began = now_ns()
        self._line = self._parent_line = b""
        self._surroundings: tuple[object, ...] = ()
        self.cluster = 0  # the pid of the pm2 that runs the node in cluster mode
        self._worker_titles: set[bytes] = set()
        self._exits: list[Exit] = []

    @property
    def awaits_successor(self) -> bool:
        return self._seeks_successors and not self.main and bool(self._line)

    def learn(self, pid: int) -> None:
        """Notes the main process's command and surroundings, to recognize a successor that never opens its port."""
        if (line := read(pid, "cmdline")) and line != self._line:
            parent, surroundings = parent_of(pid), _surroundings(pid)
            if read(pid, "cmdline"):  # else it has ended meanwhile
                self._line, self._parent_line, self._surroundings = (
                    line,
                    read(parent, "cmdline"),
                    surroundings,
                )
                in_cluster = self._parent_line.startswith(b"PM2") and b"cluster_mode" in read(pid, "environ")
                self.cluster = parent if in_cluster else 0

    def is_successor(self, pid: int, line: bytes) -> bool:
        if line != self._line:
            return False
        parent = parent_of(pid)
        has_same_starter = parent == os.getpid() or read(parent, "cmdline") == self._parent_line
        return has_same_starter and _surroundings(pid) == self._surroundings

    def children(self) -> list[int]:
        """Returns the pids that may be workers: the main process's descendants, and other instances of a pm2 cluster."""
        if not self.main or not self._has_workers:
            return []
        siblings = processes.children(self.cluster) if self.cluster else []
        instances = [pid for pid in siblings if pid != self.main and read(pid, "cmdline") == self._line]
        return instances + processes.descendants(self.main)

    def is_worker(self, member: Member) -> bool:
        """Returns whether a child is a long-lived worker, judged by its age or by having the title of an earlier worker."""
        pid = member.process["pid"]
        line, program, parent = read(pid, "cmdline"), _program(pid), parent_of(pid)
        if not line or program in self._no_workers:
            return False
        title = re.sub(rb"\d+", b"", line)
        is_nested = parent in self.members and self.members[parent].is_worker
        if title in self._worker_titles and not is_nested:
            return True
        age, was_there = (now_ns() - member.started) / 1e9, member.started < self._began
        is_same_program = program == _program(parent)
        in_pool = is_same_program and (was_there or (line == read(parent, "cmdline") and not is_nested))
        if (in_pool and age >= POOL_AGE) or ((is_same_program or was_there) and age >= OTHER_AGE):
            self._worker_titles.add(title)
            return True
        return False

    def record_exit(self, pid: int, at: int) -> None:
        member = self.members.pop(pid)
        code = member.code
        if pid == self.main:
            self.main = 0
            self._exits = [end for end in self._exits if not end.worker or at - end.at > SHUTDOWN * 1e9]
            for orphan in self.members.values():
                orphan.is_worker = False
        if not (member.is_main or member.is_worker) or (member.may_detach and not code):
            return
        if not member.is_main:
            self.worker_ended_at = at
        status, signal = (None, signal_name(-code)) if code and code < 0 else (code, None)
        out_of_memory = self.oom_kills.explain(code)
        self._exits.append(
            Exit(str(pid), at, member.started, status, signal, out_of_memory, not member.is_main)
        )

    def take_exits(self, *, last: bool) -> list[Exit]:
        """Returns and forgets the new exits, with the pid as `life`. A worker's exit is held back until its master has
        outlived it.
        """
        self.asked_at, due = time.monotonic(), now_ns() - SHUTDOWN * 1e9
        exits = self._exits
        self._exits = [end for end in exits if end.worker and end.at > due and not last]
        return [end for end in exits if end not in self._exits]
