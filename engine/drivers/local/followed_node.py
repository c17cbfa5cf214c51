"""Follows the processes of a node and of its failover manager while a fault is active, also through restarts."""

import os
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from engine import managers
from engine.drivers.local.node_managers import managers_of
from engine.drivers.local.node_pids import pids_of
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host import local_servers, processes
from engine.host.process_tracking import lineage
from engine.target import Node


def capture(node: Node | None, pids: Sequence[int]) -> Json:
    """Returns what `FollowedNode` needs, as JSON. A node that is down has no `pids`, and an elector has no `node`."""
    server = local_servers.of_process(pids[0]) if pids else None
    return {
        "node": node and [node.name, node.own_address, node.control, node.control_params],
        "data": str(server.data) if server else "",
        "server": _identities(pids),
        "manager": _identities(managers_of(pids)),
    }


def _identities(pids: Iterable[int]) -> list[processes.Identity]:
    found = []
    for pid in pids:
        with suppress(EngineError):  # the process has just ended
            found.append(processes.identity(pid))
    return found


def _launch_signature(pid: int) -> tuple[str, str, bytes]:
    """Returns the program, the working directory and the command line, which a restart usually repeats."""
    program, folder = (processes.link(f"/proc/{pid}/{name}") for name in ("exe", "cwd"))
    return program, folder, lineage.read(pid, "cmdline")


def _is_running(process: processes.Identity) -> bool:
    return processes.status(process) != "gone"


class _Program:
    """The known processes of a server or of a manager. The main one is the first."""

    def __init__(self, known: list[processes.Identity]) -> None:
        self.known = known
        self._launch = _launch_signature(known[0]["pid"]) if self.runs else None
        self._successors: list[int] = []

    @property
    def runs(self) -> bool:
        return bool(self.known) and _is_running(self.known[0])

    @property
    def pids(self) -> list[int]:
        return [*(process["pid"] for process in self.known), *self._successors]

    def update(self, found: Sequence[int], newcomers: Collection[int]) -> None:
        """Updates the known processes. While the main one is down, new ones with its command replace it."""
        current = _identities(found) or self.known[:1]
        self.known = current + [old for old in self.known if old not in current and _is_running(old)]
        if self.runs:
            self._launch, self._successors = _launch_signature(self.known[0]["pid"]), []
        else:
            self._successors = [pid for pid in newcomers if self._is_successor(pid)]

    def _is_successor(self, pid: int) -> bool:
        """Returns whether the process has this program's command, and is not a fork of another such one."""
        return _launch_signature(pid) == self._launch and self._launch not in map(
            _launch_signature, processes.ancestors(pid)
        )


class FollowedNode:
    """Tracks a node's server and failover manager. Each stays part of the node while the other is down."""

    def __init__(self, captured: Json) -> None:
        self._node, self._data = None, captured["data"]
        if captured["node"]:
            name, address, control, parameters = captured["node"]
            self._node = Node(name, address, control=control, control_params=parameters)
        self._server, self._manager = _Program(captured["server"]), _Program(captured["manager"])
        self._older = set(psutil.pids())  # these ran beside the node, so none of them has replaced it
        self._strangers: set[int] = set()  # newcomers that have called as clients, and their new ancestors
        self.has_restarted = not self._server.runs  # since it was captured
        self.was_missed = False  # whether a process of the node has called before it was recognized

    @classmethod
    def now(cls, captured: Json) -> "FollowedNode":
        """Returns the node with its present processes. It asks the driver only after a restart."""
        node = cls(captured)
        if node._is_incomplete:
            node.search()
        return node

    @property
    def _is_incomplete(self) -> bool:
        return not self._server.runs or (bool(self._manager.known) and not self._manager.runs)

    @property
    def managers(self) -> list[int]:
        return self._manager.pids

    @property
    def pids(self) -> list[int]:
        """The known processes, without the children that they have started since the last search."""
        return list(dict.fromkeys([*self._server.pids, *self._manager.pids]))

    def family(self) -> list[int]:
        """Returns the pids of the node's live processes and of all their descendants."""
        known = (pid for pid in self.pids if os.path.exists(f"/proc/{pid}/ns/net"))
        return list(dict.fromkeys(each for pid in known for each in (pid, *processes.descendants(pid))))

    def search(self) -> None:
        """Refreshes the node's processes by asking its driver, which may be slow."""
        running, was_incomplete = set(psutil.pids()), self._is_incomplete
        server: list[int] = []
        with suppress(EngineError):  # the node is down
            server = pids_of(self._node) if self._node else []
        self._server.update(server, running - self._older)
        self._manager.update(self._find_manager(server) if was_incomplete else [], running - self._older)
        if self._strangers and not self._strangers.isdisjoint(self.family()):
            self.was_missed = True
        if not self._is_incomplete:
            self._older, self._strangers = running, set()

    def _find_manager(self, server: Sequence[int]) -> list[int]:
        if server:
            return managers_of(server)
        is_lost = self._data and self._manager.known and not self._manager.runs
        starters = managers.starters().values() if is_lost else ()
        return [pid for starter in starters if (pid := starter.process_of(Path(self._data)))]

    def newcomers(self) -> list[int]:
        """Returns the processes that may have replaced a part of the node."""
        return sorted(set(psutil.pids()) - self._older) if self._is_incomplete else []

    def examine(self, newcomer: int) -> None:
        """Decides whether a new process that opens a connection is the node's, before that connection passes."""
        if newcomer not in self._strangers and newcomer not in self.family():
            self.search()
            if newcomer not in self.family():
                self._strangers |= {newcomer, *processes.ancestors(newcomer)} - self._older
