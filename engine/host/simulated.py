"""The faults of a simulated node of the `memory` driver, as its probe and its client read them."""

from engine import state
from engine.formats.json_object import Json
from engine.target import Node


def active_faults(node: Node) -> Json:
    """Returns a simulated node's faults, as {"down": True} or {"paused": True}, or {} for none."""
    cluster = node.control_params.get("cluster", "memory")
    faults: Json | None = state.read(state.root() / "memory" / f"{cluster}.{node.name}.json")
    return faults or {}
