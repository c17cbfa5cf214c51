"""The exits of one node: what its driver remembers, and what the kernel of its host reports."""

import secrets
import time
from contextlib import suppress
from dataclasses import asdict, fields, replace

from engine import kinds
from engine.drivers.shared.base import Life, control
from engine.drivers.ssh.remote_engine import RemoteDriver
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host.exits import exit_monitor, exit_status
from engine.host.process_tracking import lineage
from engine.runtime.clock import now_ns
from engine.target import WORKER, Node

# The children of other kinds come and go with their clients.
APPLICATIONS = ("", "http", "grpc", "tcp", WORKER)
MAX_LAG = 5 * 10**9  # ns by which a manager's exit may precede the poll before; more is a wrong clock
RETRY_INTERVAL = 5.0  # seconds without a question to a host that gave no answer
_remote_watches: dict[str, "ExitWatch"] = {}  # the watches of runs on other hosts, by id


class ExitWatch:
    """Collects a node's exits from its driver and the kernel. An exit that both report has the same `life`."""

    def __init__(self, node: Node, *, is_light: bool = False) -> None:
        """A light watch follows only the main process that a poll finds: no workers, and no short-lived successors."""
        stores = [
            program
            for name, kind in kinds.built_in()
            if name not in APPLICATIONS
            for program in kind.programs
        ]
        self.lineage = lineage.Lineage(
            has_workers=not is_light and node.kind in APPLICATIONS,
            seeks_successors=not is_light and node.control != "docker",  # its engine remembers every life
            stores=stores,
        )
        self.lineage.is_light = is_light
        self._id = secrets.token_hex(8)
        self._latest = Life("")
        self._lives: dict[str, str] = {}  # their ids by pid
        self._reported: set[str] = set()
        self._polled_at = 0
        self._retry_at = 0.0

    def poll(self, node: Node, *, last: bool = False) -> tuple[Life | None, list[exit_status.Exit]]:
        """Returns the node's current life, if known, and its new exits. The `last` poll ends the watch."""
        driver, life = control(node), None
        if isinstance(driver, RemoteDriver):
            return self._poll_remote(driver, node, last)
        with suppress(EngineError):  # the kernel still reports the exit of a container that was removed
            life = driver.life(node, self._latest.id) if driver else None
        if life and life.id:
            if self.lineage.cluster and self._latest.pid in self.lineage.members:
                life = self._latest  # pm2 lists another instance first, but this one still runs
            self._latest = life
            if life.pid:
                self._lives[str(life.pid)] = life.id
                exit_monitor.MONITOR.follow(self.lineage, life.pid)
        seen = exit_monitor.MONITOR.exits(self.lineage, last=last)
        exits = [replace(end, life=self._lives.get(end.life, end.life)) for end in seen]
        return life, exits + (self._new_driver_exits(life) if life else [])

    def _new_driver_exits(self, life: Life) -> list[exit_status.Exit]:
        """Returns the driver's unreported exits, with their times clamped to about the last poll interval."""
        new = [end for end in life.exits if end.life not in self._reported]
        self._reported.update(end.life for end in new)
        before, self._polled_at = self._polled_at, now_ns()
        if not before:
            return []  # they are older than the watch
        return [replace(end, at=min(max(end.at, before - MAX_LAG), self._polled_at)) for end in new]

    def _poll_remote(
        self, driver: RemoteDriver, node: Node, last: bool
    ) -> tuple[Life | None, list[exit_status.Exit]]:
        if time.monotonic() < self._retry_at:
            return None, []
        try:
            there = driver.remote_node(node)
            told = driver.ask({"do": "exits", "id": self._id, "node": there, "last": last})["watch"]
        except EngineError:  # also from an agent of an earlier release
            self._retry_at = time.monotonic() + RETRY_INTERVAL
            return None, []
        offset = now_ns() - told["now"]
        exits = [
            exit_status.Exit(**{field.name: row[field.name] for field in fields(exit_status.Exit)})
            for row in told["exits"]
        ]
        exits = [
            replace(end, at=end.at + offset, started=end.started and end.started + offset) for end in exits
        ]
        return Life(*told["life"]) if told["life"] else None, exits


def serve(id: str, node: Node, *, last: bool) -> Json:
    """Polls a node's exits on behalf of a run on another host, and returns them as JSON."""
    for key, watch in list(_remote_watches.items()):
        if time.monotonic() - watch.lineage.asked_at > exit_monitor.ABANDONED:
            _remote_watches.pop(key, None)
    watch = _remote_watches.get(id) or _remote_watches.setdefault(id, ExitWatch(node))
    life, exits = watch.poll(node, last=last)
    return {
        "life": [life.id, life.ended, life.age] if life else None,
        "exits": [asdict(end) for end in exits],
        "now": now_ns(),
    }
