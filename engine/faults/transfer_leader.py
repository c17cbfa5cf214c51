from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Protocol, runtime_checkable

from engine import managers
from engine.drivers import Driver
from engine.faults import DataWarning, Fault, FaultTrait, Part, Wording
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Lead as CanLead


@runtime_checkable
class _TellsSuccessor(Protocol):
    def successor(self, captured: Captured) -> str:
        """Returns the name of the node that has replaced the captured leader, or "". Raises EngineError."""


@runtime_checkable
class _LeadsAmong(Protocol):
    def capture_lead_among(self, node: Node, peers: Sequence[Node], to: str, back: bool) -> Captured:
        """Records what a leader change needs, for a driver that must know the node's peers."""


@dataclass(frozen=True)
class TransferLeader(Fault):
    """Trigger a graceful leader change: a switchover, or planned failover.

    Nothing to roll back unless `back` is set: then the old leader becomes the leader again.
    """

    title = "Leader change"
    wording = Wording(of_nodes="demoted", is_sudden=True)
    traits = FaultTrait.HANDS_OVER
    data_warning = DataWarning("changes the leader of", "All clients must reconnect.", "changes the leader")

    nodes: list[str] = param(
        ["leader"], unit="names", help="Enter `leader`, or the name of the node that is the leader now."
    )
    to: str = param("", help="New leader, by its name in the service. Default: any.")
    back: bool = param(False, help="Make the old leader the leader again at the end.")

    breaks: ClassVar[Part] = "Cluster"
    needs: ClassVar[type] = CanLead
    measures: ClassVar[str] = "whether another node is the leader"
    setup: ClassVar[float] = 60.0  # Patroni takes its time

    def line(self, nodes: Sequence[str]) -> str:
        return f"transfer leader from {join(nodes)}{f' to {self.to}' if self.to else ''}"

    def rehearse(self, target: Target) -> None:
        for node in [node for node in target.nodes if not node.absent][:1]:
            for manager in managers.of_kind(target.kind):
                manager.rehearse_switchover(node)

    def capture(self, driver: CanLead, node: Node) -> Captured:
        return driver.capture_lead(node, self.to, self.back)

    def capture_among(self, driver: CanLead, node: Node, peers: Sequence[Node]) -> Captured:
        if isinstance(driver, _LeadsAmong):
            return driver.capture_lead_among(node, peers, self.to, self.back)
        return self.capture(driver, node)

    def inject(self, driver: CanLead, node: Node, captured: Captured, mark: str, until: float) -> str:
        return f"leader: {driver.hand_over(captured)}"

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return isinstance(driver, _TellsSuccessor)

    def effect(self, driver: _TellsSuccessor, node: Node, captured: Captured, mark: str) -> Effect:
        leader = driver.successor(captured)
        return Effect(bool(leader), f"made {leader} the leader" if leader else "did not change the leader")

    def is_tested(self, lasted: float, planned: float) -> bool:
        """Accepts any duration: the change is the test, even if the old leader is elected again."""
        return lasted > 0

    def heal(self, driver: CanLead, node: Node, captured: Captured, mark: str) -> None:
        driver.settle(captured)
        if self.back:
            driver.hand_back(captured)

    def read_back(self, driver: CanLead, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.led(captured)
