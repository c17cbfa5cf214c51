"""The links of a service: what could cut each of them, and which ones a fault would cut."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Any, TypeVar

from engine.drivers import driver_for
from engine.errors import EngineError
from engine.records.events import CutPlan
from engine.target import Target, blast_radius
from engine.target.capabilities import Filter, Network, Packets
from engine.target.topology import CLIENTS, Cuts, Pair, Topology, list_links, topology_of

CARRIER_NAMES = {"link": "link proxy", "kernel": "kernel rule", "lab": "lab switch", "linked": "link proxy"}
MAX_MESH = 12  # nodes up to which every link is listed and drawn; links grow with the square of the nodes
MAX_LISTED = 100  # blocked links that are listed for more nodes
T = TypeVar("T")


@dataclass(frozen=True)
class Carrier:
    """What could cut one direction of a link. `by` is "" where nothing can, and then `why` says why."""

    by: str
    why: str = ""


@dataclass(frozen=True)
class Link:
    """Two ends of a link, and for each direction what could cut it and whether it is cut.

    `forward` is from `first` to `second`.
    """

    first: str
    second: str
    forward: Carrier
    backward: Carrier
    forward_cut: bool
    backward_cut: bool


def pairs(target: Target) -> list[Pair]:
    """Returns the ends of every link: the clients with each node, then the nodes with one another."""
    names = [node.name for node in target.nodes]
    return [(CLIENTS, name) for name in names] + list(combinations(names, 2))


def carriers(target: Target, *, filters: bool = False) -> dict[Pair, Carrier]:
    """Returns the mechanism, such as a kernel rule, that could cut each direction (from, to) of each link.

    With `filters`, only what can also cut single ports, or answer the packets that it cuts.
    """
    by = carrier_of(target, filters=filters)
    return {direction: by(*direction) for pair in pairs(target) for direction in (pair, pair[::-1])}


def carrier_of(target: Target, *, filters: bool = False) -> Callable[[str, str], Carrier]:
    """Returns a function that tells what could cut the link from one sender to one receiver."""
    of_packets = _node_carriers(target, Filter if filters else Packets)
    of_clients = of_packets if filters else _node_carriers(target, Network)
    return lambda sender, receiver: _carrier(sender, receiver, of_packets, of_clients)


def link_count(target: Target) -> int:
    return len(target.nodes) * (len(target.nodes) + 1) // 2


def sample(links: Sequence[T], most: int = MAX_LISTED) -> list[T]:
    """Returns at most `most` of the links, evenly spread."""
    taken = min(len(links), most)
    return [links[i * len(links) // taken] for i in range(taken)]


def link_table(target: Target, cuts: Cuts = frozenset(), *, filters: bool = False) -> list[Link]:
    """Returns all links, with those in `cuts` marked."""
    return _rows(pairs(target), cuts, carrier_of(target, filters=filters))


def listed_links(target: Target, cuts: Cuts = frozenset(), *, filters: bool = False) -> list[Link]:
    """Returns the links for a page: all, or above MAX_MESH nodes some blocked ones and those of the clients."""
    if len(target.nodes) <= MAX_MESH:
        return link_table(target, cuts, filters=filters)
    blocked = sample([(a, b) for a, b, _ in list_links(cuts) if CLIENTS not in (a, b)])
    of_clients = [(CLIENTS, node.name) for node in target.nodes]
    return _rows(blocked + of_clients, cuts, carrier_of(target, filters=filters))


def _rows(ends: Sequence[Pair], cuts: Cuts, by: Callable[[str, str], Carrier]) -> list[Link]:
    return [Link(a, b, by(a, b), by(b, a), (a, b) in cuts, (b, a) in cuts) for a, b in ends]


@dataclass(frozen=True)
class Cut:
    """A link that would be cut, from `sender` to `receiver` or both ways; `by` is what cuts it."""

    sender: str
    receiver: str
    both: bool
    by: str

    def to_dict(self) -> CutPlan:
        return {
            "from": self.sender,
            "to": self.receiver,
            "both": self.both,
            "by": self.by,
            "text": self.text(),
        }

    def text(self) -> str:
        return f"{self.sender} {'↔' if self.both else '→'} {self.receiver}"


def preview(fault: Any, target: Target, leader: str | None) -> tuple[tuple[Cut, ...], str]:
    """Returns the links that a fault would cut, and in words what is decided only when it begins.

    `leader` is the current leader, None where it is unknown. A fault that cuts no links gives no cuts and "".
    Above MAX_MESH nodes the links may be a sample, and the words say so.
    """
    topology = topology_of(fault)
    if topology is None or not (topology.text() or topology.links):
        return (), ""
    by = carrier_of(target, filters=fault.filters)
    blocked = list_links(topology.example(target, leader))
    listed = blocked if len(target.nodes) <= MAX_MESH else sample(blocked)
    cuts = []
    for a, b, both in listed:
        directions = [(a, b), (b, a)] if both else [(a, b)]
        names = dict.fromkeys(by(*pair).by or f"not possible: {by(*pair).why}" for pair in directions)
        cuts.append(Cut(a, b, both, ", ".join(names)))
    partly = f"{len(listed)} of {len(blocked):,} blocked links are listed" if listed != blocked else ""
    return tuple(cuts), "; ".join(filter(None, (describe_open_choice(topology, target, leader), partly)))


def describe_open_choice(topology: Topology, target: Target, leader: str | None) -> str:
    """Says what is decided only when the fault begins, or returns "" if all is known."""
    if any(blast_radius.duty_title(word, target) for word in topology.words):
        return "one example, because the nodes are chosen when the fault begins"
    if topology.is_random(target):
        return "one example, because the nodes are chosen at random"
    if topology.needs_leader:
        return f"with {leader} as the leader" if leader else "with the first node as the leader"
    return ""


def _node_carriers(target: Target, capability: type) -> dict[str, Carrier]:
    """Returns for each node the driver that offers `capability` there, or why none does."""
    by_node = {}
    for node in target.nodes:
        try:
            name, _ = driver_for(node, capability)
            by_node[node.name] = Carrier(CARRIER_NAMES.get(name, f"the {name} driver"))
        except EngineError as error:
            by_node[node.name] = Carrier("", str(error))
    return by_node


def _carrier(
    sender: str, receiver: str, of_packets: dict[str, Carrier], of_clients: dict[str, Carrier]
) -> Carrier:
    """Returns what can drop these packets: the receiver, else the sender, and for clients also a link proxy."""
    nodes = [name for name in (receiver, sender) if name != CLIENTS]
    for node in nodes:
        if by := of_packets[node].by:
            return Carrier(f"{by} at {node}")
    if CLIENTS in (sender, receiver):
        proxy = of_clients[nodes[0]]
        return Carrier(f"{proxy.by} of {nodes[0]}") if proxy.by else proxy
    return of_packets[nodes[0]]
