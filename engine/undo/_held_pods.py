"""After an agent or an ephemeral container has frozen a pod or kept it down, the rollback waits until it is ready."""

import time
from dataclasses import replace
from typing import Any

from engine.drivers import Driver, control
from engine.faults import Fault, ends_node
from engine.target import Node
from engine.target.capabilities import Captured, Pause, ReadBack
from engine.undo.recorded_fault import heal_and_read_back, read_back
from engine.undo.store import UndoRecord

KEY = "pod_life"  # in `captured`: what the pod's own driver has captured, with that driver
POLL_INTERVAL = 0.2  # seconds


def capture(fault: Fault, inside: Driver, node: Node) -> Captured:
    """Returns what is needed to wait for a pod that the fault ends or freezes, and else {}. Raises Refused or
    Unreachable.
    """
    is_crash = ends_node(fault.required(), inside)
    if not (is_crash or fault.required() is Pause):
        return {}
    own: Any = control(node)
    return {KEY: own.capture(node) | {"keep_down": is_crash, "driver": {node.control: node.control_params}}}


def wait_until_ready(record: UndoRecord, fault: ReadBack, patience: float) -> ReadBack:
    """Waits until the pod is ready once the `fault` is gone, and returns what was read back."""
    if not fault.gone or not (life := record.captured.get(KEY)):
        return fault
    (driver,) = life["driver"]
    node = record.node | {"driver": life["driver"]}
    stop = replace(record, fault="stop", params={}, node=node, driver=driver, captured=life)
    end = time.monotonic() + patience
    while life["keep_down"] and read_back(stop).untouched and time.monotonic() < end:
        time.sleep(POLL_INTERVAL)  # The kubelet reports the exit a moment later.
    return replace(heal_and_read_back(stop, patience), untouched=False)
