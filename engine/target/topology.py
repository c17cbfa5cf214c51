"""Partition topologies: which links of a service are cut.

A topology is written as one line, such as `majorities-ring`, `one-way n1 n2`, `zone-from-zone zone-a zone-b`, or
as links picked by hand: `n1 -> n2` (what n1 sends to n2 is lost), `n1, n2 <-> n3, clients`. Nodes are named as
in the blast radius: by name, leader, minority, tag:zone-a. Where none is named, the dice choose.

The definitions of halves, one alone, the bridge and the majorities ring are those of Jepsen (jepsen.nemesis:
bisect, split-one, bridge, majorities-ring). Jepsen finds its ring of more than five nodes by chance; here it is
a circulant graph, so that every node sees the smallest possible majority.
"""

import random
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from engine.errors import Refused, suggest
from engine.formats.text import count, join
from engine.target import Target, blast_radius, places

CLIENTS = "clients"  # the pseudo node from which the service is used
BY_HAND = "links"
REST = "rest"  # in a link picked by hand: the nodes that its other side does not name
_ARROW = re.compile(r"<->|->|<-")
_SIGNS = {"<->": "↔", "->": "→", "<-": "←"}

Pair = tuple[str, str]  # (sender, receiver)
Cuts = frozenset[Pair]


@dataclass(frozen=True)
class Kind:
    """A kind of topology; `whom` says which nodes may be named after it, "" where none."""

    title: str
    help: str
    least: int  # nodes that a service needs for it
    whom: str = ""
    most: int = 1000  # names after it


KINDS = {
    "all-from-all": Kind("all from all", "nodes isolated from each other; clients reach all", 2),
    "halves": Kind("halves", "two isolated halves; with an odd number, one has the majority", 2),
    "one-alone": Kind("one alone", "one node isolated from the others", 2, "which node", 1),
    "minority": Kind("minority / majority", "the largest minority isolated from the majority", 3),
    "majorities-ring": Kind("majorities ring", "every node sees a different majority", 3),
    "bridge": Kind("bridge", "two halves connected by one node", 3, "the bridge", 1),
    "one-way": Kind("one way", "drops traffic from a group to the others", 2, "the group"),
    "leader-alone": Kind("leader alone", "the leader isolated from the others", 2),
    "clients-from-nodes": Kind(
        "clients from nodes", "clients blocked; nodes reach each other", 1, "which nodes"
    ),
    "zone-from-zone": Kind(
        "zone from zone", "nodes of one tag isolated from another tag or all others", 2, "one or two tags", 2
    ),
    BY_HAND: Kind("selected links", "links by name, one way or both", 1),
}


