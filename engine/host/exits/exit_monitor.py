"""One thread that waits for the exits of all watched processes of this host. Needs the pidfd of Linux 5.3."""

import os
import select
import threading
import time
from contextlib import suppress
from pathlib import Path

from engine.errors import Unreachable
from engine.host import processes
from engine.host.exits import exit_status
from engine.host.exits.exit_status import Connector, Exit
from engine.host.process_tracking import descriptors
from engine.host.process_tracking.lineage import Lineage, Member, read
from engine.host.restarting import respawn
from engine.host.under_exec import parent_of
from engine.runtime.clock import now_ns

INTERVAL = 0.1  # seconds between two rounds
LIGHT_INTERVAL = 1.0  # the same if all watches are light; an exit still begins a round at once
SEEK_INTERVAL = 0.02  # the same while a node is down, or a worker is being replaced
MAX_LOAD = 0.05  # the share of a core that the rounds may take
START_TIME = 2.0  # seconds in which a new process may still get its command line
STATUS_TIMEOUT = 0.05  # seconds by which the status may follow the exit
ABANDONED = 60.0  # seconds without a question after which a node is forgotten
MAX_WATCHED = 256  # descriptors, beyond which only main processes are added
MAX_YOUNG = 128  # the newest pids among which a successor is sought


