from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Protocol, runtime_checkable

from engine.drivers import Driver
from engine.faults import Fault, FaultTrait, Part, Wording
from engine.formats.text import count, join
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, ReadBack
from engine.target.capabilities import Isolate as CanIsolate


@runtime_checkable
class _ListsNetworks(Protocol):
    def attached(self, captured: Captured) -> list[str]: ...


@dataclass(frozen=True)
class Isolate(Fault):
    """Disconnect the node from all its networks.

    A container may get another dynamic address afterwards.
    """

    title = "Network isolation"
    wording = Wording(of_nodes="cut off")
    traits = FaultTrait.NO_ANSWER | FaultTrait.BLOCKS_CLIENTS
    asks: ClassVar[str] = "hanging"
    silences: ClassVar[bool] = True
    breaks: ClassVar[Part] = "Network"
    needs: ClassVar[type] = CanIsolate
    continuous: ClassVar[bool] = True
    measures: ClassVar[str] = "whether the container is disconnected"

    def line(self, nodes: Sequence[str]) -> str:
        return f"take {join(nodes)} off the network"

    def capture(self, driver: CanIsolate, node: Node) -> Captured:
        return driver.capture_networks(node)

    def inject(self, driver: CanIsolate, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.isolate(captured, mark)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        """Returns True only for containers. No API tells whether a cluster enforces a pod's network policy."""
        return driver.offers(Contained)

    def effect(self, driver: CanIsolate, node: Node, captured: Captured, mark: str) -> Effect:
        """Checks that the container is on no network, since it gets no packets that could be counted."""
        gone = driver.rejoined(captured, mark).gone
        if gone is None:
            return Effect(None)
        networks = count(len(captured["networks"]), "network")
        if isinstance(driver, _ListsNetworks) and (attached := driver.attached(captured)):
            return Effect(
                not gone, f"{node.name} was connected to {join(attached)}", enough=False, leaked=True
            )
        if gone:
            return Effect(False, interrupted=True, leaked=True)
        return Effect(True, f"disconnected {node.name} from {networks}")

    def heal(self, driver: CanIsolate, node: Node, captured: Captured, mark: str) -> None:
        driver.rejoin(captured, mark)

    def read_back(self, driver: CanIsolate, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.rejoined(captured, mark)