@dataclass(frozen=True)
class Topology:
    """One of KINDS, with the words that name its nodes, or with links picked by hand."""

    kind: str
    whom: tuple[str, ...] = ()
    links: tuple[str, ...] = ()

    @classmethod
    def read(cls, text: str, links: Sequence[str] = ()) -> "Topology":
        """Parses a topology from its line and its links. Raises ValueError with a remedy."""
        kind, *whom = text.replace(",", " ").split() or [BY_HAND]
        if kind not in KINDS:
            raise ValueError(f"Unknown topology {kind!r}; {suggest(kind, KINDS)}")
        if kind != BY_HAND and links:
            raise ValueError(f"{kind} selects the links itself. Remove `links` or `topology`.")
        if len(whom) > KINDS[kind].most or (whom and not KINDS[kind].whom):
            allowed = KINDS[kind].whom or "nothing"
            raise ValueError(f"{kind} takes {allowed} after it, not {' '.join(whom)!r}")
        links = split_links(links)
        if kind == BY_HAND and not links:
            raise ValueError("Add links, for example [n1 -> n2, n2 <-> n3]")
        if kind == "zone-from-zone" and not whom:
            raise ValueError("Add one or two tags, for example zone-from-zone zone-a zone-b")
        return cls(kind, tuple(whom), tuple(_normalize_link(link) for link in links))

    def text(self) -> str:
        """Returns the line that `read` parses, which is empty for links picked by hand."""
        return "" if self.kind == BY_HAND else " ".join([self.kind, *self.whom])

    @property
    def words(self) -> tuple[str, ...]:
        """Every word that selects nodes, after the kind or in a link."""
        return self.whom + tuple(word for link in self.links for side in _split_link(link) for word in side)

    def map_node_selectors(self, replaced: Callable[[Sequence[str]], list[str]]) -> "Topology":
        """Returns a copy with `replaced` applied to each list of node selectors, such as `leader, n2`."""
        links = (
            f" {_arrow(link)} ".join(", ".join(replaced(side)) for side in _split_link(link))
            for link in self.links
        )
        return Topology(self.kind, tuple(replaced(self.whom)), tuple(links))

    @property
    def needs_leader(self) -> bool:
        return self.kind == "leader-alone" or blast_radius.needs_leader(self.words)

    def is_random(self, target: Target) -> bool:
        """Returns whether chance decides which links are cut."""
        if self.kind in ("all-from-all", "leader-alone", "zone-from-zone"):
            return False
        if self.kind in ("halves", "minority", "majorities-ring", "bridge"):
            return len(target.nodes) > 2 or bool(self.whom)
        names = {CLIENTS, REST, "leader", "followers", "all", *(node.name for node in target.nodes)}
        certain = all(w in names or blast_radius.names_group(w) for w in self.words)
        return not certain or (self.kind in ("one-alone", "one-way") and not self.whom)

    def line(self) -> str:
        """Describes the partition in a few words, such as `isolate n1 from the others` or `block n1 → n2`."""
        if self.kind == BY_HAND:
            return f"block {join([display_link(link) for link in self.links])}"
        return (
            _LINES_WITH_NODES[self.kind].format(join(self.whom))
            if self.whom
            else _LINES_WITHOUT_NODES[self.kind]
        )

    def cuts(self, target: Target, leader: str | None, dice: random.Random) -> Cuts:
        """Returns the (sender, receiver) pairs that are cut. Raises Refused if the target's nodes don't allow it.

        `leader` is the current leader, None where it is unknown. The same dice give the same pairs.
        """
        names = [node.name for node in target.nodes]
        if CLIENTS in names:
            raise Refused(
                f"A node of {target.name} has the name {CLIENTS}, which is reserved in partitions.",
                "Rename the node before you block links.",
            )
        if len(names) < (least := KINDS[self.kind].least):
            have = count(len(names), "node")
            raise Refused(f"{self._title} needs at least {least} nodes; {target.name} has {have}.")
        if self.kind == "leader-alone" and leader not in names:
            raise Refused("No leader found.", "Select a node instead.")
        cuts = _MAKERS[self.kind](self, _Nodes(target, names, leader, dice))
        if not cuts:
            raise Refused(f"{self.line().capitalize()}: this blocks no link of {target.name}.")
        return cuts

    def example(self, target: Target, leader: str | None = None) -> Cuts:
        """Returns one possible result of `cuts`, always the same, for a preview and to report errors early."""
        first = target.nodes[0].name if self.needs_leader else None
        return self.cuts(target, leader or first, random.Random(0))

    @property
    def _title(self) -> str:
        return KINDS[self.kind].title.capitalize()


@dataclass(frozen=True)
class _Nodes:
    """The nodes of a target, as the functions below choose among them."""

    target: Target
    names: list[str]
    leader: str | None
    dice: random.Random

    def shuffled_names(self) -> list[str]:
        return self.dice.sample(self.names, len(self.names))

    def group(self, words: Sequence[str]) -> list[str]:
        """Returns the nodes that `words` select, and the clients if they are named."""
        wanted = [word for word in words if word != CLIENTS]
        names = blast_radius.resolve(wanted, self.target, self.leader, self.dice) if wanted else []
        return [*names, CLIENTS] if CLIENTS in words else names

    def sides(self, left: Sequence[str], right: Sequence[str]) -> tuple[list[str], list[str]]:
        """Returns the nodes on both sides of a link. One side may be REST, for all that the other doesn't name."""
        if list(left) == [REST]:
            return self.sides(right, left)[::-1]
        group = self.group(left)
        return group, self.rest(group) if list(right) == [REST] else self.group(right)

    def rest(self, group: Sequence[str]) -> list[str]:
        return [name for name in self.names if name not in group]

    def names_with_tag(self, tag: str) -> list[str]:
        """Returns the nodes that have this tag, or whose zone has this name."""
        if places.read_place(tag):
            return self.group([tag])
        tag = tag.removeprefix(blast_radius.TAG)
        names = [node.name for node in self.target.nodes if tag in (*node.tags, node.zone)]
        if not names:
            known = sorted({tag for node in self.target.nodes for tag in (*node.tags, node.zone) if tag})
            remedy = f"Choose from: {', '.join(known)}." if known else "Give its nodes tags, such as zone-a."
            raise Refused(f"No node of {self.target.name} is tagged {tag}.", remedy)
        return names


