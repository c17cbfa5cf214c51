import copy
import random
import time
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import combinations
from typing import Any, ClassVar, Self

from engine import kinds, managers
from engine.drivers import RemoteDriver, driver_for, why_not_supported
from engine.errors import Refused
from engine.faults import FaultTrait, NodeFault, Selection, Wording, other_nodes
from engine.faults.links.link_faults import PacketFault
from engine.faults.shared import leaks, remote_nodes
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node, Target, blast_radius, sides
from engine.target.capabilities import (
    Calls,
    Captured,
    CutsCoordinator,
    Delayed,
    Effect,
    Either,
    Enclose,
    Filter,
    Needs,
    Network,
    Packets,
)
from engine.target.disturbances import LinkDisturbance, PacketDisturbance
from engine.target.places import read_place
from engine.target.topology import BY_HAND, CLIENTS, KINDS, Cuts, Pair, Topology, topology_of

_LINES = {
    "both": "isolate {} from {}",
    "to-node": "block traffic to {} from {}",
    "from-node": "block traffic from {0} to {1}",
}
_CALL_LINES = {
    "both": "block calls from {} to {}",
    "to-node": "block answers from {1} to {0}",
    "from-node": "block traffic from {} to {}",
}
_WHOM = {"clients": "clients", "peers": "the other nodes", "all": "all others"}
ANSWERS = {"silence": "", "reset": ", answered by a reset", "unreachable": ", answered as unreachable"}
MAX_EXACT = 12  # nodes up to which the largest whole group is found by trying all groups


