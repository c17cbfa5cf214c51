"""Watches the nodes that a rollback has started, while the run goes on: they must come up, and stay up."""

import threading
import time
from contextlib import suppress

from engine import undo
from engine.errors import EngineError
from engine.faults import FaultTrait
from engine.run.injection.window import FaultWindow
from engine.undo import UndoRecord
from engine.undo.restarts import exited_nodes

POLL_INTERVAL = 0.2  # seconds
WATCH = 30.0  # seconds after the rollback in which an exit counts as a failed start
PROOF = 4.0  # seconds that a run waits for such an exit, if no port shows that the node works
MARGIN = 2.0  # seconds by which a second start must outlive the first


class Comeback(threading.Thread):
    """`timeout` is how long the next fault waits for a node that is still starting. Times are monotonic seconds."""

    def __init__(self, window: FaultWindow, timeout: float) -> None:
        super().__init__(name="comeback", daemon=True)
        self.window = window
        self.ended: list[UndoRecord] = []  # of the nodes that did not stay up
        self._records = [record for record in window.records if record.driver in exited_nodes.DRIVERS]
        self._began = time.monotonic()
        self._deadline = self._began + timeout
        self._up_since: float | None = None  # 0 if all were up at once
        self._polled = 0.0  # when all were last seen running
        self._proof = PROOF if any(piece.node.portless for piece in window.selection.pieces) else 0.0
        self._closed = threading.Event()

    @staticmethod
    def is_needed_after(window: FaultWindow) -> bool:
        starts_node = FaultTrait.STARTS_NODE in window.step.fault.traits
        return starts_node and any(r.driver in exited_nodes.DRIVERS for r in window.records)

    def is_up_for(self, seconds: float) -> bool:
        """Returns whether the next fault may begin. Nodes that came up late first get `seconds` to work."""
        if self._up_since is None:
            return not self.ended and (not self.is_alive() or time.monotonic() > self._deadline)
        return time.monotonic() >= self._up_since + seconds

    @property
    def is_proven(self) -> bool:
        """Whether no node has ended, and all were watched for long enough to trust that."""
        return (not self.is_alive() or self._polled >= self._began + self._proof) and not self.ended

    @property
    def stay_up(self) -> float:
        """The seconds for which a node must run when it is started once more."""
        return min(time.monotonic() - self._began + MARGIN, WATCH)

    def close(self) -> None:
        self._closed.set()

    def run(self) -> None:
        suspects: list[UndoRecord] = []
        is_late = False
        with suppress(EngineError):  # if the driver can't be asked, the probes decide
            while self._up_since is None or time.monotonic() < self._began + WATCH:
                missing = [
                    record for record in self._records if exited_nodes.is_down(undo.read_node(record.node))
                ]
                gone = [record for record in missing if _has_ended(record)]
                if any(record in suspects for record in gone):  # once may be a program that forks
                    self.ended = gone
                    return
                if missing:
                    self._up_since, is_late = None, True
                elif self._up_since is None:
                    self._up_since = time.monotonic() if is_late else 0.0
                suspects, self._polled = gone, 0.0 if gone else time.monotonic()
                if self._closed.wait(POLL_INTERVAL):
                    return


def _has_ended(record: UndoRecord) -> bool:
    """Returns whether the node has exited. A process that is still starting, and can't be found yet, has not."""
    _, driver, node = undo.parts(record)
    return driver.running(node, record.captured).gone is False
