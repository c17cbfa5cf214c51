import os
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass

import psutil

from engine.collectors import Collector, NodeRecording, WatchedNode
from engine.collectors.records.connection_rows import CLOSE_WAIT, MAX_PEERS, OPEN, RESET, UNKNOWN, rows_of
from engine.collectors.stacks.sampling import APPLICATIONS, local_pids_of
from engine.formats.json_object import Json
from engine.host import processes
from engine.host.network import tcp_sockets
from engine.host.sockets import held_sockets
from engine.runtime.clock import NS, now_ns
from engine.target import Target, split_address

MAX_NODES = 5  # of one service
WORKERS_EVERY = 2 * NS
FIRST_RETRY = 2 * NS  # after a search for the node's process; it doubles each time
RESERVE = 2**20  # bytes of the recording that are left for the last entries


@dataclass(frozen=True)
class Connections(Collector):
    """How many connections an application held to each dependency, and which of a fault's it never closed."""

    def poll(self, watched: WatchedNode) -> None:
        service = watched.target
        if service.kind in APPLICATIONS and service.depends_on and watched.node in service.nodes[:MAX_NODES]:
            with suppress(OSError, psutil.Error):  # the process has ended, or belongs to another user
                watched.memory.setdefault("watch", _Watch(watched)).poll()

    def finish(self, watched: WatchedNode) -> None:
        if watch := watched.memory.get("watch"):
            with suppress(OSError, psutil.Error):
                watch.finish()

    def summarize(self, recording: NodeRecording) -> list[Json]:
        *counts, last = recording.entries
        if "held" not in last.data:
            return []
        counts = [entry for entry in counts if entry.data["pid"] == last.data["pid"]]
        faults = [fault for fault in recording.faults if counts and counts[0].at <= fault["injected_at"]]
        return [row for fault in faults for row in rows_of(fault, faults, counts, last)]


class _Watch:
    """Counts a process's connections. It reads the kernel's table only once a new socket lasts two polls."""

    def __init__(self, watched: WatchedNode) -> None:
        self._watched = watched
        self._found: list[int] = []  # by the driver, the main process first
        self._pids: set[int] = set()
        self._search_at = self._workers_at = self._polled_at = 0
        self._retry = FIRST_RETRY
        self._since: dict[int, int] = {}  # by inode, when it was first seen
        self._peers: dict[int, str | None] = {}  # by inode; None unless it is an outgoing connection
        self._recorded: Json = {}

    @property
    def _is_running(self) -> bool:
        return bool(self._found and processes.link(f"/proc/{self._found[0]}/exe"))

    def poll(self) -> None:
        if not self._is_running:
            if now_ns() < self._search_at:
                return
            self._search_at, self._retry = now_ns() + self._retry, 2 * self._retry
            self._found, self._workers_at, self._polled_at = local_pids_of(self._watched.node), 0, 0
        now, main = now_ns(), self._found[0]
        if now >= self._workers_at:
            self._pids, self._workers_at = {*self._found, *processes.descendants(main)}, now + WORKERS_EVERY
        held = held_sockets.held_by(self._pids)
        self._since = {inode: self._since.get(inode, now) for inode in held}
        self._peers = {inode: peer for inode, peer in self._peers.items() if inode in held}
        lasting = [inode for inode, since in self._since.items() if since < now]
        if any(inode not in self._peers for inode in lasting):
            self._identify_peers(held, now)
        counts = Counter(peer for inode in lasting if (peer := self._peers[inode]) is not None)
        entry = {"pid": main, "counts": dict(counts.most_common(MAX_PEERS))}
        if self._polled_at and entry != self._recorded and self._watched.room() > RESERVE:
            self._watched.record(entry, at=self._polled_at)
            self._recorded = entry
        self._polled_at = now

    def _identify_peers(self, held: dict[int, str], now: int) -> None:
        table = held_sockets.table(self._found[0])
        served = {each.own_port for each in table.values() if each.state == tcp_sockets.LISTEN}
        for inode in held.keys() - self._peers.keys():
            if each := table.get(inode):
                self._peers[inode] = (
                    None if each.own_port in served else self._dependency_name(each.host, each.port)
                )
            elif self._since[inode] < now:
                self._peers[inode] = UNKNOWN if held_sockets.is_tcp(held[inode]) else None

    def _dependency_name(self, host: str, port: int) -> str:
        """Returns the name of the dependency at an address, or else its port.

        A redirected socket still has the dependency's address, and a link has that of its node.
        """
        watched = self._watched
        known = [
            (s.name, end)
            for s in watched.services
            if s.name in watched.target.depends_on
            for end in _endpoints(s)
        ]
        names = {name for name, end in known if end == (host, port)}
        names = names or {name for name, end in known if end[1] == port}
        return names.pop() if len(names) == 1 else f"port {port}"

    def finish(self) -> None:
        if not (self._is_running and self._recorded):
            return
        self.poll()
        now, table = now_ns(), held_sockets.table(self._found[0])
        states = {
            i: CLOSE_WAIT if each.state == tcp_sockets.CLOSE_WAIT else OPEN for i, each in table.items()
        }
        held = Counter(
            (peer, states.get(inode, RESET), round((now - self._since[inode]) / NS, 6))
            for inode, peer in self._peers.items()
            if peer is not None
        )
        groups = [[*group, number] for group, number in held.items()]
        threads = sum(map(_count_threads, self._pids))
        self._watched.record({"pid": self._found[0], "threads": threads, "held": groups}, at=now)


def _endpoints(service: Target) -> Iterator[tuple[str, int]]:
    for node in service.nodes:
        for address in (node.address, node.upstream, *node.aliases):
            with suppress(ValueError):
                yield split_address(address)


def _count_threads(pid: int) -> int:
    with suppress(OSError):
        return len(os.listdir(f"/proc/{pid}/task"))
    return 0