@dataclass(frozen=True)
class Partition(PacketFault):
    """Block network traffic between nodes, or between nodes and clients.

    Select links between nodes by topology, such as `topology: halves`, or by name. If nodes share the network
    of their host, traffic from a node's address counts as that node's, including probes of chaosboard.
    If they share an address too, the traffic between their processes is blocked.
    """

    wording = Wording(of_nodes="cut off", of_calls="cut off", verb="Cut off")
    traits = FaultTrait.NO_ANSWER

    direction: str = param("both", help="Blocked direction.", choices=tuple(_LINES))
    topology: str = param("", help=f"Links to block: {', '.join(kind for kind in KINDS if kind != BY_HAND)}.")
    links: list[str] = param([], help="Links to block, for example n1 -> n2 (one way) or n2 <-> n3, clients.")
    ports: list[str] = param([], unit="names", help="Only block these ports, for example 2380.")
    answer: str = param(
        "silence",
        help="Response to blocked packets: silence, reset (TCP) or unreachable (ICMP). The last two need firewall rules.",
        choices=tuple(ANSWERS),
    )
    coordinator: str = param(
        "auto",
        help=(
            "Whether to cut or keep the link from isolated nodes to Redis Sentinels, Patroni's etcd, "
            "or a database's operator and its Kubernetes API server. "
            "With auto, that link is cut unless `links` or `ports` is set."
        ),
        choices=("auto", "cut", "keep"),
    )

    inside: list[str] = param(
        [],
        unit="names",
        help="With `between: all`, also block all calls of the nodes, but keep their links to these nodes.",
    )

    asks: ClassVar[str] = "hanging"
    needs: ClassVar[Needs] = Either((Network, Packets))
    silences: ClassVar[bool] = True

    def __new__(cls, *args: Any, **params: Any) -> "Partition":
        """Creates a _TopologyPartition if links or a topology are given, as `Path()` creates a PosixPath."""
        by_links = params.get("topology") or params.get("links")
        return super().__new__(_TopologyPartition if cls is Partition and by_links else cls)

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.to and (self.topology or self.links or self.ports):
            raise ValueError("`to` already selects the link. Remove topology, links and ports.")
        if self.coordinator == "cut" and self.between == "clients" and not (self.topology or self.links):
            raise ValueError(
                "`coordinator` needs a partition between nodes. Add a topology, or set `to` instead."
            )
        if self.inside and (self.between, self.direction, self.ports) != ("all", "both", []):
            raise ValueError("`inside` needs `between: all`, without `direction` and `ports`.")
        if wrong := [word for word in self._ports() if not word.isdecimal() or not 0 < int(word) < 65536]:
            raise ValueError(f"ports: {wrong[0]!r} is not a port. Enter a number from 1 to 65535.")

    @property
    def filters(self) -> bool:
        """Returns whether the partition needs firewall rules, to match ports or to reject packets."""
        return bool(self.ports) or self.answer != "silence"

    def _ports(self) -> list[str]:
        return " ".join(self.ports).replace(",", " ").split()

    def describe_ports_and_answer(self) -> str:
        """Describes the ports and the answer, as in ` at port 2380, answered by a reset`, or returns ""."""
        ports = self._ports()
        where = f" at {'port' if len(ports) == 1 else 'ports'} {join(ports)}" if ports else ""
        return where + ANSWERS[self.answer]

    def question(self, duration: float) -> str:
        return self.asks if self.answer == "silence" else "down"

    def line(self, nodes: Sequence[str]) -> str:
        if to := self.destination:
            return _CALL_LINES[self.direction].format(join(nodes), to.name) + self.describe_ports_and_answer()
        inside = [str(read_place(word) or word) for word in self.inside]
        whom = f"all but {join(inside)}" if inside else _WHOM[self.between]
        return _LINES[self.direction].format(join(nodes), whom) + self.describe_ports_and_answer()

    def line_among(self, node: Node, peers: Sequence[Node]) -> str:
        if self.between != "peers":
            return self.line([node.name])
        whom = join([peer.name for peer in peers])
        return _LINES[self.direction].format(node.name, whom) + self.describe_ports_and_answer()

    def how(self) -> LinkDisturbance:
        how = self._add_direction({"cut": True}, self.direction)
        return {**how, "answer": self.answer} if self.to and self.filters else how

    def packets(self) -> PacketDisturbance:
        rule: PacketDisturbance = {"cut": True, "direction": self.direction}
        if self.ports:
            rule["ports"] = sorted(set(map(int, self._ports())))
        return rule if self.answer == "silence" else {**rule, "answer": self.answer}

    def required(self) -> Needs:
        if self.inside:
            return Enclose
        return Calls if self.to else self._required_between(self.between)

    def _required_between(self, between: str) -> Needs:
        """Returns the capability that cutting a node off from clients, peers or all needs."""
        if self.filters:
            return Filter
        return self.needs if between == CLIENTS else Packets

    def capture_among(self, driver: Any, node: Node, peers: Sequence[Node]) -> Captured:
        if self.inside:
            inside = [peer for peer in peers if blast_radius.is_named(peer, self.inside)]
            return {"packets": driver.capture_enclosed(node, [p for p in peers if p not in inside], inside)}
        captured = super().capture_among(driver, node, peers)
        if self.filters and not self.to:
            driver.tell_apart(captured["packets"], {**self.packets(), "between": self.between})
        if self.coordinator == "cut" and "packets" in captured and isinstance(driver, CutsCoordinator):
            return {
                "packets": driver.with_coordinators(node, {**captured["packets"], "between": self.between})
            }
        return captured

    def _ask_store(self, node: Node) -> Captured:
        return {"electors": managers.electors(node)} if self.coordinator == "cut" else {}

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        """Blocks the traffic, and returns a note on the coordinators that the node is cut off from."""
        began = time.monotonic()
        note = super().inject(driver, node, captured, mark, until)
        packets = captured.get("packets", {})
        if found := packets.get("coordinators"):
            note = f"cut off from the coordinator at {join(found)}"
        if packets.get("api_server"):
            operator = " and the operator" if packets.get("status_port") else ""
            note = f"cut off from the Kubernetes API server{operator}"
        if found := sorted({elector["name"] for elector in packets.get("electors", ())}):
            note = f"cut off from the {managers.usual(node.kind).coordinator} at {join(found)}"
        if "members" in packets and self.between != CLIENTS:  # connections pass until its actor has started
            return Delayed.by(time.monotonic() - began, note or "")
        return note

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        """Measures the partition. An early end is a leak, unless the node that it isolates has ended too."""
        measured = super().effect(driver, node, captured, mark)
        if measured.holds is not False or self.to:
            return measured
        if self.between == CLIENTS:
            return measured if "packets" in captured else replace(measured, interrupted=True)
        if leaks.is_down_with_its_network(node, captured["packets"]):
            return Effect(True)
        return measured if measured.leaked else Effect(False, interrupted=True, leaked=True)

    def why_bypassed(self, node: Node, captured: Captured, injected_at: float) -> str:
        """Returns what got past the partition, or "". Keeps the first leak, as its evidence soon vanishes."""
        if "bypassed" not in captured:
            try:
                if leak := self._find_leak(node, captured, injected_at):
                    captured["bypassed"] = leak
            except Refused as refused:
                return refused.message.rstrip(".")
        return str(captured.get("bypassed", ""))

    def _find_leak(self, node: Node, captured: Captured, injected_at: float) -> str:
        if "calls" in captured and self.direction != "from-node":
            return leaks.find_call_leak(node, captured["calls"], injected_at)
        if self.between == CLIENTS or self.ports:
            return ""
        peers, reached = leaks.find_peer_leaks(node, captured.get("packets", {}), self.direction, injected_at)
        callers = [join(peers)] if peers else []
        if self.coordinator == "cut" and self.between == "peers" and self.direction != "from-node":
            callers += filter(None, [leaks.find_elector_leak(node, captured, injected_at)])
        if callers:
            return f"{', and '.join(callers)} still reached {node.name}"
        return f"{node.name} still reached {join(reached)}" if reached else ""

    def announced(self, target: Target) -> str:
        return super().announced(target) + (
            self._coordinator_clause(target) if self.between == "peers" else ""
        )

    def _coordinator_clause(self, target: Target) -> str:
        """Returns `, also from any NAME` if a coordinator would be cut off. A plan can't know if one exists."""
        name = managers.coordinator_of(target)
        return f", also from any {name}" if name and self._cuts_coordinator(target) else ""

    def _cuts_coordinator(self, target: Target) -> bool:
        if self.coordinator == "auto":
            return kinds.facts_of(target.kind).coordinated and not (self.links or self.ports)
        return self.coordinator == "cut"

    def rehearse(self, target: Target) -> None:
        if self.to:
            super().rehearse(target)
            return
        for node in self.candidates(target):
            self.rehearse_at(node, other_nodes(target, [node.name]))

    def rehearse_at(self, node: Node, peers: Sequence[Node]) -> None:
        name, driver = driver_for(node, self.required())
        if isinstance(driver, RemoteDriver) and name == node.control:  # a pod gets its engine only later
            remote_nodes.rehearse(self, driver, node, peers)
        elif isinstance(driver, Filter):
            self.capture_among(driver, node, peers if self.filters or self.between == "peers" else ())
        else:
            super().rehearse_at(node, peers)

    def aim(
        self, target: Target, leader: str | None, dice: random.Random, busy: Collection[str] = ()
    ) -> Selection:
        selection = super().aim(target, leader, dice, busy)
        if self.between != "clients" and self._cuts_coordinator(target):
            selection = replace(selection, pieces=_also_cut_coordinator(selection.pieces, selection.nodes))
        return replace(selection, links=self._links_of(selection.nodes, target))

    def _links_of(self, nodes: Sequence[str], target: Target) -> tuple[Pair, ...]:
        """Returns the (from, to) links that are cut for these nodes, or () if there are none."""
        topology = topology_of(replace(self, nodes=list(nodes)))
        try:
            cuts = topology.cuts(target, None, random.Random(0)) if topology else frozenset()
        except Refused:
            return ()
        inside = blast_radius.certain_nodes(self.inside, target)
        return tuple(sorted(pair for pair in cuts if (inside - set(nodes)).isdisjoint(pair)))


