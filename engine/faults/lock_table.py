import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.drivers import driver_for
from engine.errors import EngineError
from engine.faults import DataWarning, Fault, Part, Wording
from engine.formats.text import join
from engine.host import actor
from engine.parameters import param
from engine.state import MARK
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, Lock, Needs, ReadBack


@dataclass(frozen=True)
class LockTable(Fault):
    """Hold a lock on a table, so that all writes to it wait. Reads continue.

    It uses the login of the service's connection, and needs no driver. In Redis, all writes are paused.
    The lock ends with chaosboard's connection, and the pause within a second. Sentinel may fail over during a pause.
    It is refused behind a pooler in statement mode.
    """

    title = "Lock a table"
    wording = Wording(of_nodes="locked")
    data_warning = DataWarning("locks", "The writes of all clients are blocked during the fault.")

    nodes: list[str] = param(["leader"], unit="names", help="Enter `leader`, `all` or node names.")
    table: str = param("", help="Table, as in orders or shop.orders. Leave empty for Redis.")
    database: str = param("", help="Database. Default: the database of the service's connection.")

    asks: ClassVar[str] = "locked"
    breaks: ClassVar[Part] = "Cluster"
    needs: ClassVar[Needs] = Lock
    measures: ClassVar[str] = "whether the server shows the lock"
    continuous: ClassVar[bool] = True
    ends_by_record: ClassVar[bool] = True
    silences: ClassVar[bool] = True
    setup: ClassVar[float] = 30.0

    def line(self, nodes: Sequence[str]) -> str:
        return f"lock {self.table} in {join(nodes)}" if self.table else f"pause the writes to {join(nodes)}"

    def rehearse(self, target: Target) -> None:
        for node in self.candidates(target)[:1]:
            self.capture(driver_for(node, Lock)[1], node)

    def capture(self, driver: Any, node: Node) -> Captured:
        return dict(driver.capture_lock(node, self.table, self.database))

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        actor.start(mark)

    def act(self, driver: Lock, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        driver.hold_lock(captured, os.environ[MARK], alive, actor.acting)

    def effect(self, driver: Lock, node: Node, captured: Captured, mark: str) -> Effect:
        """Checks that the lock is held. If waiting writers use up all connections, a live holder is proof."""
        try:
            is_held = driver.is_locked(captured, mark)
        except EngineError:
            if not actor.describe_processes(mark):
                raise
            is_held = True
        if not is_held:
            return Effect(False)
        return Effect(True, f"locked {self.table}" if self.table else "paused the writes")

    def heal(self, driver: Lock, node: Node, captured: Captured, mark: str) -> None:
        actor.end(mark)
        driver.unlock(captured, mark)

    def read_back(self, driver: Lock, node: Node, captured: Captured, mark: str) -> ReadBack:
        if actor.describe_processes(mark) or driver.is_locked(captured, mark):
            return ReadBack(False, f"writes to {self.table or node.name} still wait")
        return ReadBack(True, f"{self.table or node.name} accepts writes again")
