from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import Fault, FaultTrait, Part, Wording
from engine.faults.shared import ending
from engine.formats.text import join
from engine.target import Node
from engine.target.capabilities import Captured, Delete, Effect, ReadBack


@dataclass(frozen=True)
class DeletePod(Fault):
    """Delete the pod with its own hooks and grace period, as `kubectl delete pod` does."""

    wording = Wording(of_nodes="deleted", is_sudden=True)
    traits = FaultTrait.RESTARTS | FaultTrait.GRACEFUL
    ending_verb = "deletes"

    asks: ClassVar[str] = "restart"
    breaks: ClassVar[Part] = "Kubernetes"
    needs: ClassVar[type] = Delete
    measures: ClassVar[str] = "whether the pod is deleted, and not yet replaced"
    ends_by_record: ClassVar[bool] = True
    continuous: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        return f"delete {join(nodes)}"

    def inject(self, driver: Delete, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.delete(captured)

    def effect(self, driver: Delete, node: Node, captured: Captured, mark: str) -> Effect:
        """Measures whether the pod is deleted. It may still answer until its grace period is over."""
        return ending.measure_downtime(driver, node, {**captured, "may_answer_when_down": True}, "deleted")

    def is_tested(self, lasted: float, planned: float) -> bool:
        """Accepts any duration, since a quick replacement of the pod is a recovery."""
        return lasted > 0

    def heal(self, driver: Delete, node: Node, captured: Captured, mark: str) -> None:
        driver.start(node, captured)

    def read_back(self, driver: Delete, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.running(node, captured)
