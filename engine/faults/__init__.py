"""Faults: each injects one kind of failure and rolls it back.

`inject` may be interrupted at any instant: what `capture` returned is on disk by then, and `heal`
needs nothing else. `heal` is idempotent; `read_back` looks at the system, never at our records.
"""

import random
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar, Literal, Self

from engine.drivers import Driver, driver_for, drivers_of, why_not_supported
from engine.errors import Refused
from engine.faults.shared.facts import DataWarning, FaultTrait, Wording
from engine.host.process_tracking import host_snapshot
from engine.parameters import param
from engine.registry import Registry
from engine.target import Node, Target, blast_radius
from engine.target.capabilities import (
    Captured,
    Crash,
    Delete,
    Effect,
    Evict,
    Kill,
    Needs,
    ReadBack,
    Restart,
    Wrap,
    ways_of,
)
from engine.target.destination import Destination

Part = Literal[  # what a fault breaks, in the order of the fault library
    "Processes",
    "Network",
    "Requests",
    "Resources",
    "Disks and files",
    "Clocks",
    "DNS",
    "Cluster",
    "Kubernetes",
    "Custom",
]


@dataclass(frozen=True)
class Fault(ABC):
    """The base of all faults; `needs` are the capabilities that the driver of a node must offer."""

    nodes: list[str] = param(
        ["one"],
        unit="names",
        help=(
            "Nodes to target: leader, followers, one, minority, majority, all, a number, a percentage, "
            "tag:NAME, zone:NAME, host:NAME or node names."
        ),
    )

    title: ClassVar[str] = ""  # on pages; by default its name with spaces and a capital letter
    needs: ClassVar[Needs]
    breaks: ClassVar[Part] = "Processes"
    asks: ClassVar[str] = ""  # the question of an assessment whose rules also read an experiment with it
    wording: ClassVar[Wording] = Wording()
    traits: ClassVar[FaultTrait] = FaultTrait.NONE
    data_warning: ClassVar[DataWarning | None] = None  # if it changes a store or fails its disk
    ending_verb: ClassVar[str] = ""  # in a warning: kills, stops, restarts or deletes; else from `needs`
    private_parameters: ClassVar[tuple[str, ...]] = ()  # they may tell of the services of other teams
    ends_by_record: ClassVar[bool] = False  # only its undo record says when it ends
    continuous: ClassVar[bool] = False  # until its end, the system shows whether it is in effect
    measures: ClassVar[str] = ""  # what `effect` measures, for the fault library: `requests hit`
    sample_interval: ClassVar[float] = 0.5  # seconds between two calls of `effect`; less in a short fault
    silences: ClassVar[bool] = False  # calls get no answer, so the run takes stacks of the callers
    sequential: ClassVar[bool] = False  # injected into one node after another
    outlasts: ClassVar[bool] = False  # with `during`: captured before the outer fault, rolled back after it
    setup: ClassVar[float] = 0.0  # seconds that an injection may take, which are no part of the duration

    @classmethod
    def accepted_by(cls, driver: type[Driver]) -> bool:
        """Returns whether this driver class, which offers the needed capabilities, may inject the fault."""
        return True

    @classmethod
    def why_not_available(cls, node: Node) -> str:
        """Why no driver of the node can inject the fault, whatever its parameters; "" where one can."""
        if why := why_not_supported(node, cls.needs):
            return why
        ways = ways_of(cls.needs)
        offering = [
            driver for _, driver in drivers_of(node) if any(all(map(driver.offers, way)) for way in ways)
        ]
        if any(cls.accepted_by(type(driver)) for driver in offering):
            return ""
        return f"The {node.control} driver of {node.name} does not support this fault."

    @property
    def destination(self) -> Destination | None:
        """Returns the called service or address if the fault hits outgoing calls, or else None."""
        return None

    @property
    def needs_kernel(self) -> bool:
        """Whether the fault is on outgoing calls, and neither a link nor `exec` can inject it."""
        return False

    @property
    def takes_over(self) -> bool:
        """Returns whether the usual load pauses during the fault, so that journeys can try each call in turn."""
        return False

    @property
    def allows_restart(self) -> bool:
        """Whether a supervisor may restart the node before the rollback. Applies only with LEAVES_DOWN."""
        return False

    @property
    def takes_effect_last(self) -> bool:
        """Returns whether the fault takes effect only at the end of its injection, unlike a kill."""
        does_harm_early = self.traits & (FaultTrait.ENDS_NODE | FaultTrait.HANDS_OVER)
        return bool(self.continuous or self.setup) and not does_harm_early

    def is_graceful(self, nodes: Sequence[Node]) -> bool:
        """Returns whether the fault asks these nodes to shut down, rather than crashing them."""
        return FaultTrait.GRACEFUL in self.traits

    def amounts_to(self, nodes: Sequence[Node]) -> str:
        """Names the fault that these nodes' drivers really inject instead, such as `delete-pod`, or ""."""
        return ""

    def question(self, duration: float) -> str:
        """Returns the assessment question that this fault answers in `duration` seconds, or ""."""
        return self.asks

    def at_once(self, nodes: int) -> int:
        """Returns how many of the `nodes` that it hits have the fault at the same time."""
        return min(nodes, 1) if self.sequential else nodes

    # Which nodes it hits: as planned, and at the moment of injection

    def required(self) -> Needs:
        """Returns the capabilities that a driver needs for the fault with these parameters."""
        return self.needs

    def with_node_words(self, replaced: Callable[[Sequence[str]], list[str]]) -> Self:
        """Returns a copy with `replaced` applied to each list of node selectors."""
        nodes = replaced(self.nodes)
        return self if nodes == self.nodes else replace(self, nodes=nodes)

    def needs_leader(self) -> bool:
        return blast_radius.needs_leader(self.nodes)

    def max_nodes(self, target: Target) -> int:
        """The most nodes that can have the fault at once; raises Refused where `target` has too few nodes."""
        return self.at_once(blast_radius.max_nodes(self.nodes, target))

    def certain(self, target: Target) -> set[str]:
        """Returns the names of the nodes that the fault is certain to hit."""
        return blast_radius.certain_nodes(self.nodes, target)

    def candidates(self, target: Target) -> list[Node]:
        """Returns the nodes that the fault's `nodes` selectors may pick."""
        return blast_radius.eligible_nodes(self.nodes, target)

    def why_not_supported(self, target: Target) -> list[str]:
        """Returns the reasons why drivers of the candidate nodes can't inject the fault, or []."""
        return sorted(
            {why for node in self.candidates(target) if (why := why_not_supported(node, self.required()))}
        )

    def is_measured(self, target: Target) -> bool:
        """Whether the effect can be measured on every node that the fault may hit; all must support the fault."""
        needs = self.required()
        drivers = [(driver_for(node, needs)[1].acting(needs), node) for node in self.candidates(target)]
        return all(self.measures_effect(driver, node) for driver, node in drivers)

    @classmethod
    def why_not_here(cls) -> str:
        """Returns what this host or user lacks for the fault on any node, with the remedy, or "".

        `doctor` shows it, and the host that is to inject the fault refuses with it. It must change nothing.
        """
        return ""

    def why_not_inject(self, driver: Driver, node: Node) -> str:
        """Returns why the fault can't be injected into the node now, or ""."""
        return _why_not_inject(driver, node) or (
            _why_not_restart(driver, node) if self._may_end(driver, node) else ""
        )

    def _may_end(self, driver: Driver, node: Node) -> bool:
        """Returns whether the fault may end the node's process, which the rollback must then restart."""
        return ends_node(self.required(), driver)

    def rehearse(self, target: Target) -> None:  # noqa: B027 - most faults have nothing to check
        """Checks before the run whether an injection would be refused; raises Refused or Unreachable."""

    def rehearse_at(self, node: Node, peers: Sequence[Node]) -> None:  # noqa: B027 - likewise
        """Makes the checks of `rehearse` that need the node's own host. A remote host calls it too."""

    def _ask_store(self, node: Node) -> Captured:
        """Queries the database for what another host needs to capture the node, as that host has no login."""
        return {}

    def plan_notes(self, target: Target) -> list[str]:
        """Returns sentences for a plan on what the fault would affect. It only reads from this host."""
        return []

    def beneath(self, node: Node, other: "Fault | None") -> "Fault | None":
        """Returns the setup fault that the node needs for the whole run, merged with an earlier step's `other`."""
        return other

    def announced(self, target: Target) -> str:
        """Describes the fault before its nodes are resolved, such as `kill the leader`."""
        return self.line_on([blast_radius.describe_selection(self.nodes, target)], self.candidates(target))

    def aim(
        self, target: Target, leader: str | None, dice: random.Random, busy: Collection[str] = ()
    ) -> "Selection":
        """Resolves the nodes that the fault hits now; `leader` is None where no node leads. Raises Refused.

        Nodes that are `busy` with another fault are not chosen by chance while there are others.
        """
        names = blast_radius.resolve(self.nodes, target, leader, dice, busy)
        pieces = [NodeFault(target.node(name), self, other_nodes(target, [name])) for name in names]
        return Selection(tuple(pieces), tuple(names), tuple(names))

    @abstractmethod
    def line(self, nodes: Sequence[str]) -> str:
        """Describes what the fault does to `nodes` in a few words, such as `kill n1 (SIGKILL)`."""

    def line_on(self, names: Sequence[str], nodes: Sequence[Node]) -> str:
        """Describes the fault as the drivers of `nodes` really inject it, such as by deleting a pod."""
        return self.line(names)

    def capture(self, driver: Any, node: Node) -> Captured:
        """Returns what the rollback will need, as JSON. Raises Refused or Unreachable if it can't inject."""
        return dict(driver.capture(node))

    def capture_among(self, driver: Any, node: Node, peers: Sequence[Node]) -> Captured:
        """Returns what the rollback will need, for a fault that also involves the node's `peers`."""
        return self.capture(driver, node)

    def capture_beside(
        self, driver: Any, node: Node, peers: Sequence[Node], others: Sequence[tuple[str, Captured]]
    ) -> Captured:
        """Returns what the rollback will need. `others` lists (state, captured) of like faults on this host."""
        if why := self.why_not_here():
            raise Refused(why)
        return self.capture_among(driver, node, peers)

    def line_among(self, node: Node, peers: Sequence[Node]) -> str:
        """Describes what the fault does to one node and its peers, in a few words."""
        return self.line_on([node.name], [node])

    def begin_together(self, captures: Sequence[Captured]) -> None:  # noqa: B027 - most faults have no such part
        """Does the part that must hit all nodes at the same instant, right before their injections."""

    @abstractmethod
    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        """Injects the fault. `mark` names this injection, `until` (epoch seconds) is its absolute end.

        Returns a note about the outcome, which is shown beside the line, or None.
        """

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        """Whether `effect` can measure the fault with this driver. Plans ask, so it does not contact the node."""
        return type(self).effect is not Fault.effect or (self.continuous and driver.shows_effect)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        """Measures the active fault at its target: after `inject`, at `sample_interval`, and before the rollback.

        A sample without a text keeps the figure of the one before it.
        """
        now = self.read_back(driver, node, captured, mark)
        if now.gone is None:
            return Effect(None, now.text)
        restarted = now.gone and not now.untouched and ends_node(self.required(), driver)
        return Effect(not (now.gone or now.replaced), now.text, ended=now.replaced or restarted)

    def why_bypassed(self, node: Node, captured: Captured, injected_at: float) -> str:
        """Returns what has got past the active fault since `injected_at` (epoch seconds), or "".

        It is called with `effect`, also for a node on another host. An answer makes the run inconclusive.
        """
        return ""

    def mechanism_of(self, driver: Any, captured: Captured) -> str:
        """Names the mechanism that injects the fault, such as `packet queue` or `netem`, for the report."""
        return ""

    def follow_outer(self, captured: Captured, hits: int | None, *, is_over: bool) -> bool:
        """Receives the hits of the fault that this one runs `during`, and returns whether that may end now."""
        return True

    def is_tested(self, lasted: float, planned: float) -> bool:
        """Returns whether `lasted` of the `planned` seconds are enough for the fault to count as tested."""
        return lasted >= planned / 2

    def why_not_extend(self, captured: Captured) -> str:
        """Returns why the active fault's end time can't be changed, or ""."""
        return "" if self.ends_by_record else "This fault's end time was fixed when it was injected."

    def prolong(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Passes a new end time on to whatever ends the fault by itself, such as a link proxy."""
        return

    def starts_actor(self, driver: Driver) -> bool:
        """Returns whether injecting may start a helper process (actor), which a run can then preload."""
        return type(self).act is not Fault.act

    @classmethod
    def load_actor(cls) -> None:
        """Imports the modules that `act` needs ahead of time, while the actor process stands by."""
        return

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Does the fault's ongoing work while `alive()`. It runs in the fault's own process, the actor."""
        raise TypeError(f"{type(self).__name__} does not act")

    @abstractmethod
    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        """Rolls the fault back. Idempotent."""

    @abstractmethod
    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the fault is gone, by looking at the system itself rather than at records."""


@dataclass(frozen=True)
class NodeFault:
    """A fault on one node; `peers` are the nodes whose traffic with this one it disturbs, if any."""

    node: Node
    fault: Fault
    peers: tuple[Node, ...] = ()


@dataclass(frozen=True)
class Selection:
    """The resolved nodes of a fault: `down` are those that count against the blast radius.

    `links` are ordered pairs (from, to) of nodes whose packets are cut, where the fault cuts links.
    """

    pieces: tuple[NodeFault, ...]
    nodes: tuple[str, ...]
    down: tuple[str, ...]
    links: tuple[tuple[str, str], ...] = ()
    line: str = ""  # what the fault does, where its nodes alone do not say it: the sides of a partition


@host_snapshot.once
def _why_not_inject(driver: Driver, node: Node) -> str:
    return driver.why_not_inject(node)


@host_snapshot.once
def _why_not_restart(driver: Driver, node: Node) -> str:
    return driver.why_not_restart(node)


def ends_node(needs: Needs, driver: Driver) -> bool:
    """Returns whether a fault with these needs ends the node's process, which must then be restarted."""
    way = next((way for way in ways_of(needs) if all(map(driver.offers, way))), ())
    return bool({Crash, Delete, Evict, Kill, Restart, Wrap} & set(way))


def other_nodes(target: Target, names: Sequence[str]) -> tuple[Node, ...]:
    return tuple(node for node in target.nodes if node.name not in names)


REGISTRY: Registry[Fault] = Registry(__name__, Fault, "fault", family="faults")  # type: ignore[type-abstract]  # the family's base
__all__ = ["REGISTRY", "DataWarning", "Fault", "FaultTrait", "Wording"]


def find_fault_class(name: str) -> type[Fault]:
    """Returns the fault's class, or the base class if its plug-in is no longer installed."""
    return REGISTRY.get(name) if name in REGISTRY else REGISTRY.base
