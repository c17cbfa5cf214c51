"""Holds a rolling restart back until the restarted node is healthy, as a careful deployment does."""

import time
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol, runtime_checkable

import numpy as np

from engine.formats.text import limit
from engine.judge.availability.node_recovery import Lane
from engine.judge.availability.readings import node_readings
from engine.records.samples import LineTail, Samples, Tail
from engine.run.injection.window import FaultWindow
from engine.runtime.clock import NS, now_ns

POLL_INTERVAL = 0.05  # seconds


@runtime_checkable
class WaitsForHealth(Protocol):
    """A sequential fault with these parameters, in seconds."""

    @property
    def pause(self) -> float: ...

    @property
    def back_within(self) -> float: ...


class Readiness:
    """Follows the run's own checks. Make it at the end of the baseline, with the lanes that worked until then."""

    def __init__(self, directory: Path, target: str, lanes: Sequence[Lane]) -> None:
        self._directory, self._target, self._lanes = directory, target, lanes
        self._members = self._nodes_with_leader()

    def wait(self, window: FaultWindow, node: str) -> str:
        """Waits until the node is healthy or the fault is over. Returns why no further node may restart, or ""."""
        fault, service = window.step.fault, window.step.service or self._target
        if not isinstance(fault, WaitsForHealth):
            return ""
        lanes = [lane for lane in self._lanes if (lane.service, lane.node_name) == (service, node)]
        must_rejoin = service == self._target and node in self._members
        started = now_ns() - int(fault.pause * NS)  # the injection has already waited for that long
        deadline = now_ns() + fault.back_within * NS
        file = Tail(self._directory / "samples.bin")
        checks = file.read()
        while not window.over:
            checks = np.concatenate((checks, file.read()))
            checks = checks[checks["scheduled"] >= started]
            passes = all(_has_passed_for(checks, lane, fault.pause) for lane in lanes)
            if passes and (not must_rejoin or self._has_rejoined(node)):
                break
            if now_ns() > deadline:
                problem = "did not rejoin its cluster" if passes else "did not pass its checks"
                return f"{node} {problem} within {limit(fault.back_within, 'duration')}"
            time.sleep(POLL_INTERVAL)  # until the prober has written more checks
        return ""

    def _has_rejoined(self, node: str) -> bool:
        """Returns whether the node names a leader again. If only the leader did before, any node's answer counts."""
        informed = self._nodes_with_leader()
        return node in informed or (self._members == {node} and bool(informed))

    def _nodes_with_leader(self) -> set[str]:
        latest = {view["node"]: view for view in LineTail(self._directory / "leaders.jsonl").read()}
        return {node for node, view in latest.items() if view["reachable"] and view["sees"]}


def _has_passed_for(checks: Samples, lane: Lane, seconds: float) -> bool:
    readings = node_readings(checks, lane.node, lane.probe)
    last_failure = readings.scheduled[~readings.good].max(initial=0)
    answered = readings.completed[readings.scheduled > last_failure]
    return len(answered) > 0 and now_ns() - int(answered.min()) >= seconds * NS
