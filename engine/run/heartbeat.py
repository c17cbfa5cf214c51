"""Signs of life of a run, without which its faults roll back."""

import threading
import time
from collections.abc import Sequence
from pathlib import Path

from engine import undo
from engine.undo import UndoRecord

INTERVAL = 0.5  # seconds between two renewals
MAX_HANG = 10.0  # seconds for which the run may wait for a disk or a database


class Heartbeat:
    """Renews the leases of `records` in a thread of its own, as long as the run comes back to `keep` them.

    A process that is killed or frozen renews nothing, and a run that hangs only for MAX_HANG.
    """

    def __init__(self, state: Path) -> None:
        self._state = state
        self._records: Sequence[UndoRecord] = ()
        self._kept_at = 0.0  # monotonic seconds
        self._over = threading.Event()
        self._thread: threading.Thread | None = None

    def keep(self, records: Sequence[UndoRecord]) -> None:
        """From now on renews these."""
        self._records, self._kept_at = records, time.monotonic()
        if records and self._thread is None:
            self._thread = threading.Thread(target=self._beat, name="heartbeat", daemon=True)
            self._thread.start()

    def _beat(self) -> None:
        while not self._over.wait(INTERVAL):
            waits = time.monotonic() - self._kept_at > MAX_HANG
            for record in () if waits else self._records:
                if undo.exists(self._state, record.id):
                    undo.renew(self._state, record)

    def stop(self) -> None:
        self._over.set()