def _cut_one_direction(senders: Sequence[str], receivers: Sequence[str]) -> Cuts:
    return frozenset((a, b) for a in senders for b in receivers if a != b)


def _cut_both_directions(left: Sequence[str], right: Sequence[str]) -> Cuts:
    return _cut_one_direction(left, right) | _cut_one_direction(right, left)


def _cut_all_links(topology: Topology, nodes: _Nodes) -> Cuts:
    return _cut_one_direction(nodes.names, nodes.names)


def _cut_between_halves(names: Sequence[str]) -> Cuts:
    half = len(names) // 2
    return _cut_both_directions(names[:half], names[half:])


def _cut_random_halves(topology: Topology, nodes: _Nodes) -> Cuts:
    return _cut_between_halves(nodes.shuffled_names())


def _isolate_one_node(topology: Topology, nodes: _Nodes) -> Cuts:
    group = nodes.group(topology.whom or ["one"])
    return _cut_both_directions(group, nodes.rest(group))


def _isolate_minority(topology: Topology, nodes: _Nodes) -> Cuts:
    group = nodes.group(["minority"])
    return _cut_both_directions(group, nodes.rest(group))


def _isolate_leader(topology: Topology, nodes: _Nodes) -> Cuts:
    return _cut_both_directions([str(nodes.leader)], nodes.rest([str(nodes.leader)]))


def _cut_around_bridge(topology: Topology, nodes: _Nodes) -> Cuts:
    bridges = nodes.group(topology.whom or ["one"])
    if len(bridges) != 1:
        raise Refused(
            f"The bridge must be a single node, but {' '.join(topology.whom)} selects {len(bridges)}."
        )
    return _cut_between_halves([name for name in nodes.shuffled_names() if name not in bridges])


