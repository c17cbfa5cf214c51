"""The heartbeat of a run, for tests that inject faults without one."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from engine import undo


@contextmanager
def heartbeat(state: Path) -> Iterator[None]:
    """Renews the leases of all faults for a while."""
    ended = threading.Event()

    def renew() -> None:
        while not ended.wait(0.2):
            for record in undo.records(state):
                undo.renew(state, record)

    thread = threading.Thread(target=renew, daemon=True)
    thread.start()
    yield
    ended.set()
    thread.join()
