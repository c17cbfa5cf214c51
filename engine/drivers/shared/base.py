"""The base of all drivers, their registry, and the drivers that act on a node."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import ClassVar

from engine import parameters
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.host.exits import exit_status
from engine.host.footprints import Footprint
from engine.host.process_tracking import host_snapshot
from engine.host.resources import Source
from engine.parameters import Privilege, build
from engine.registry import Registry
from engine.target import Node
from engine.target.capabilities import Captured, Needs, ReadBack
from engine.target.disturbances import LinkDisturbance, PacketDisturbance


@dataclass(frozen=True)
class Selector(ABC):
    """Finds the nodes of a service, each with the driver that controls it."""

    @abstractmethod
    def nodes(self, known: Sequence[Node]) -> tuple[Node, ...]:
        """Returns all matching nodes in a stable order. One that does not run is `absent`.

        `known` are those that it found last. What has no lasting name of its own keeps the one that it had there.
        Raises EngineError where that can't be found out.
        """

    def nodes_for(self, kind: str, known: Sequence[Node]) -> tuple[Node, ...]:
        """Returns `nodes` with the addresses at which the clients of this kind of service reach them."""
        return self.nodes(known)

    def why_incomplete(self, found: Sequence[Node]) -> str:
        """Which of the names that it lists match none of the nodes `found`; "" where all match."""
        return ""

    def unwanted(self, known: Sequence[Node]) -> set[str]:
        """The names of absent nodes that their manager no longer wants, as after a scale-down. Raises EngineError."""
        return set()


@dataclass(frozen=True)
class Life:
    """A node from a start to its end. `id` is "" while it does not run.

    `ended` says how the one before ended, and `age` is in seconds; both if known.
    `pid` is the main process, if that is on this host. `exits` are the latest ones that the node's manager remembers.
    """

    id: str
    ended: str = ""
    age: float = 0.0
    pid: int = field(default=0, compare=False)
    exits: tuple[exit_status.Exit, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class Driver:
    """The base of all drivers.

    People choose a driver for a node where `chosen` is true. The others come with a node by themselves: by its
    address, by the kind of its service (`kinds`), or beside the driver that controls it (`beside`).
    """

    chosen: ClassVar[bool] = True
    kinds: ClassVar[tuple[str, ...]] = ()
    beside: ClassVar[tuple[str, ...]] = ()
    shows_effect: ClassVar[bool] = False  # what it reads back tells at any time whether a fault is in effect
    anywhere: ClassVar[bool] = False  # its parameters mean the same node on every host
    finder: ClassVar[type[Selector] | None] = None  # the selector of nodes that this driver controls

    def offers(self, capability: type) -> bool:
        """Whether this driver has the methods of the capability."""
        return issubclass(type(self), capability)  # Python keeps this answer, but not that of isinstance

    def others(self) -> list[tuple[str, "Driver"]]:
        """Further drivers that reach the same node, with their names."""
        return []

    def acting(self, needs: Needs) -> "Driver":
        """The driver that injects a fault with these needs on the host of the node."""
        return self

    def why_not_offered(self, capability: type) -> str:
        """Why an offered capability does not work on this host (no root, no engine, …); "" where it works."""
        return ""

    def defers(self, capability: type) -> bool:
        """Whether the capability is used only where the node has no other way to inject the fault."""
        return False

    def mechanism_for(self, how: PacketDisturbance) -> str:
        """What disturbs the traffic, for the report: `link proxy`; "" for a driver that disturbs none."""
        return ""

    def error_for(self, node: Node, capability: type) -> Refused:
        """The error for a capability that has a `why_not_offered`."""
        return Refused(f"{node.name}: {self.why_not_offered(capability)}")

    def privileges(self, where: str) -> list[Privilege]:
        """What the driver has chaosboard do with its own rights, on this host or another one."""
        return parameters.privileges(self, where)

    def starts(self) -> bool:
        """Whether `prepare` may start a program that people named."""
        return False

    def why_not_start(self) -> str:
        """Why that program cannot be started; "" where it can, or where only another host knows."""
        return ""

    def prepare(self, node: Node) -> bool:
        """Starts the node or its link if that is the driver's task. Returns whether it started something."""
        return False

    def release(self, node: Node) -> None:
        """Ends what `prepare` started."""

    def known_at(self) -> list[str]:
        """Further addresses by which peers may know the node."""
        return []

    def called_at(self, node: Node) -> list[str]:
        """Further addresses at which other services may call the node. Raises EngineError."""
        return []

    def why_not_inject(self, node: Node) -> str:
        """Why no fault may be injected into the node: it is protected, or not found; "" where one may."""
        return ""

    def why_unreachable(self, node: Node) -> str:
        """Why this host may have no way to a node that does not answer, and what to do; "" where nothing is known."""
        return ""

    def why_not_restart(self, node: Node) -> str:
        """Why the node could not be started again if a fault ended it; "" where it could."""
        return ""

    def why_not_disturb(self, node: Node, how: LinkDisturbance) -> str:
        """Why a driver of links cannot do what `how` says to the link of `node`; "" where it can."""
        return ""

    @classmethod
    def can_disturb(cls, how: LinkDisturbance) -> bool:
        """Whether a driver of links can do what `how` says to any node at all."""
        return True

    def stops_instead(self, signal: str) -> str:
        """Names what replaces a signal that can't be sent, such as `pod deleted`, or "". Contacts nothing."""
        return ""

    def long_shutdown(self, node: Node) -> int:
        """Returns the seconds that the node's manager allows for its shutdown if that is unusually long, or 0."""
        return 0

    def is_replaced(self, node: Node) -> bool:
        """Whether a manager replaces the node as soon as it stops, so that `stop` can't keep it down."""
        return False

    def liveness_probe(self, node: Node) -> Json:
        """The `probe` that may restart the node, and its `patience` in seconds; empty for none. Raises EngineError."""
        return {}

    def may_restart_unhealthy(self, node: Node) -> bool:
        """Whether something that shows no `liveness_probe` may restart the node for its health. Raises EngineError."""
        return False

    def remedy_for(self, capabilities: Sequence[type]) -> str:
        """The change of its parameters that would give the node these capabilities; "" where none would."""
        return ""

    def prepare_signal(self, captured: Captured, signal: str) -> None:
        """Reaches the node before the fault, where that takes time. Raises Refused where the signal can't be sent."""

    def pinned(self, node: Node) -> Node:
        """Returns the node with defaults resolved that another host can't, such as its container. Raises EngineError."""
        return node

    def capture_followers(self, node: Node, peers: Sequence[Node], captured: Captured) -> Captured:
        """Records who may take over as leader while a fault has ended the node. Raises Refused."""
        return {}

    def victim(self, node: Node) -> str:
        """Describes what a fault would hit, such as `pid 4711, etcd --name n1`, or returns ""."""
        return ""

    def footprint(self, node: Node) -> Footprint:
        """The process, unit, container or pod that the parameters mean now. Raises EngineError."""
        return Footprint()

    def life(self, node: Node, before: str) -> Life | None:
        """Returns the node's current life and how the life `before` ended, or None if the driver can't tell.

        Raises EngineError where it can't be asked now.
        """
        return None

    def _resource_source(self, node: Node) -> Source | None:
        """The source of the node's CPU time and memory; None if it has none now. Raises EngineError."""
        return None

    def why_not_running(self, node: Node) -> str:
        """Why the node does no work now, as in `paused`; "" while it runs. It is asked many times a second.

        Raises EngineError where that can't be found out.
        """
        raise EngineError(
            f"The {node.control} driver can't tell whether {node.name} is running.",
            "Give the node an address.",
        )

    def works(self, node: Node, captured: Captured) -> ReadBack:
        """Whether a node that was started again works; by default, whether it runs."""
        running: Callable[..., ReadBack] = getattr(self, "running")  # noqa: B009 - of the capabilities that need this
        return running(node, captured)


