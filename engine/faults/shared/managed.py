"""The base of the faults that restart a node as its manager would, and observe how it takes that."""

from dataclasses import dataclass
from typing import Any, ClassVar

from engine.drivers import Driver
from engine.drivers.local import node_supervision
from engine.faults import Fault
from engine.target import Node, Target
from engine.target.capabilities import Captured, ReadBack, Restart


@dataclass(frozen=True)
class ManagedRestart(Fault):
    """`captured["observed"]` goes into the run's events. The rollback does not need it."""

    needs: ClassVar[type] = Restart
    setup: ClassVar[float] = node_supervision.MAX_GRACE + 30.0
    outlasts: ClassVar[bool] = True
    sample_interval: ClassVar[float] = 0.2

    @classmethod
    def accepted_by(cls, driver: type[Driver]) -> bool:
        return issubclass(driver, node_supervision.DRIVERS)

    def why_not_supported(self, target: Target) -> list[str]:
        return sorted(set(filter(None, map(self.why_not_available, self.candidates(target)))))

    def is_tested(self, lasted: float, planned: float) -> bool:
        return lasted > 0

    def capture(self, driver: Any, node: Node) -> Captured:
        captured = super().capture(driver, node)
        return {
            **captured,
            **node_supervision.supervision_for(driver, node, captured).capture(),
            "observed": {},
        }

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        node_supervision.supervision_for(driver, node, captured).start()

    def read_back(self, driver: Restart, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.works(node, captured)