def _cut_to_majorities_ring(topology: Topology, nodes: _Nodes) -> Cuts:
    """Cuts all links but those to a node's neighbors on a ring, and to the opposite node if their number is odd."""
    names = nodes.shuffled_names()
    n = len(names)
    degree = n // 2  # a node and so many others are the smallest majority
    seen = {frozenset((i, (i + step) % n)) for i in range(n) for step in range(1, degree // 2 + 1)}
    if degree % 2:
        ends = range(n // 2) if n % 2 == 0 else [*range(n // 2), n - 1]
        seen |= {frozenset((i, (i + n // 2) % n)) for i in ends}
    return frozenset(
        (names[a], names[b]) for a in range(n) for b in range(n) if a != b and frozenset((a, b)) not in seen
    )


def _cut_from_group(topology: Topology, nodes: _Nodes) -> Cuts:
    group = nodes.group(topology.whom or ["one"])
    return _cut_one_direction(group, nodes.rest(group))


def _cut_off_clients(topology: Topology, nodes: _Nodes) -> Cuts:
    return _cut_both_directions([CLIENTS], nodes.group(topology.whom or ["all"]))


def _cut_between_zones(topology: Topology, nodes: _Nodes) -> Cuts:
    left = nodes.names_with_tag(topology.whom[0])
    right = nodes.names_with_tag(topology.whom[1]) if len(topology.whom) > 1 else nodes.rest(left)
    if both := [name for name in left if name in right]:
        raise Refused(
            f"{join(both)} would be on both sides of the partition.", "Choose tags that no node shares."
        )
    return _cut_both_directions(left, right)


def _cut_picked_links(topology: Topology, nodes: _Nodes) -> Cuts:
    cuts: Cuts = frozenset()
    for link in topology.links:
        left, right = nodes.sides(*_split_link(link))
        arrow = _arrow(link)
        cuts |= _cut_one_direction(left, right) if arrow != "<-" else frozenset()
        cuts |= _cut_one_direction(right, left) if arrow != "->" else frozenset()
    return cuts


_MAKERS: dict[str, Callable[[Topology, _Nodes], Cuts]] = {
    "all-from-all": _cut_all_links,
    "halves": _cut_random_halves,
    "one-alone": _isolate_one_node,
    "minority": _isolate_minority,
    "majorities-ring": _cut_to_majorities_ring,
    "bridge": _cut_around_bridge,
    "one-way": _cut_from_group,
    "leader-alone": _isolate_leader,
    "clients-from-nodes": _cut_off_clients,
    "zone-from-zone": _cut_between_zones,
    BY_HAND: _cut_picked_links,
}
_LINES_WITHOUT_NODES = {
    "all-from-all": "isolate all nodes from each other",
    "halves": "split the nodes into two halves",
    "one-alone": "isolate one node from the others",
    "minority": "isolate a minority from the majority",
    "majorities-ring": "show every node a different majority",
    "bridge": "split the nodes into two halves with a bridge",
    "one-way": "drop traffic from one node to the others",
    "leader-alone": "isolate the leader from the others",
    "clients-from-nodes": "block all nodes from clients",
}
_LINES_WITH_NODES = {
    "one-alone": "isolate {} from the others",
    "bridge": "split the nodes into two halves with {} as the bridge",
    "one-way": "drop traffic from {} to the others",
    "clients-from-nodes": "block {} from clients",
    "zone-from-zone": "isolate zone {} from the other nodes",
}


def _arrow(link: str) -> str:
    return _ARROW.findall(link)[0]  # type: ignore[no-any-return]  # findall gives texts: no groups


def _split_link(link: str) -> list[list[str]]:
    return [side.replace(",", " ").split() for side in _ARROW.split(link)]


def split_links(words: Sequence[str]) -> list[str]:
    """Returns the single links in `words`. Each word is one, or together they are a line with semicolons."""
    if all(_ARROW.search(word) and len(word) > 3 and ";" not in word for word in words):
        return list(words)
    return [link.strip() for link in " ".join(words).split(";") if link.strip()]


def _normalize_link(link: str) -> str:
    """Rewrites a link with regular spaces and commas. Raises ValueError if it is not a link."""
    sides = _split_link(link)
    if len(sides) != 2 or not all(sides):
        raise ValueError(f"{link!r} is not a link; write it like n1 -> n2 or n1 <-> n2")
    return f" {_arrow(link)} ".join(", ".join(side) for side in sides)


def display_link(link: str) -> str:
    """Writes a link with the arrow that people read, as in `n1 → n2`."""
    return _ARROW.sub(lambda match: _SIGNS[match[0]], link)


def join_links(links: Sequence[str]) -> str:
    """Joins the links for a form field. `Topology.read` takes the result, also when split into words."""
    return "; ".join(split_links(links))


def topology_of(fault: Any) -> Topology | None:
    """Returns the links that a fault cuts, or None. A partition without a topology cuts links of its `nodes`."""
    if not hasattr(fault, "topology") or fault.destination:
        return None
    if fault.topology or fault.links:
        return Topology.read(fault.topology, fault.links)
    arrow = {"to-node": "->", "from-node": "<-"}.get(getattr(fault, "direction", ""), "<->")
    whom = {"peers": [REST], "all": [CLIENTS, REST]}.get(getattr(fault, "between", ""), [CLIENTS])
    return Topology(BY_HAND, (), tuple(f"{other} {arrow} {', '.join(fault.nodes)}" for other in whom))


def list_links(cuts: Cuts) -> list[tuple[str, str, bool]]:
    """Returns (sender, receiver, both ways) for each cut link, sorted. A link cut both ways comes once."""
    return sorted((a, b, (b, a) in cuts) for a, b in cuts if (b, a) not in cuts or a < b)
