"""A node that has ended under a fault which was not meant to end it is started again by the rollback."""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from engine.drivers import control
from engine.errors import EngineError
from engine.faults import ends_node
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack, Revive
from engine.undo.recorded_fault import heal_and_read_back, parts, read_back
from engine.undo.store import UndoRecord, records


def capture(node: Node, peers: Sequence[Node]) -> Captured:
    """Returns what is needed to start the node again if the fault ends it, or {} if it does not run."""
    with contextlib.suppress(EngineError):
        if isinstance(own := control(node), Revive):
            life = own.capture_life(node)
            return {"life": life | own.capture_followers(node, peers, life)}
    return {}


def after(state: Path, record: UndoRecord, fault: ReadBack, patience: float) -> ReadBack:
    """Restarts the node if it died under a fault that is now gone, and adds the outcome to the result `fault`."""
    if not fault.gone or "life" not in record.captured:
        return fault
    (driver,) = record.node["driver"]
    stop = replace(record, fault="stop", params={}, driver=driver, captured=record.captured["life"])
    if read_back(stop).untouched or any(_keeps_down(other, stop) for other in records(state)):
        return fault
    node = heal_and_read_back(stop, patience)
    return replace(node, text=f"{fault.text}; {node.text}", untouched=False)


def _keeps_down(other: UndoRecord, stop: UndoRecord) -> bool:
    """Returns whether the rollback of `other`, an active fault on the node or its dependency, will start it."""
    if other.id == stop.id or other.state not in ("injecting", "active"):
        return False
    if other.node.get("driver") == stop.node["driver"]:
        return "life" in other.captured or record_ends_node(other)
    units = (other.captured.get("dependents") or {}).get("units", [])
    guests = [guest["id"] for guest in other.captured.get("guests", [])]
    return (stop.captured.get("unit") in units or stop.captured.get("id") in guests) and record_ends_node(
        other
    )


def record_ends_node(record: UndoRecord) -> bool:
    try:
        fault, driver, _ = parts(record)
    except EngineError:
        return False
    return ends_node(fault.required(), driver)
