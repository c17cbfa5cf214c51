"""The fault, the driver and the node of an undo record: healed, and read back from the system."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

from engine import credentials
from engine.drivers import REGISTRY as DRIVERS
from engine.drivers import RemoteDriver
from engine.drivers.local import with_manager
from engine.drivers.shared import former_leaders
from engine.errors import BadInput, EngineError, Refused, Unreachable
from engine.faults import REGISTRY as FAULTS
from engine.faults import Fault, ends_node, own_disks
from engine.faults.links import standing_calls, standing_redirect
from engine.parameters import build
from engine.records.causes import Cause
from engine.runtime.clock import hurry, now_ns
from engine.runtime.crash import log_defect
from engine.target import Node, NodeDocument
from engine.target.capabilities import Effect, ReadBack
from engine.target.connection import Connection
from engine.undo.store import UndoRecord, remaining

MIN_RETRY_DELAY = 0.5  # seconds until one that is not gone yet is healed again; doubled after each try
STAY_UP_INTERVAL = 0.1  # seconds
STANDING: dict[str, type[Fault]] = {  # what lasts for a whole run, and disturbs nothing by itself
    standing_redirect.NAME: standing_redirect.StandingRedirect,
    standing_calls.NAME: standing_calls.StandingCalls,
    own_disks.NAME: own_disks.MoveToDisks,
}
STEP_IN = "redirect in "  # begins the step of a standing record on another service than the target


def heal_and_read_back(record: UndoRecord, patience: float) -> ReadBack:
    """Rolls back the record's fault, again and again for up to `patience` seconds until it is seen gone. Errors become
    results.
    """
    try:
        fault, driver, node = parts(record)
        if isinstance(driver, RemoteDriver):
            return _heal_remote(record, fault, driver, node, patience)
        with hurried():
            fault.heal(driver, node, record.captured, record.id)
        healed, delay = time.monotonic(), MIN_RETRY_DELAY
        end, lifted_at = healed + patience, now_ns()
        while True:
            result = fault.read_back(driver, node, record.captured, record.id)
            result = former_leaders.demote_started(record.captured, node, result)
            if result.gone and "stay_up" in record.captured:
                return _check_stays_up(record, result)
            if result.gone or time.monotonic() > end or former_leaders.awaits_answer(record.captured):
                return replace(result, lifted_at=lifted_at)
            # Once may not do: a program ends at once while its old pid file still seems to be valid.
            if time.monotonic() > healed + delay:
                fault.heal(driver, node, record.captured, record.id)
                healed, delay = time.monotonic(), delay * 2
            time.sleep(0.02)
    except BadInput as error:
        return ReadBack(None, f"can't be rolled back by this version: {error}")
    except Exception as error:
        return ReadBack(None, _describe_error(error))


def _heal_remote(
    record: UndoRecord, fault: Fault, driver: RemoteDriver, node: Node, patience: float
) -> ReadBack:
    """Has the remote host roll back the fault. For a former leader, it first tells that host whether a follower was
    promoted.
    """
    captured, end = record.captured, time.monotonic() + patience
    if "led" not in captured or not (ends_node(fault.required(), driver) or _has_node_ended(driver, node)):
        captured.pop("promoted", None)  # an earlier answer may no longer be true
        return driver.heal_remote(record)
    while True:
        captured |= former_leaders.ask_succession(captured)
        try:
            result = former_leaders.read_back_remote(captured, node, driver.heal_remote(record))
        except Unreachable as error:
            if not captured["led"]["followers"]:
                raise
            return ReadBack(
                None, f"{error} {node.name} was a leader, so it may stay down until contact returns."
            )
        if result.gone or not captured["doubt"] or time.monotonic() > end:
            return result
        time.sleep(MIN_RETRY_DELAY)  # a follower may be starting


def _has_node_ended(driver: RemoteDriver, node: Node) -> bool:
    with suppress(EngineError):  # no error may prevent the rollback
        return driver.why_not_running(node).startswith(Cause.NOT_RUNNING)
    return False


@contextmanager
def hurried() -> Iterator[None]:
    """Raises this thread to the priority of the prober for the block, since that would starve it. Its children don't
    inherit it.
    """
    before, is_hurried = os.getpriority(os.PRIO_PROCESS, 0), False
    with suppress(OSError, AttributeError):  # only root may, and only on Linux
        if before == 0 and os.geteuid() == 0:
            os.sched_setscheduler(0, os.sched_getscheduler(0) | os.SCHED_RESET_ON_FORK, os.sched_getparam(0))
            is_hurried = hurry()
    try:
        yield
    finally:
        if is_hurried:
            os.setpriority(os.PRIO_PROCESS, 0, before)


def _check_stays_up(record: UndoRecord, started: ReadBack) -> ReadBack:
    """Checks that a node which exited after an earlier rollback now runs for `stay_up` seconds."""
    end = time.monotonic() + record.captured["stay_up"]
    while time.monotonic() < end:
        time.sleep(STAY_UP_INTERVAL)
        if read_back(record).gone is False:
            return ReadBack(False, f"{record.node_name} exits soon after each start")
    return replace(started, text=f"{started.text}; it had exited again after its first start")


def read_back(record: UndoRecord) -> ReadBack:
    """Returns what the system shows of the fault now, without rolling anything back."""
    try:
        fault, driver, node = parts(record)
        if isinstance(driver, RemoteDriver):
            return driver.look_remote(record)
        result: ReadBack = fault.read_back(driver, node, record.captured, record.id)
        return result
    except Exception as error:
        return ReadBack(None, _describe_error(error))


def effect(record: UndoRecord) -> Effect:
    """Measures the active fault at its target; `holds` is None where that is impossible."""
    try:
        fault, driver, node = parts(record)
        bypassed = fault.why_bypassed(node, record.captured, record.injected_at)
        if isinstance(driver, RemoteDriver):
            measured = driver.effect_remote(record)
        elif fault.measures_effect(driver, node):
            measured = fault.effect(driver, node, record.captured, record.id)
            measured = replace(measured, mechanism=fault.mechanism_of(driver, record.captured))
        else:
            return Effect(None)
        if remaining(record) <= 0:  # its rules have expired as planned
            return replace(measured, leaked=False)
        if bypassed:
            return replace(measured, text=bypassed, enough=False, hits=None, leaked=True)
        return measured
    except Exception as error:
        return Effect(None, _describe_error(error))


def _describe_error(error: Exception) -> str:
    """Returns the error's text, and logs a defect. One in a fault, maybe another package's, must not stop the other
    rollbacks.
    """
    return str(error) if isinstance(error, EngineError | OSError) else log_defect("the fault's code", error)


def is_remote(record: UndoRecord) -> bool:
    return issubclass(DRIVERS.get(record.driver), RemoteDriver)


def is_out_of_reach(record: UndoRecord) -> bool:
    """Returns whether only another process can ask the record's host, as only the dashboard can ask an agent."""
    with suppress(Exception):  # no error may prevent the rollback
        driver = DRIVERS.get(record.driver)
        return issubclass(driver, RemoteDriver) and not driver._can_send()
    return False