class _TopologyPartition(Partition):
    """Cuts links between nodes: `aim` resolves them once, and makes of them a Partition for each node."""

    def __post_init__(self) -> None:
        super().__post_init__()
        Topology.read(self.topology, self.links)
        if (self.nodes, self.between, self.direction) != (["one"], "clients", "both"):
            raise ValueError(
                "A topology already selects the links. Remove `nodes`, `between` and `direction`."
            )

    @property
    def _topology(self) -> Topology:
        return Topology.read(self.topology, self.links)

    def line(self, nodes: Sequence[str]) -> str:
        return self._topology.line() + self.describe_ports_and_answer()

    def with_node_words(self, replaced: Callable[[Sequence[str]], list[str]]) -> Self:
        topology = self._topology.map_node_selectors(replaced)
        return replace(self, topology=topology.text(), links=list(topology.links))

    def needs_leader(self) -> bool:
        return self._topology.needs_leader

    def announced(self, target: Target) -> str:
        """Describes the partition, with its sides unless chance or the leader decides them."""
        line = self.line([])
        with suppress(Refused):
            cuts = self._topology.example(target)
            if not (
                self.needs_leader() or self._topology.is_random(target) or self._topology.kind == BY_HAND
            ):
                line = self._describe_sides(cuts, target, random.Random(0))
            if _nodes_without_majority(cuts, target, None):
                line += self._coordinator_clause(target)
        return line

    def _describe_sides(self, cuts: Cuts, target: Target, dice: random.Random) -> str:
        return sides.describe_partition(self._topology, cuts, target, dice) + self.describe_ports_and_answer()

    def max_nodes(self, target: Target) -> int:
        return len(_nodes_counted_down(self._topology.example(target), target))

    def certain(self, target: Target) -> set[str]:
        return (
            set() if self._topology.is_random(target) else _nodes_on_cut_links(self._topology.example(target))
        )

    def candidates(self, target: Target) -> list[Node]:
        able = [node for node in target.nodes if not why_not_supported(node, self.required())]
        certain = self.certain(target)
        return [node for node in able if not certain or node.name in certain]

    def why_not_supported(self, target: Target) -> list[str]:
        cuts = self._topology.example(target)
        if self._topology.is_random(target) and not {CLIENTS} & {end for pair in cuts for end in pair}:
            cuts = frozenset((a.name, b.name) for a in target.nodes for b in target.nodes if a != b)
        reasons = set()
        for pair in cuts:
            try:
                self._choose_blocking_end(pair, target)
            except Refused as error:
                reasons.add(str(error))
        return sorted(reasons)

    def rehearse(self, target: Target) -> None:
        cuts = self._topology.example(target)
        isolated = _nodes_without_majority(cuts, target, None) if self._cuts_coordinator(target) else []
        for node, fault, peers in self._split_by_node(cuts, target):
            is_cut = node.name in isolated and fault.between != CLIENTS
            (replace(fault, coordinator="cut") if is_cut else fault).rehearse_at(node, peers)

    def aim(
        self, target: Target, leader: str | None, dice: random.Random, busy: Collection[str] = ()
    ) -> Selection:
        before = copy.copy(dice)
        cuts = self._topology.cuts(target, leader, dice)
        nodes = tuple(node.name for node in target.nodes if node.name in _nodes_on_cut_links(cuts))
        pieces = tuple(NodeFault(*piece) for piece in self._split_by_node(cuts, target))
        if self._cuts_coordinator(target):
            pieces = _also_cut_coordinator(pieces, _nodes_without_majority(cuts, target, leader))
        return Selection(
            pieces,
            nodes,
            _nodes_counted_down(cuts, target),
            tuple(sorted(cuts)),
            self._describe_sides(cuts, target, before),
        )

    def _split_by_node(self, cuts: Cuts, target: Target) -> list[tuple[Node, Partition, tuple[Node, ...]]]:
        """Returns (node, its partition, its peers) for each node that must drop packets, in node order."""
        ends: dict[tuple[str, str, str], list[str]] = {}  # the other ends by node, between and direction
        links = Counter(sender for sender, _ in cuts)
        saves_actors = _is_at_one_address(target)  # an isolated node then blocks both directions itself
        for pair in sorted(cuts):
            name, between, direction, other = self._choose_blocking_end(pair, target)
            if saves_actors and between == "peers" and (name, other) in cuts and links[other] > links[name]:
                name, direction, other = other, "from-node", name
            ends.setdefault((name, between, direction), []).append(other)
        for name, between, _ in list(ends):
            ways = [(name, between, way) for way in ("to-node", "from-node")]
            if all(way in ends for way in ways) and sorted(ends[ways[0]]) == sorted(ends[ways[1]]):
                ends[name, between, "both"] = ends.pop(ways[0])
                del ends[ways[1]]
        pieces = []
        names = [node.name for node in target.nodes]
        for (name, between, direction), peers in sorted(
            ends.items(), key=lambda item: names.index(item[0][0])
        ):
            fault = Partition(
                nodes=[name], between=between, direction=direction, ports=self.ports, answer=self.answer
            )
            whom = tuple(map(target.node, peers)) if between == "peers" else other_nodes(target, [name])
            pieces.append((target.node(name), fault, whom))
        return pieces

    def _choose_blocking_end(self, pair: Pair, target: Target) -> tuple[str, str, str, str]:
        """Chooses which end blocks a link, and returns (node, between, direction, the other end).

        Packets are dropped where they arrive, or where they leave if nothing can drop them there. Raises
        Refused where neither can be.
        """
        sender, receiver = pair
        between = "clients" if CLIENTS in pair else "peers"
        reasons = []
        for name, direction, other in ((receiver, "to-node", sender), (sender, "from-node", receiver)):
            if name == CLIENTS:
                continue
            why = why_not_supported(target.node(name), self._required_between(between))
            if not why:
                return name, between, direction, other
            reasons.append(why)
        raise Refused(reasons[0])


