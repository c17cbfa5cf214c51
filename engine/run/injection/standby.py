"""Loads the actors of overlapping faults before the baseline, so that none of these faults waits for Python to start."""

import time
import uuid
from collections.abc import Callable
from contextlib import suppress

from engine.drivers import RemoteDriver, driver_for
from engine.errors import EngineError
from engine.faults import Fault
from engine.host import actor
from engine.run.injection.schedule import Schedule
from engine.run.injection.window import FaultWindow
from engine.target import Target

MAX_ACTORS = 16  # each takes about 30 MiB; further ones start with their fault
POLL_INTERVAL = 0.05  # seconds


class Standby:
    """An actor carries the id of its undo record as its mark, so these ids are chosen here."""

    def __init__(self) -> None:
        self._marks: dict[str, list[str]] = {}  # by the id of their window
        self._unused: dict[str, list[str]] = {}  # those of them that no undo record has yet

    def load(self, schedule: Schedule, meanwhile: Callable[[], None]) -> None:
        """Returns when the actors stand by, and calls `meanwhile` now and then."""
        loaded: list[str] = []
        overlapping = (w for w in schedule.windows if w.step.loss or schedule.planned_overlaps(w))
        for window in sorted(overlapping, key=lambda w: w.start):
            count = _count_actors(window.step.fault, schedule.service_of(window))
            marks = [uuid.uuid4().hex for _ in range(min(count, MAX_ACTORS - len(loaded)))]
            self._marks[window.id], self._unused[window.id] = marks, list(marks)
            for mark in marks:
                actor.stand_by(mark, window.step.kind)
            loaded += marks
        end = time.monotonic() + actor.START_TIMEOUT
        while any(map(actor.is_loading, loaded)) and time.monotonic() < end:
            meanwhile()
            time.sleep(POLL_INTERVAL)

    def take_mark(self, window: FaultWindow) -> str:
        """Returns the id for the window's next undo record, or "" if no actor stands by for it. Any thread may call it."""
        with suppress(KeyError, IndexError):
            return self._unused[window.id].pop()
        return ""

    def dismiss(self, window_id: str) -> None:
        """Ends the actors that this fault has not started."""
        for mark in self._marks.pop(window_id, ()):
            actor.dismiss(mark)

    def close(self) -> None:
        for window_id in list(self._marks):
            self.dismiss(window_id)


def _count_actors(fault: Fault, service: Target) -> int:
    """Returns how many actors the fault may start on this host."""
    with suppress(EngineError):  # the injection reports it
        drivers = [driver_for(node, fault.required())[1] for node in fault.candidates(service)]
        local = [driver for driver in drivers if not isinstance(driver, RemoteDriver)]
        return min(sum(map(fault.starts_actor, local)), fault.max_nodes(service))
    return 0