def fault_class(name: str) -> type[Fault]:
    """Returns the class of the fault with this name, also of a standing one. Raises BadInput."""
    return STANDING.get(name) or FAULTS.get(name)


def parts(record: UndoRecord) -> tuple[Fault, Any, Node]:
    """Rebuilds the fault, the driver and the node from a record.

    Raises BadInput where this version does not know them, and Refused where the record was sealed with a lost key.
    """
    if credentials.is_sealed(record.captured):
        raise Refused(
            "The fault's rollback data can't be decrypted with the seal.key in the state directory.",
            "Restore the previous seal.key file.",
        )
    fault = build(fault_class(record.fault), record.params, "fault")
    node = read_node(record.node)
    params = node.control_params if node.control == record.driver else {}
    driver = build(DRIVERS.get(record.driver), params, "driver")
    return fault, with_manager.driver_for_capture(driver, record.captured), node


def read_node(data: NodeDocument) -> Node:
    """Rebuilds a node from `Node.to_dict`, plus the `kind` and the `connection` of its service."""
    control, params = next(iter(data.get("driver", {}).items()), ("", {}))
    return Node(
        name=data["name"],
        address=data["address"],
        upstream=data.get("upstream", ""),
        control=control,
        control_params=params,
        tags=tuple(data.get("tags", ())),
        zone=data.get("zone", ""),
        machine=data.get("host", ""),
        kind=data.get("kind", ""),
        connection=build(Connection, data.get("connection")),
    )
