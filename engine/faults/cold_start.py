import math
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, ClassVar

import psutil

from engine.drivers.local import node_supervision
from engine.errors import EngineError
from engine.faults import FaultTrait
from engine.faults.shared import ending
from engine.faults.shared.managed import ManagedRestart
from engine.formats.text import join
from engine.host import processes
from engine.host.network import ports
from engine.target import Node
from engine.target.capabilities import Captured, Effect

# All times are in seconds.
QUIET = 3.0  # a process that idles for this long is past its start
BUSY = 0.3  # of processor time, which an idle process does not use in that time
OUTAGE = 10.0  # for a node that exits: by default, systemd and supervisord have given up by then
LONGEST_START = 40.0
HITS_LAG = 0.6  # by which the count of refused calls may be behind
STAYS_UP = 2.0


@dataclass(frozen=True)
class ColdStart(ManagedRestart):
    """Restart the node once during another fault, and leave further starts to its supervisor."""

    traits = FaultTrait.RESTARTS
    ending_verb = "restarts"

    measures: ClassVar[str] = "whether the node came up by itself"

    def line(self, nodes: Sequence[str]) -> str:
        return f"restart {join(nodes)} during the outage"

    def capture(self, driver: Any, node: Node) -> Captured:
        captured = super().capture(driver, node)
        before = node_supervision.supervision_for(driver, node, captured).state()
        return {
            **captured,
            "grace": node_supervision.SHORT_GRACE,
            "listened": _has_listening_port(before.pid),
        }

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        node_supervision.supervision_for(driver, node, captured).restart_once()
        captured.pop("own_wait", None)  # a run would take it for a wait of the rollback
        now = time.monotonic()
        captured["start"] = {"began": now, "changed": now, "busy": now, "life": None, "cpu": 0.0}

    def follow_outer(self, captured: Captured, hits: int | None, *, is_over: bool) -> bool:
        """Returns whether the dependency's outage may end: once the new process has tried to reach it."""
        if not (start := captured.get("start")):
            return False
        now = time.monotonic()
        if is_over:
            start.setdefault("outer_ended", now)
            return True
        start["has_outer"], lasted = True, now - start["began"]
        if lasted < HITS_LAG:
            start["hits"] = start["latest_hits"] = hits
        if hits != start.get("latest_hits"):
            start.setdefault("first_call", now)
            start.update(latest_hits=hits, last_call=now)
        if start.get("exited"):
            has_tried = bool(start.get("abandoned")) or now > start["exited"] + OUTAGE
        else:
            has_called = hits != start.get("hits") or lasted > (OUTAGE if hits is not None else 2 * QUIET)
            is_past_start = now > min(start["busy"] + QUIET, start.get("serves", math.inf) + OUTAGE)
            has_tried = is_past_start and (has_called or "serves" in start)
        if has_tried or (lasted > LONGEST_START and _keeps_calling(start, now)):
            captured["observed"]["tried"] = True
        return bool(has_tried or lasted > LONGEST_START)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        """Tracks the node's start. The fault ends once it stays up after the outage, or nothing restarts it."""
        if not (start := captured.get("start")):
            return ending.measure_restart(driver, node, captured)
        state, now = node_supervision.supervision_for(driver, node, captured).state(), time.monotonic()
        _track_startup(start, state, now)
        back = start.get("outer_ended", math.inf if start.get("has_outer") else start["began"])
        is_ready = bool(state.life) and ("serves" in start or not captured["listened"] or not state.pid)
        # A process that has just failed to connect may be about to exit.
        is_up = (
            is_ready
            and now > max(back, start["changed"], 0 if "serves" in start else start["busy"]) + STAYS_UP
        )
        is_up = is_up or (is_ready and now > max(back, start["changed"]) + OUTAGE)
        outcome_if_down = "abandoned" if start["abandoned"] else "waiting"
        outcome = "running" if state.life else outcome_if_down
        captured["observed"] |= {"outcome": outcome, "manager": state.manager, "has_parent": state.has_parent}
        figure = f"restarted {ending.describe_victim(node, captured)}{'' if state.life else ', and it stayed down'}"
        return Effect(True, figure, ended=is_up or (start["abandoned"] and now > back + node_supervision.LAG))


def _keeps_calling(start: Captured, now: float) -> bool:
    """Returns whether the node has been retrying its calls for a while, rather than starting slowly."""
    return bool(start.get("first_call", now) < now - OUTAGE < start.get("last_call", -math.inf))


def _track_startup(start: Captured, state: node_supervision.State, now: float) -> None:
    """Notes when the node last began or ended, used the processor, and opened its port."""
    if start["life"] and state.life != start["life"]:
        start.setdefault("exited", now)
    if state.life != start["life"]:
        start.update(life=state.life, changed=now, busy=now, cpu=0.0)
        start.pop("serves", None)
    if not state.life and now > start["changed"] + node_supervision.LAG:  # its lives are too short to be seen
        start.setdefault("exited", start["changed"])
    if (cpu := _processor_time(state.pid)) > start["cpu"] + BUSY:
        start.update(cpu=cpu, busy=now)
    if "serves" not in start and _has_listening_port(state.pid):
        start["serves"] = now
    if state.patience == math.inf:
        start["expected"] = now
    start["abandoned"] = now > (start.get("expected") or start["began"]) + state.patience


def _family(pid: int) -> list[int]:
    with suppress(EngineError):
        return [process["pid"] for process in processes.tree(pid)] if pid else []
    return []


def _has_listening_port(pid: int) -> bool:
    return bool(pid and ports.held_by(_family(pid), ports.sockets(pid, ports.TCP)))


def _processor_time(pid: int) -> float:
    total = 0.0
    for member in _family(pid):
        with suppress(psutil.Error):
            total += sum(psutil.Process(member).cpu_times()[:4])
    return total
