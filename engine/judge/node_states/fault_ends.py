"""When a fault really ended, and who started its nodes again."""

from collections.abc import Sequence
from dataclasses import replace

from engine.faults import FaultTrait
from engine.judge.result import Fault
from engine.records.events import Event


def add_real_end(fault: Fault, events: Sequence[Event], target: str) -> Fault:
    """Returns the fault with `ended_at` and `started_by_rollback`, as far as the events tell them."""
    own = (event.data for event in events if event.kind == "fault" and event.data["id"] == fault.id)
    rollback = next((data for data in own if data["state"] == "clean"), None)
    if rollback is None:
        return fault
    if not fault.has(FaultTrait.LEAVES_DOWN):
        return replace(fault, ended_at=rollback.get("lifted_at"))
    if "restarted_at" in rollback:
        return replace(fault, ended_at=rollback["restarted_at"], started_by_rollback=True)
    if (started := _last_start(fault, events, target)) is None:
        return fault
    # Once the rollback has begun, the warden or the engine of another host may have started the node.
    by_supervisor = fault.healing_at is not None and started < fault.healing_at
    return replace(fault, ended_at=started, started_by_rollback=False if by_supervisor else None)


def _last_start(fault: Fault, events: Sequence[Event], target: str) -> float | None:
    """Returns when the last of the fault's nodes ran again, or None if that was not seen."""
    starts: dict[str, float] = {}
    for event in events:
        is_own = event.data.get("service", target) == (fault.service or target)
        if event.kind == "note" and is_own and event.data.get("running") and event.at > fault.injected_at:
            starts.setdefault(event.data["node"], event.at)
    if not fault.nodes or not starts.keys() >= set(fault.nodes):
        return None
    return min(max(starts[node] for node in fault.nodes), fault.healed_at or float("inf"))
