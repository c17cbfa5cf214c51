from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.drivers import driver_for
from engine.drivers.shared.stores import LacksRight
from engine.errors import EngineError
from engine.faults import DataWarning, Fault, Part
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.capabilities import Follow as CanFollow


@dataclass(frozen=True)
class DetachReplica(Fault):
    """Stop replication on replicas, and resume it when the fault ends.

    Redis: the replicas act as primaries until the end, and lose writes made to them. Sentinels make them
    replicas again after some seconds. PostgreSQL, MySQL and MariaDB: the replicas serve stale data, and no
    data is lost.
    """

    data_warning = DataWarning(
        "stops the replicas of",
        "All clients of these replicas read stale data during the fault.",
        "stops the replicas",
    )

    nodes: list[str] = param(["followers"], unit="names", help="Enter `followers`, or the names of replicas.")

    breaks: ClassVar[Part] = "Cluster"
    continuous: ClassVar[bool] = True
    needs: ClassVar[type] = CanFollow
    measures: ClassVar[str] = "whether the replica follows its primary"

    def line(self, nodes: Sequence[str]) -> str:
        return f"detach {join(nodes)} from the primary"

    def rehearse(self, target: Target) -> None:
        """Refuses only a login that lacks the right, since the followers may change before the injection."""
        for node in self.candidates(target):
            try:
                self.capture(driver_for(node, CanFollow)[1], node)
            except LacksRight:
                raise
            except EngineError:
                continue
            return

    def capture(self, driver: Any, node: Node) -> Captured:
        return dict(driver.capture_following(node))

    def inject(self, driver: CanFollow, node: Node, captured: Captured, mark: str, until: float) -> str:
        note = str(driver.detach(captured))
        captured["detached"] = True  # as the server confirmed: a manager may undo it before the first sample
        return note

    def effect(self, driver: CanFollow, node: Node, captured: Captured, mark: str) -> Effect:
        now = driver.follows(captured)
        if now.gone is None:
            return Effect(None, now.text)
        follows = now.gone or now.replaced
        if follows and not captured.get("detached"):
            return Effect(False, f"did not detach {node.name}")
        return Effect(not follows, f"detached {node.name}", ended=follows)

    def heal(self, driver: CanFollow, node: Node, captured: Captured, mark: str) -> None:
        driver.attach(captured)

    def read_back(self, driver: CanFollow, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.follows(captured)
