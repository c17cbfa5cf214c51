"""Pauses journeys and probes around the injection of a fault with `idle`. Their schedules go on, so it is no stall."""

from collections.abc import Sequence
from pathlib import Path

from engine.faults.links import open_connections
from engine.journeys import recorded
from engine.records import samples
from engine.run.child_processes.journey_process import JourneyProcess
from engine.run.child_processes.observers import Observers
from engine.run.injection.window import FaultWindow
from engine.runtime.clock import NS, now_ns

SETTLING = NS // 4  # for the message to arrive, and for work that follows a response
MAX_DRAINING = 15 * NS
LOOK_AHEAD = 0.1  # seconds; longer than one turn of the runner


class Idle:
    def __init__(self, journeys: JourneyProcess, observers: Observers, directory: Path) -> None:
        self._journeys, self._observers = journeys, observers
        self._files = directory / recorded.PASSES, directory / "samples.bin"
        self._paused_at = 0  # monotonic ns; 0 while requests are sent
        self._active_at: dict[str, int] = {}  # by window

    def follow(self, windows: Sequence[FaultWindow], began: int) -> None:
        """Pauses requests for a fault with `idle`, and postpones the fault until the open requests have ended.

        `began` is the start of the fault phase, in monotonic ns.
        """
        soon = (now_ns() - began) / NS + LOOK_AHEAD
        own = [window for window in windows if _idle_seconds(window) and not window.held]
        due = [w for w in own if w.state == "planned" and w.start + w.delay <= soon and not w.waited]
        self.pause(on=bool(due) or any(map(self._is_idle, own)))
        if due and not self._is_drained():
            for window in [w for w in windows if w.state == "planned" and any(map(w.begins_with, due))]:
                window.start = soon - window.delay

    def pause(self, *, on: bool) -> None:
        if on != bool(self._paused_at):
            self._paused_at = now_ns() if on else 0
            self._journeys.pause(on=on)
            if self._observers.prober:
                self._observers.prober.tell({"paused": on})

    def _is_idle(self, window: FaultWindow) -> bool:
        if window.state != "active":
            return window.state == "injecting"
        since = self._active_at.setdefault(window.id, now_ns())
        return now_ns() < since + _idle_seconds(window) * NS and not window.hit_nothing

    def _is_drained(self) -> bool:
        ended = [samples.complete_before(file) for file in self._files if file.exists()]
        now = now_ns()
        return min([now, *ended]) >= self._paused_at + SETTLING or now >= self._paused_at + MAX_DRAINING


def _idle_seconds(window: FaultWindow) -> float:
    fault = window.step.fault
    return fault.idle if isinstance(fault, open_connections.OpenConnectionsFault) else 0.0
