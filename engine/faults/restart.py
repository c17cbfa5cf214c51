from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.drivers import Driver
from engine.faults import Fault, FaultTrait, Wording
from engine.faults.shared import ending
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Restart as CanRestart


@dataclass(frozen=True)
class Restart(Fault):
    """Restart the process gracefully, as in a deployment."""

    wording = Wording(of_nodes="restarted")
    traits = FaultTrait.RESTARTS | FaultTrait.STARTS_IN_INJECTION | FaultTrait.GRACEFUL
    ending_verb = "restarts"

    grace: float = param(5.0, unit="duration", help="Grace period before SIGKILL.")

    asks: ClassVar[str] = "restart"
    setup: ClassVar[float] = 30.0  # a supervisor is waited for
    needs: ClassVar[type] = CanRestart
    measures: ClassVar[str] = "whether the process was replaced"

    def line(self, nodes: Sequence[str]) -> str:
        return f"restart {join(nodes)}"

    def inject(self, driver: CanRestart, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.stop(captured, self.grace)
        driver.start(node, captured)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return driver.shows_effect

    def effect(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> Effect:
        return ending.measure_restart(driver, node, captured)

    def heal(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> None:
        driver.start(node, captured)

    def read_back(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.works(node, captured)
