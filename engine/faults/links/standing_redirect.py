"""An undisturbed link proxy in front of a container for a whole run, through which its faults disturb connections.

It is no fault that people choose. It has an undo record like one, so that it ends when its run dies.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.drivers import Driver, driver_for
from engine.faults import REGISTRY, Fault
from engine.faults.links.link_faults import LinkFault
from engine.formats.text import join
from engine.host import actor
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, Needs, ReadBack, Redirect

NAME = "standing-redirect"  # in undo records


@dataclass(frozen=True)
class StandingRedirect(Fault):
    """Does nothing where the node's host can inject all of `kinds` without a link proxy: `captured["stands"]` is false then."""

    kinds: list[str] = param([], help="The faults of the run that may need the link proxy.")

    needs: ClassVar[Needs] = Redirect

    def line(self, nodes: Sequence[str]) -> str:
        return f"route connections to {join(nodes)} through a link proxy"

    def is_needed(self, node: Node) -> bool:
        """Returns whether any of the run's faults needs a link proxy. Call it on the node's host."""
        for kind in self.kinds:
            fault = REGISTRY.get(kind)()
            driver: Any = driver_for(node, fault.required())[1]
            assert isinstance(fault, LinkFault)
            if isinstance(driver, Redirect) and not fault.delays_packets(driver):
                return True
        return False

    def capture(self, driver: Any, node: Node) -> Captured:
        redirect = driver.capture_redirect(node) if self.is_needed(node) else {}
        return {**redirect, "stands": bool(redirect)}

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        captured.pop("life", None)  # else the faults of the run would leave it to this to revive the node
        if captured["stands"]:
            actor.start(mark)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        driver.stand(node, captured, alive)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return True

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        return Effect(captured["stands"] and driver.stands(mark))

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if captured["stands"]:
            driver.unredirect(captured, mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if not captured["stands"]:
            return ReadBack(True, "no link proxy was needed")
        answer: ReadBack = driver.unredirected(captured, mark)
        return answer
