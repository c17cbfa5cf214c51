"""Remembers how the nodes of a service were started, so that a later run can start those that have exited.

What is captured may hold secrets, such as the environment of a process. It is sealed like an undo record.
"""

import hashlib
import json
import time
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import psutil

from engine import credentials
from engine import state as files
from engine.drivers import control, selector_of
from engine.errors import EngineError
from engine.faults import other_nodes
from engine.formats.json_object import Json
from engine.parameters import dump
from engine.records.causes import Cause
from engine.target import Node, Target
from engine.target.capabilities import Captured, ReadBack, Restart
from engine.undo.recorded_fault import heal_and_read_back, read_node
from engine.undo.store import REMEMBERED, UndoRecord, records

# The drivers whose nodes chaosboard starts from this host. A pod is left to its controller.
DRIVERS = frozenset({"process", "lab", "linked", "systemd", "docker"})
BOOT_TOLERANCE = 30.0  # seconds by which the boot time moves when the clock is corrected


def remember(state: Path, service: Target) -> None:
    """Stores how to start each running node of the service again. For the others, it keeps what was stored earlier."""
    nodes = _read_remembered(state, service)
    for node in service.nodes:
        with suppress(EngineError, OSError, psutil.Error):
            own = control(node)
            if own and node.control in DRIVERS and not own.starts() and not _has_fault(state, node):
                assert isinstance(own, Restart)
                captured = own.capture(node)
                nodes.pop(node.name, None)  # a leader that must not be started again is refused next
                captured |= own.capture_followers(node, other_nodes(service, [node.name]), captured)
                nodes[node.name] = {"node": node.to_dict(), "captured": captured}
    with suppress(OSError):  # the run notices a full disk by itself
        if nodes:
            sealed = credentials.seal_data(state, {"booted": psutil.boot_time(), "nodes": nodes})
            files.write_quickly(_file_of_service(state, service), json.dumps(sealed))
        else:
            forget(state, service)


def forget(state: Path, service: Target) -> None:
    files.remove(_file_of_service(state, service))


def with_known_nodes(state: Path, service: Target) -> Target:
    """Returns the service with its remembered nodes if it has none: a selector can't find a process that has exited."""
    if service.nodes:
        return service
    return replace(
        service, nodes=tuple(read_node(known["node"]) for known in _read_remembered(state, service).values())
    )


def exited(state: Path, service: Target) -> list[tuple[Node, Captured]]:
    """Returns the remembered nodes that don't run, except those that a fault keeps down. Raises EngineError.

    A leader comes last, since it starts only when its followers answer.
    """
    known = _read_remembered(state, service)
    down = [
        (node, known[node.name]["captured"])
        for node in service.nodes
        if node.name in known
        and known[node.name]["node"]["driver"] == node.to_dict().get("driver")
        and is_down(node)
        and not _has_fault(state, node)
    ]
    return sorted(down, key=lambda each: "led" in each[1])


def is_down(node: Node) -> bool:
    """Returns whether the node's driver finds no process. A paused node is not down. Raises EngineError."""
    own = control(node)
    return own is not None and own.why_not_running(node).startswith(Cause.NOT_RUNNING)


def start(node: Node, captured: Captured, patience: float) -> ReadBack:
    """Starts the node as the rollback of `stop` does: through its manager, and never as a second leader."""
    if why := captured.get("why_not_restart"):
        return ReadBack(False, why)
    stop = UndoRecord(
        id="",
        run="",
        step="",
        fault="stop",
        params={},
        node={**node.to_dict(), "kind": node.kind, "connection": dump(node.connection)},
        driver=node.control,
        captured=captured,
        line=f"start {node.name}",
        state="healing",
        injected_at=time.time(),
        expires_at=time.time(),
    )
    return heal_and_read_back(stop, patience)


def _has_fault(state: Path, node: Node) -> bool:
    return any(record.node.get("driver") == node.to_dict().get("driver") for record in records(state))


def _read_remembered(state: Path, service: Target) -> Json:
    """Returns what is stored for each node, by name. After a reboot that is nothing, since the pids mean other processes."""
    with suppress(OSError, ValueError, KeyError):
        known = credentials.reveal_data(state, files.read(_file_of_service(state, service)) or {})
        if abs(known["booted"] - psutil.boot_time()) < BOOT_TOLERANCE:
            return dict(known["nodes"])
    return {}


def _file_of_service(state: Path, service: Target) -> Path:
    """Returns the file for the service's nodes. Its name depends on the drivers too, since two services may share a name."""
    selector = selector_of(service)
    ways = dump(selector) if selector else [node.to_dict().get("driver") for node in service.nodes]
    key = json.dumps([service.name, ways], sort_keys=True)
    return state / REMEMBERED / f"{hashlib.sha256(key.encode()).hexdigest()[:32]}.json"