class Monitor:
    """Waits for the exits of nodes' processes in one thread, which runs only while a node is watched."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lineages: set[Lineage] = set()
        self._watched: dict[int, tuple[Lineage, int]] = {}  # by pidfd, with the pid
        self._epoll: select.epoll | None = None
        self._connector: Connector | None = None
        self._young: dict[int, float] = {}  # when each new pid was first seen
        self._last_pid = 0

    def follow(self, lineage: Lineage, pid: int) -> None:
        """Watches `pid` as the main process of the node, and its children."""
        if not hasattr(select, "epoll"):
            return
        with self._lock, suppress(OSError):  # out of descriptors
            if self._epoll is None:
                self._epoll, self._last_pid = select.epoll(), 0
                with suppress(OSError):
                    self._connector = Connector()
                threading.Thread(
                    target=self._run, args=[self._epoll], name="exit-monitor", daemon=True
                ).start()
            self._lineages.add(lineage)
            self._collect()
            if member := self._watch(lineage, pid):
                lineage.main, member.is_main, member.may_detach = pid, True, False
                lineage.learn(pid)
                lineage.oom_kills.sample(pid)
                self._watch_children(lineage)

    def exits(self, lineage: Lineage, *, last: bool = False) -> list[Exit]:
        """Returns the node's exits since the previous call. With `last`, it also ends the watch."""
        with self._lock:
            self._collect()
            if last:
                self._forget(lineage)
            return lineage.take_exits(last=last)

    def _watch(self, lineage: Lineage, pid: int) -> Member | None:
        if self._epoll and pid not in lineage.members:
            with suppress(OSError, Unreachable):  # it has ended, or is a thread
                process, is_inspectable = processes.identity(pid), bool(processes.link(f"/proc/{pid}/exe"))
                age = (processes.ticks() - process["started"]) / processes.TICKS_PER_SECOND
                pidfd = descriptors.of_process(pid)
                self._watched[pidfd] = lineage, pid
                lineage.members[pid] = Member(process, now_ns() - int(age * 1e9), is_inspectable)
                self._epoll.register(pidfd, select.EPOLLIN)
        return lineage.members.get(pid)

    def _watch_children(self, lineage: Lineage) -> None:
        with suppress(Unreachable):
            for pid in lineage.children():
                if pid not in lineage.members and (
                    len(self._watched) >= MAX_WATCHED or not read(pid, "cmdline")
                ):
                    continue  # a zombie has no command line
                if member := self._watch(lineage, pid):
                    is_node = any(pid == other.main for other in self._lineages)
                    member.is_worker = not is_node and (member.is_worker or lineage.is_worker(member))

    def _release(self, pidfd: int) -> None:
        del self._watched[pidfd]
        if self._epoll:
            with suppress(OSError):
                self._epoll.unregister(pidfd)  # closing is not enough while a forked child has a copy
        os.close(pidfd)

    def _forget(self, lineage: Lineage) -> None:
        self._lineages.discard(lineage)
        lineage.members.clear()
        for pidfd in [pidfd for pidfd, (owner, _) in self._watched.items() if owner is lineage]:
            self._release(pidfd)

    def _run(self, epoll: "select.epoll") -> None:
        """Collects exits and looks for successors in rounds, until no node is watched."""
        debt = 0.0  # seconds to rest, so that a host that starts many processes can't keep this thread busy
        while True:
            used, began = time.thread_time(), time.monotonic()
            with self._lock:
                self._collect()
                for lineage in [one for one in self._lineages if began - one.asked_at > ABANDONED]:
                    self._forget(lineage)
                if not self._lineages:
                    epoll.close()
                    if self._connector:
                        self._connector.close()
                    self._epoll = self._connector = None
                    return
                is_seeking = self._seek_successors()
                interval = LIGHT_INTERVAL if all(one.is_light for one in self._lineages) else INTERVAL
            events, is_rested = select.poll(), debt < 1.0
            events.register(epoll, select.POLLIN)
            if is_seeking and is_rested and self._connector:
                events.register(self._connector.socket, select.POLLIN)  # an exec may be that of a successor
            events.poll(1000 * (SEEK_INTERVAL if is_seeking and is_rested else interval))
            debt = max(0.0, debt + (time.thread_time() - used) / MAX_LOAD - (time.monotonic() - began))

    def _collect(self) -> None:
        """Records the exit of each watched process that has ended, with its exit code."""
        ready = self._epoll.poll(0) if self._epoll else []
        at, deadline = now_ns(), time.monotonic() + STATUS_TIMEOUT
        for pidfd, _ in ready:
            lineage, pid = self._watched[pidfd]
            member = lineage.members[pid]
            while member.is_main or member.is_worker:
                member.code = self._read_exit_code(pidfd, member)
                if member.code is not None or time.monotonic() > deadline:
                    break
                time.sleep(0.002)  # the kernel wakes a pidfd before it sends the event with the status
            self._release(pidfd)
            lineage.record_exit(pid, at)
        self._read_events()

    def _read_exit_code(self, pidfd: int, member: Member) -> int | None:
        zombie = exit_status.code_of_zombie(member.process) if member.is_inspectable else None
        self._read_events()
        codes = zombie, exit_status.code_of_reaped(pidfd), member.code, respawn.exit_code(member.process)
        return next((code for code in codes if code is not None), None)

    def _read_events(self) -> None:
        for pid, code in self._connector.codes() if self._connector else ():
            for lineage in self._lineages:
                if member := lineage.members.get(pid):
                    member.code = code

    def _seek_successors(self) -> bool:
        """Looks for the successors of main processes and workers. Returns whether any is awaited."""
        self._note_new_pids()
        refilling = [one for one in self._lineages if now_ns() - one.worker_ended_at < START_TIME * 1e9]
        for lineage in refilling:
            self._watch_children(lineage)
        down = [lineage for lineage in self._lineages if lineage.awaits_successor]
        for pid in reversed(list(self._young)) if down else ():
            line = read(pid, "cmdline")
            if not line and not os.path.exists(f"/proc/{pid}"):
                del self._young[pid]
            heir = next((one for one in down if not one.main and one.is_successor(pid, line)), None)
            if heir and not any(pid in one.members for one in self._lineages):
                parent = parent_of(pid)
                if member := self._watch(heir, pid):
                    heir.main, member.is_main = pid, True
                    member.may_detach = parent in (1, os.getpid()) or read(parent, "comm") == b"systemd"
                    heir.oom_kills.sample(pid)
        return bool(down or refilling)

    def _note_new_pids(self) -> None:
        """Notes the pids of new processes. The kernel gives them out in order, so no scan of /proc is needed."""
        with suppress(OSError, ValueError):
            last, now = int(Path("/proc/loadavg").read_bytes().split()[-1]), time.monotonic()
            first = max(self._last_pid if self._last_pid <= last else 0, last - MAX_YOUNG)
            young = [(pid, seen) for pid, seen in self._young.items() if now - seen < START_TIME]
            young += [(pid, now) for pid in range(first + 1, last + 1)]
            self._young, self._last_pid = dict(young[-MAX_YOUNG:]), last


MONITOR = Monitor()
