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
        """Returns a message if a name that the selector lists matches none of the nodes `found`, or ""."""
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
        """Returns whether this driver implements the capability's methods."""
        return issubclass(type(self), capability)  # Python keeps this answer, but not that of isinstance

    def others(self) -> list[tuple[str, "Driver"]]:
        """Returns (name, driver) of further drivers that reach the same node."""
        return []

    def acting(self, needs: Needs) -> "Driver":
        """Returns the driver that injects a fault with these needs on the node's own host."""
        return self

    def why_not_offered(self, capability: type) -> str:
        """Why an offered capability does not work on this host (no root, no engine, …); "" where it works."""
        return ""

    def defers(self, capability: type) -> bool:
        """Returns whether to use this capability only if the node has no other way to inject the fault."""
        return False

    def mechanism_for(self, how: PacketDisturbance) -> str:
        """Names what disturbs the traffic, such as `link proxy`, for the report. It is "" if nothing does."""
        return ""

    def error_for(self, node: Node, capability: type) -> Refused:
        """Returns the error to raise if `why_not_offered` has a reason against this capability."""
        return Refused(f"{node.name}: {self.why_not_offered(capability)}")

    def privileges(self, where: str) -> list[Privilege]:
        """Lists the driver's settings that use chaosboard's own rights, on this host or another."""
        return parameters.privileges(self, where)

    def starts(self) -> bool:
        """Returns whether `prepare` may start a program that the user has configured."""
        return False

    def why_not_start(self) -> str:
        """Returns why the configured program can't be started, or "" if it can or only another host knows."""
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
        """Returns why the node can't get a fault, as when it is protected or not found, or ""."""
        return ""

    def why_unreachable(self, node: Node) -> str:
        """Returns a likely reason and remedy if this host can't reach the node, or "" if none is known."""
        return ""

    def why_not_restart(self, node: Node) -> str:
        """Why the node could not be started again if a fault ended it; "" where it could."""
        return ""

    def why_not_disturb(self, node: Node, how: LinkDisturbance) -> str:
        """Returns why this driver can't apply the disturbance `how` to the node's link, or ""."""
        return ""

    @classmethod
    def can_disturb(cls, how: LinkDisturbance) -> bool:
        """Returns whether this driver supports the link disturbance `how` on any node at all."""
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
        """Returns the node's liveness `probe` and its `patience` in seconds, or {}. Raises EngineError."""
        return {}

    def may_restart_unhealthy(self, node: Node) -> bool:
        """Returns whether anything but a liveness probe may restart an unhealthy node. Raises EngineError."""
        return False

    def remedy_for(self, capabilities: Sequence[type]) -> str:
        """Returns how to change the driver's parameters so that it offers these capabilities, or ""."""
        return ""

    def prepare_signal(self, captured: Captured, signal: str) -> None:
        """Does slow preparations for a signal ahead of the fault. Raises Refused if it can't be sent."""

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
        """Identifies the process, unit, container or pod that a fault would hit now. Raises EngineError."""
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
        """Returns why the node does no work now, such as "paused", or "". It is called many times a second.

        Raises EngineError where that can't be found out.
        """
        raise EngineError(
            f"The {node.control} driver can't tell whether {node.name} is running.",
            "Give the node an address.",
        )

    def works(self, node: Node, captured: Captured) -> ReadBack:
        """Verifies that a restarted node works. By default, it only checks that the node runs."""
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
    """Returns (name, driver) of all drivers that can act on the node, with its own driver first."""
    drivers: list[tuple[str, Driver]] = []
    if (own := control(node)) is not None:
        drivers += [(node.control, own), *own.others()]
    known = REGISTRY.list_for_kind(node.kind)
    drivers += [(name, cls()) for name, cls in known if node.kind in cls.kinds and name != node.control]
    drivers += [(name, cls()) for name, cls in known if node.control in cls.beside]
    if node.upstream and node.control != "link":
        drivers.append(("link", REGISTRY.get("link")()))
    return drivers
