"""Simulated nodes for tests and demos. Their state is a file, so any process can roll them back."""

import fcntl
import json
import os
from dataclasses import dataclass
from typing import Any, ClassVar

from engine import state
from engine.drivers import Driver
from engine.drivers.shared.processes import not_running
from engine.formats.json_object import Json
from engine.host.footprints import Footprint
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack


@dataclass(frozen=True)
class Memory(Driver):
    """A simulated node, which can be killed, stopped, restarted and paused."""

    shows_effect: ClassVar[bool] = True
    cluster: str = param("memory", help="Name of the simulated cluster.")

    def _file(self, name: str) -> Any:
        return state.root() / "memory" / f"{self.cluster}.{name}.json"

    def victim(self, node: Node) -> str:
        return f"the simulated node {node.name}"

    def footprint(self, node: Node) -> Footprint:
        return Footprint.of([f"simulated {self._file(node.name)}"])

    def look(self, name: str) -> Json:
        """Returns the simulated node's state, such as {"down": True, "paused": False}."""
        return state.read(self._file(name)) or {}

    def why_not_running(self, node: Node) -> str:
        now = self.look(node.name)
        if now.get("down"):
            return not_running()
        return "paused" if now.get("paused") else ""

    def _set(self, name: str, **what: bool) -> None:
        path = self._file(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        folder = os.open(path.parent, os.O_RDONLY)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX)  # two faults on one node may be rolled back at the same time
            state.write_quickly(path, json.dumps({**self.look(name), **what}), room=256)
        finally:
            os.close(folder)

    def capture(self, node: Node) -> Captured:
        return {"node": node.name, "may_answer_when_down": True}  # a simulated fault stops no real server

    def signal(self, captured: Captured, signal: str) -> None:
        self.stop(captured, 0.0)

    def stop(self, captured: Captured, grace: float) -> None:
        captured["ended"] = True  # a simulated node has no pid that would differ after a restart
        self._set(captured["node"], down=True)

    def start(self, node: Node, captured: Captured) -> None:
        self._set(captured["node"], down=False)

    def running(self, node: Node, captured: Captured) -> ReadBack:
        down = bool(self.look(captured["node"]).get("down"))
        return ReadBack(
            not down, f"{node.name} is {'down' if down else 'up'}", not (down or "ended" in captured)
        )

    def pause(self, captured: Captured) -> None:
        self._set(captured["node"], paused=True)

    def unpause(self, captured: Captured) -> None:
        self._set(captured["node"], paused=False)

    def unpaused(self, captured: Captured) -> ReadBack:
        paused = bool(self.look(captured["node"]).get("paused"))
        return ReadBack(not paused, f"{captured['node']} {'is paused' if paused else 'runs on'}")
