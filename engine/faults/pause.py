import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.drivers import Driver
from engine.errors import Refused
from engine.faults import Fault, FaultTrait, Wording
from engine.faults.shared import ending
from engine.formats.text import join
from engine.host import actor
from engine.target import Node
from engine.target.capabilities import Captured, Delayed, Effect, Freeze, ReadBack
from engine.target.capabilities import Pause as CanPause


@dataclass(frozen=True)
class Pause(Fault):
    """Freeze the process (SIGSTOP). Connections stay open but get no response."""

    wording = Wording(of_nodes="paused")
    traits = FaultTrait.FREEZES | FaultTrait.NO_ANSWER

    asks: ClassVar[str] = "hanging"
    needs: ClassVar[type] = CanPause
    silences: ClassVar[bool] = True
    measures: ClassVar[str] = "whether the process is stopped"
    ends_by_record: ClassVar[bool] = True
    continuous: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        return f"pause {join(nodes)}"

    def capture(self, driver: CanPause, node: Node) -> Captured:
        captured = super().capture(driver, node)
        if driver.unpaused(captured).gone is False:
            raise Refused(
                f"{node.name} was paused outside chaosboard, so chaosboard won't pause or resume it.",
                "Resume it first.",
            )
        return captured

    def inject(self, driver: CanPause, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        began, note = time.monotonic(), None
        if isinstance(driver, Freeze):
            actor.start(mark)
            note = Delayed.by(time.monotonic() - began)
        driver.pause(captured)
        return note

    def starts_actor(self, driver: Driver) -> bool:
        return isinstance(driver, Freeze)

    def act(self, driver: Freeze, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        actor.acting()
        driver.freeze(captured, alive)

    def effect(self, driver: CanPause, node: Node, captured: Captured, mark: str) -> Effect:
        now = driver.unpaused(captured)
        if (gone := now.gone) is None:
            return Effect(None)
        if now.replaced and isinstance(driver, Freeze):
            return Effect(False, f"paused {node.name} until {now.text}", ended=True, countered=True)
        text = f"{'did not pause' if gone else 'paused'} {ending.describe_victim(node, captured)}"
        return Effect(not gone, text, absent=not gone and ending.must_fall_silent(captured))

    def heal(self, driver: CanPause, node: Node, captured: Captured, mark: str) -> None:
        if isinstance(driver, Freeze):
            actor.end(mark)
        driver.unpause(captured)

    def read_back(self, driver: CanPause, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.unpaused(captured)
