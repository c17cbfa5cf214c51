"""Undo records that last for a whole run."""

import threading
from contextlib import suppress
from pathlib import Path

from engine import undo
from engine.faults import Fault
from engine.run.heartbeat import INTERVAL
from engine.target import Node
from engine.undo import UndoRecord
from engine.undo.recorded_fault import STEP_IN

EXTRA_TIME = 3600.0  # seconds beyond the plan, since people may make a run longer


class StandingRecords:
    """Renews their leases for as long as this process runs, or until `release`."""

    def __init__(self, state: Path, run: str) -> None:
        self._state, self._run = state, run
        self._records: list[UndoRecord] = []
        self._taken = 0  # how many of them `take` has returned
        self._released = threading.Event()
        self._is_renewing = threading.Lock()

    def stand(
        self, kind: str, node: Node, fault: Fault, seconds: float, service: str, peers: tuple[Node, ...] = ()
    ) -> UndoRecord:
        """Injects a fault that lasts for the run's planned `seconds` or longer. `service` is "" for the target."""
        if self._is_renewing.acquire(blocking=False):
            threading.Thread(target=self._renew, name="standing", daemon=True).start()
        step = STEP_IN + service if service else "redirect"
        record = undo.prepare(
            self._state, self._run, step, kind, fault, node, seconds + EXTRA_TIME, peers=peers
        )
        self._records.append(record)
        return undo.inject(self._state, record)

    def take(self) -> list[UndoRecord]:
        """Returns the records that no earlier call has returned. Their leases are still renewed."""
        taken, self._taken = self._records[self._taken :], len(self._records)
        return taken

    def release(self) -> None:
        self._released.set()

    def _renew(self) -> None:
        while not self._released.wait(INTERVAL):
            for record in list(self._records):
                if undo.exists(self._state, record.id):
                    with suppress(OSError):  # the run notices a full disk by itself
                        undo.renew(self._state, record)
