from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import FaultTrait, Wording
from engine.faults.shared.cluster import ClusterEffects, ClusterFault
from engine.formats.text import join
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Evict as CanEvict


@dataclass(frozen=True)
class Evict(ClusterFault):
    """Evict the pod, as in a cluster upgrade. A disruption budget can prevent it."""

    title = "Evict pod"
    wording = Wording(of_nodes="evicted", is_sudden=True)
    traits = FaultTrait.ENDS_NODE | FaultTrait.INTERRUPTS_JOBS | FaultTrait.GRACEFUL
    measures: ClassVar[str] = "whether the pod is gone"
    needs: ClassVar[type] = CanEvict

    def line(self, nodes: Sequence[str]) -> str:
        return f"evict {join(nodes)}"

    def inject(self, driver: CanEvict, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.evict(captured)

    def effect(self, driver: ClusterEffects, node: Node, captured: Captured, mark: str) -> Effect:
        return driver.measure_eviction(captured)

    def heal(self, driver: CanEvict, node: Node, captured: Captured, mark: str) -> None:
        driver.start(node, captured)

    def read_back(self, driver: CanEvict, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.running(node, captured)
