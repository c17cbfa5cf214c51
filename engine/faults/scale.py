from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, cast

from engine.drivers import driver_for
from engine.faults import FaultTrait
from engine.faults.shared.cluster import ClusterEffects, ClusterFault
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Scale as CanScale


@dataclass(frozen=True)
class Scale(ClusterFault):
    """Change the number of replicas of the pod's workload until the fault ends."""

    title = "Scale replicas"
    traits = FaultTrait.MAY_END_NODE
    ending_verb = "stops"

    replicas: int = param(0, help="Number of replicas. 0 stops the whole workload.", least=0)

    measures: ClassVar[str] = "pods of the workload"
    needs: ClassVar[type] = CanScale

    def max_nodes(self, target: Target) -> int:
        """Returns the most pods that a workload loses, since all beyond `replicas` end whichever is chosen."""
        workloads = Counter(
            tuple(
                str(node.control_params.get(key) or "")
                for key in ("context", "namespace", "workload", "selector")
            )
            for node in target.nodes
            if node.control == "kubernetes"
        )
        return max(super().max_nodes(target), max(workloads.values(), default=0) - self.replicas)

    def line(self, nodes: Sequence[str]) -> str:
        return f"scale the workload of {join(nodes)} to {self.replicas}"

    def rehearse(self, target: Target) -> None:
        for node in self.candidates(target)[:1]:
            self.capture(cast("CanScale", driver_for(node, self.needs)[1]), node)

    def capture(self, driver: CanScale, node: Node) -> Captured:
        return driver.capture_scale(node)

    def inject(self, driver: CanScale, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.scale(captured, mark, self.replicas, until)

    def effect(self, driver: ClusterEffects, node: Node, captured: Captured, mark: str) -> Effect:
        return driver.measure_scaling(captured, self.replicas)

    def heal(self, driver: CanScale, node: Node, captured: Captured, mark: str) -> None:
        driver.unscale({**captured, "scaled_to": self.replicas}, mark)

    def read_back(self, driver: CanScale, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.unscaled(captured, mark)
