"""Adds to a record what decides whether its node, a former leader, may start although a follower is silent.

`engine.drivers.shared.former_leaders` reads these notes, and makes the decision.
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from engine import faults
from engine.drivers.shared import former_leaders
from engine.faults import FaultTrait
from engine.target.capabilities import Captured
from engine.undo.recorded_fault import is_remote, parts
from engine.undo.store import UndoRecord, records


def note_before_injection(state: Path, record: UndoRecord) -> None:
    """Notes in a leader's record which followers are held down, by this step or by another fault."""
    step = record.run, record.step
    for captured in _captures_of_leader(record):
        holding = [
            other for other in records(state) if (other.run, other.step) == step or _silences_node(other)
        ]
        _note_held(captured, holding)


def note_before_rollback(state: Path, record: UndoRecord, succession: Captured | None) -> None:
    """Notes in a former leader's record what decides whether it may start again. On a remote host, `succession` is what
    chaosboard's own host has just learned from the followers.
    """
    others = [other for other in records(state) if other.id != record.id]
    _inherit_followers(record, others)
    for captured in _captures_of_leader(record):
        _note_held(captured, [other for other in others if _silences_node(other)])
        former_leaders.note_succession(captured, succession)
        captured["still_runs"] = captured is record.captured and _still_runs(record)


def _captures(record: UndoRecord) -> list[Captured]:
    """Returns the record's captured data: that of the fault, and that for starting its node again."""
    return [captured for captured in (record.captured, record.captured.get("life")) if captured]


def _captures_of_leader(record: UndoRecord) -> list[Captured]:
    return [captured for captured in _captures(record) if "led" in captured]


def _inherit_followers(record: UndoRecord, others: Sequence[UndoRecord]) -> None:
    """Copies the followers from a later fault on the same node. This fault may have begun before the node led, and must
    not start what the later one left down.
    """
    for other in others:
        if other.node == record.node and other.injected_at > record.injected_at and "led" in other.captured:
            for captured in _captures(record):
                captured["led"] = other.captured["led"]


def _silences_node(record: UndoRecord) -> bool:
    return bool(faults.find_fault_class(record.fault).traits & (FaultTrait.LEAVES_DOWN | FaultTrait.FREEZES))


def _note_held(captured: Captured, holding: Sequence[UndoRecord]) -> None:
    """Notes the nodes that chaosboard has ended or frozen while they followed. None of them can have been promoted."""
    followers = (other.node for other in holding if not _captures_of_leader(other))
    captured["held"] = [node.get("upstream") or node["address"] for node in followers]


def _still_runs(record: UndoRecord) -> bool:
    """Returns whether the node has run during the fault, so that the rollback only restarts it and adds no leader."""
    # Until its disk thaws, a killed process seems to run, and reading it may block.
    may_have_ended = FaultTrait.LEAVES_DOWN | FaultTrait.STALLS_DISK
    with suppress(Exception):  # no error may prevent the rollback
        if not (is_remote(record) or faults.find_fault_class(record.fault).traits & may_have_ended):
            _, driver, node = parts(record)
            return bool(driver.running(node, record.captured).gone)
    return False
