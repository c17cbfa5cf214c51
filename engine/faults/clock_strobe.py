import os
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from engine.faults import FaultTrait
from engine.faults.shared.clock import ClockFault
from engine.faults.shared.container import is_container
from engine.formats import units
from engine.formats.text import join
from engine.host import actor
from engine.host.clocks import faketime
from engine.parameters import param
from engine.state import MARK
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack

POLL_INTERVAL = 0.02  # seconds
PATCH_LEASE = 5.0  # seconds after a missed jump in which the clock of a container is right again


@dataclass(frozen=True)
class ClockStrobe(ClockFault):
    """Restart the process with a clock that jumps back and forth. Containers and Go programs keep running.

    A process started with FAKETIME_TIMESTAMP_FILE is not restarted.
    """

    title = "Jumping clock"
    traits = FaultTrait.MAY_END_NODE

    every: float = param(1.0, unit="duration", help="Time between two jumps of the clock.", least=0.01)

    def line(self, nodes: Sequence[str]) -> str:
        by, every = units.show(self.by, "duration"), units.show(self.every, "duration")
        return f"let the clock of {join(nodes)} jump {by} {self.direction} and back, every {every}"

    def capture(self, driver: Any, node: Node) -> Captured:
        return self.capture_running(driver, node) if is_container(driver) else self.capture_wall(driver, node)

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        if captured["way"] != "patch":
            self.start_fake_clock(driver, node, captured, mark, faketime.NO_OFFSET)
        actor.start(mark)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Switches the node's clock between shifted and correct at each interval, while `alive()`."""
        mark = os.environ[MARK]
        off = began = False
        while alive():
            off = not off
            if captured["way"] == "patch":
                self.patch(captured, self.offset if off else 0, time.time() + self.every + PATCH_LEASE)
            else:
                text = faketime.format_setting(self.offset, 1) if off else faketime.NO_OFFSET
                self.set_fake_clock(driver, node, captured, mark, text)
            if not began:
                actor.acting()  # only now, so that the first sample sees the first jump
                began = True
            end = time.monotonic() + self.every
            while time.monotonic() < end and alive():
                time.sleep(min(POLL_INTERVAL, max(0.0, end - time.monotonic())))

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        """Measures the clock's offset. While the clock is correct, the previous sample's figure is kept."""
        if not actor.describe_processes(mark):
            return Effect(False, "set no clock")
        return super().effect(driver, node, captured, mark)

    def prolong(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Does nothing, since the actor reads the new end from the undo record."""

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        actor.end(mark)
        super().heal(driver, node, captured, mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if left := actor.describe_processes(mark):
            return ReadBack(
                False, f"the process that shifts the clock of {node.name} is still running: {join(left)}"
            )
        return super().read_back(driver, node, captured, mark)
