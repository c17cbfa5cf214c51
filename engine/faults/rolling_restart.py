import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.drivers import Driver
from engine.errors import NodeNotStarted
from engine.faults import Fault, FaultTrait, Wording
from engine.faults.shared import ending
from engine.formats.text import join
from engine.parameters import param
from engine.runtime.clock import monotonic
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Restart as CanRestart

POLL_INTERVAL = 0.05  # seconds


@dataclass(frozen=True)
class RollingRestart(Fault):
    """Restart the nodes one after another, as in a careful deployment.

    The next node restarts when the previous node passes the run's checks and, in a cluster, knows the leader.
    If a node is not healthy in time, the remaining nodes are left alone.
    """

    wording = Wording(of_nodes="restarted")
    traits = FaultTrait.RESTARTS | FaultTrait.GRACEFUL
    ending_verb = "restarts"

    nodes: list[str] = param(
        ["all"], unit="names", help="Nodes to restart, in the order in which the service lists them."
    )
    grace: float = param(5.0, unit="duration", help="Grace period before SIGKILL.")
    pause: float = param(
        1.0, unit="duration", help="How long a node must be healthy before the next restart."
    )
    back_within: float = param(
        30.0, unit="duration", help="Timeout for a node to start, and then to become healthy."
    )

    asks: ClassVar[str] = "restart"
    needs: ClassVar[type] = CanRestart
    measures: ClassVar[str] = "whether each process was replaced"
    sequential: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        return f"restart {join(nodes)} one after another"

    def inject(self, driver: CanRestart, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Restarts one node, and waits until it works and the pause is over. Raises NodeNotStarted."""
        over = monotonic(until)
        driver.stop(captured, self.grace)
        driver.start(node, captured)
        captured.pop("own_wait", None)  # a run would take it for a wait of the rollback
        end = time.monotonic() + self.back_within
        while not driver.works(node, captured).gone:
            if time.monotonic() > over:
                return  # the rollback brings it back, and the run tells which nodes had no turn
            if time.monotonic() > end:
                raise NodeNotStarted(f"{node.name} did not come back, so the next one was not restarted.")
            time.sleep(POLL_INTERVAL)
        while _is_starting(driver, node, captured) and time.monotonic() < min(end, over):
            time.sleep(POLL_INTERVAL)
        time.sleep(max(0.0, min(self.pause, over - time.monotonic())))

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return driver.shows_effect

    def effect(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> Effect:
        return ending.measure_restart(driver, node, captured)

    def heal(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> None:
        driver.start(node, captured)

    def read_back(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.works(node, captured)


def _is_starting(driver: CanRestart, node: Node, captured: Captured) -> bool:
    """Returns whether a restarted process can't be found by its port or title yet, though it counts as up."""
    life = driver.life(node, "") if isinstance(driver, Driver) and "place" in captured else None
    return life is not None and not life.id
