import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.drivers import Driver
from engine.errors import EngineError
from engine.faults import Fault, FaultTrait, Wording
from engine.formats.text import count, join
from engine.host import actor
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, Needs, ReadBack
from engine.target.capabilities import Host as IsHere
from engine.target.capabilities import Kill as CanKill

POLL_INTERVAL = 0.02  # seconds
LATE = 3.0  # seconds by which a crash may be late before the loop counts as broken


@dataclass(frozen=True)
class CrashLoop(Fault):
    """Kill and restart the process repeatedly."""

    wording = Wording(of_nodes="crashing")
    traits = FaultTrait.ENDS_NODE | FaultTrait.INTERRUPTS_JOBS

    lives: float = param(1.0, unit="duration", help="How long the node runs before each kill.", least=0.05)
    down: float = param(0.5, unit="duration", help="How long the node stays down before each restart.")

    setup: ClassVar[float] = 30.0  # its actor starts first
    needs: ClassVar[Needs] = (CanKill, IsHere)
    measures: ClassVar[str] = "crashes"
    ends_by_record: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        return f"crash {join(nodes)} again and again"

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        actor.start(mark)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        actor.acting()
        now = captured
        while alive():
            driver.signal(now, "KILL")
            _wait(self.down, alive)
            if not alive():
                return
            driver.start(node, now)
            _await_start(driver, node, now, alive)
            _wait(self.lives, alive)
            if _has_exited(driver, node, now):
                return  # its start has failed: the rollback tries again, and no crash follows
            try:
                now = (
                    {**captured, **driver.capture(node), "how": captured["how"]} if "how" in captured else now
                )
            except EngineError:
                continue  # the node did not come up: start it again from what was captured

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return driver.shows_effect

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        """Counts the crashes so far. A process that lives for less than a sample interval may be missed."""
        if driver.running(node, captured).untouched:
            return Effect(False, f"did not crash {node.name}")
        life, now = driver.life(node, ""), time.monotonic()
        first_seen: dict[str, float] = captured.setdefault("lives", {})
        age = now - first_seen.setdefault(life.id, now) if life and life.id else 0.0
        ended = len(first_seen) - 1 if life and life.id else len(first_seen)
        crashes = 1 + ended  # the captured life is not among those seen
        return Effect(age < self.lives + LATE, f"crashed {node.name} at least {count(crashes, 'time')}")

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        actor.end(mark)
        driver.start(node, captured)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if left := actor.describe_processes(mark):
            return ReadBack(False, f"the process that kills {node.name} is still running: {join(left)}")
        answer: ReadBack = driver.works(node, captured)
        return answer


def _await_start(driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
    """Waits while the node's manager is about to start it."""
    while alive() and driver.running(node, captured).returning:
        time.sleep(POLL_INTERVAL)


def _has_exited(driver: Any, node: Node, captured: Captured) -> bool:
    state: ReadBack = driver.running(node, captured)
    return state.gone is False and not state.returning


def _wait(seconds: float, alive: Callable[[], bool]) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end and alive():
        time.sleep(min(POLL_INTERVAL, max(0.0, end - time.monotonic())))