REGISTRY: Registry[Driver] = Registry("engine.drivers", Driver, "driver", of_stores=True)


def control(node: Node) -> Driver | None:
    """Returns the driver that controls the node, or None if it has none. Raises BadInput."""
    if not node.control:
        return None
    cls, place = REGISTRY.get(node.control, "driver"), f"driver.{node.control}"
    if cls.beside:
        nodes = f"the drivers {join(cls.beside)}" if all(cls.beside) else "nodes that have no driver"
        why = f"This driver can't be chosen. It is used automatically for {nodes}."
        raise BadInput([Problem(place, why)])
    return build(cls, node.control_params, place)


@host_snapshot.once
def drivers_of(node: Node) -> list[tuple[str, Driver]]:
    """All drivers that act on `node`: the one that controls it, those of its kind, the proxy on its link."""
    drivers: list[tuple[str, Driver]] = []
    if (own := control(node)) is not None:
        drivers += [(node.control, own), *own.others()]
    known = REGISTRY.list_for_kind(node.kind)
    drivers += [(name, cls()) for name, cls in known if node.kind in cls.kinds and name != node.control]
    drivers += [(name, cls()) for name, cls in known if node.control in cls.beside]
    if node.upstream and node.control != "link":
        drivers.append(("link", REGISTRY.get("link")()))
    return drivers
