from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import Fault, FaultTrait, Wording
from engine.faults.shared import ending
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Restart as CanRestart


@dataclass(frozen=True)
class Stop(Fault):
    """Shut the process down gracefully and restart it when the fault ends."""

    wording = Wording(of_nodes="stopped")
    traits = FaultTrait.RESTARTS | FaultTrait.LEAVES_DOWN | FaultTrait.NO_ANSWER | FaultTrait.GRACEFUL
    ending_verb = "stops"

    grace: float = param(5.0, unit="duration", help="Grace period before SIGKILL.")

    asks: ClassVar[str] = "restart"
    needs: ClassVar[type] = CanRestart
    measures: ClassVar[str] = "whether the process has ended"
    ends_by_record: ClassVar[bool] = True
    continuous: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        return f"stop {join(nodes)}"

    def inject(self, driver: CanRestart, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.stop(captured, self.grace)

    def effect(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> Effect:
        return ending.measure_downtime(driver, node, captured, "stopped")

    def heal(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> None:
        driver.start(node, captured)

    def read_back(self, driver: CanRestart, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.works(node, captured)
