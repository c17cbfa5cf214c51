"""Nodes that are reached by the actions of Chaos Toolkit extensions."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from engine.drivers import Driver
from engine.drivers.shared import chaostoolkit
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import ActionCall, Captured


@dataclass(frozen=True)
class Chaostoolkit(Driver):
    """Actions of an installed Chaos Toolkit extension. Allow them in CHAOSBOARD_ACTIONS."""

    timeout: float = param(20.0, unit="duration", help="Timeout of each action.", least=0.1, most=25)

    def why_not_offered(self, capability: type) -> str:
        return chaostoolkit.why_not_available()

    def why_not_inject(self, node: Node) -> str:
        return chaostoolkit.why_not_available()

    def victim(self, node: Node) -> str:
        return f"whatever the action is told of {node.name}"

    def capture_act(self, node: Node, calls: Sequence[ActionCall]) -> Captured:
        host, _, port = node.address.rpartition(":")
        configuration = {"node": node.name, "address": node.address, "host": host, "port": port}
        chaostoolkit.check(calls, configuration, self.timeout)
        return {"configuration": configuration}

    def call(self, captured: Captured, call: ActionCall, mark: str = "") -> None:
        chaostoolkit.run(call, captured["configuration"], self.timeout, mark)

    def look(self, captured: Captured, call: ActionCall, tolerance: Any) -> tuple[bool, Any]:
        """Runs a probe, and returns whether its result is within the tolerance, and that result."""
        return chaostoolkit.look(call, tolerance, captured["configuration"], self.timeout)
