import random
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from engine.drivers import control
from engine.errors import EngineError
from engine.faults import FaultTrait, Selection
from engine.faults.shared.cluster import ClusterEffects, ClusterFault
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Cordon as CanCordon


@dataclass(frozen=True)
class Cordon(ClusterFault):
    """Mark the Kubernetes node of the pod as unschedulable, and optionally drain it."""

    title = "Cordon or drain"
    traits = FaultTrait.MAY_END_NODE

    drain: bool = param(
        False, help="Also evict all pods on that Kubernetes node, including those of other services."
    )

    measures: ClassVar[str] = "whether the Kubernetes node is cordoned, and the pods evicted"
    needs: ClassVar[type] = CanCordon

    def aim(
        self, target: Target, leader: str | None, dice: random.Random, busy: Collection[str] = ()
    ) -> Selection:
        """Selects the nodes. With `drain`, all that share their Kubernetes node count as down too."""
        selection = super().aim(target, leader, dice, busy)
        if not self.drain:
            return selection
        machines = {node.name: _machine(node) for node in target.nodes}
        drained = {machines[name] for name in selection.nodes} - {""}
        down = (name for name, machine in machines.items() if name in selection.nodes or machine in drained)
        return replace(selection, down=tuple(down))

    def line(self, nodes: Sequence[str]) -> str:
        return f"{'drain' if self.drain else 'cordon'} the machine of {join(nodes)}"

    def capture(self, driver: CanCordon, node: Node) -> Captured:
        return driver.capture_cordon(node, self.drain)

    def inject(self, driver: CanCordon, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.cordon(captured, mark, until)

    def effect(self, driver: ClusterEffects, node: Node, captured: Captured, mark: str) -> Effect:
        return driver.measure_cordon(captured)

    def heal(self, driver: CanCordon, node: Node, captured: Captured, mark: str) -> None:
        driver.uncordon(captured, mark)

    def read_back(self, driver: CanCordon, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.uncordoned(captured, mark)


def _machine(node: Node) -> str:
    """Returns the name of the pod's Kubernetes node, or "" if the pod can't get a fault, as when it is down."""
    driver = control(node)
    try:
        return (
            str(driver.capture_cordon(node, False).get("host", "")) if isinstance(driver, CanCordon) else ""
        )
    except EngineError:
        return ""