def _is_at_one_address(target: Target) -> bool:
    """Returns whether all nodes are processes or units at one IP address. All of loopback counts as one."""
    hosts = {"localhost" if node.host.startswith("127.") else node.host for node in target.nodes}
    return len(hosts) == 1 and all(node.control in ("process", "systemd") for node in target.nodes)


def _also_cut_coordinator(pieces: Sequence[NodeFault], names: Collection[str]) -> tuple[NodeFault, ...]:
    """Returns the per-node faults, where those of the named nodes also block their coordinator."""
    return tuple(
        replace(p, fault=replace(p.fault, coordinator="cut"))
        if p.node.name in names and isinstance(p.fault, Partition) and p.fault.between != "clients"
        else p
        for p in pieces
    )


def _nodes_without_majority(cuts: Cuts, target: Target, leader: str | None) -> list[str]:
    """Returns the nodes that reach no majority. In an even split, these are the leader's half."""
    names = [node.name for node in target.nodes]
    reached = {a: [b for b in names if not {(a, b), (b, a)} <= cuts] for a in names}

    def lacks_majority(group: list[str]) -> bool:
        is_half_with_leader = 2 * len(group) == len(names) and (leader or names[0]) in group
        return 2 * len(group) < len(names) or is_half_with_leader

    return [name for name in names if lacks_majority(reached[name])]


def _nodes_on_cut_links(cuts: Cuts) -> set[str]:
    return {end for pair in cuts for end in pair} - {CLIENTS}


def _nodes_counted_down(cuts: Cuts, target: Target) -> tuple[str, ...]:
    """Returns the nodes outside the largest group that is still fully connected, also to clients."""
    names = [node.name for node in target.nodes]
    used = [name for name in names if (CLIENTS, name) not in cuts and (name, CLIENTS) not in cuts]
    whole = (
        _largest_connected_group(cuts, used)
        if len(used) <= MAX_EXACT
        else _greedy_connected_group(cuts, used)
    )
    return tuple(name for name in names if name not in whole)


def _largest_connected_group(cuts: Cuts, names: list[str]) -> set[str]:
    for size in range(len(names), 1, -1):
        for group in combinations(names, size):
            if not any((a, b) in cuts or (b, a) in cuts for a, b in combinations(group, 2)):
                return set(group)
    return set(names[:1])


def _greedy_connected_group(cuts: Cuts, names: list[str]) -> set[str]:
    """Returns a fully connected group that no node can be added to. A larger one may exist."""
    group: set[str] = set()
    for name in names:
        if not any((name, other) in cuts or (other, name) in cuts for other in group):
            group.add(name)
    return group
