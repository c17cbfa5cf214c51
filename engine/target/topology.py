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
        """Reads what `text()` and `links` hold; raises ValueError saying what would be right."""
        kind, *whom = text.replace(",", " ").split() or [BY_HAND]
        if kind not in KINDS:
            raise ValueError(f"Unknown topology {kind!r}; {suggest(kind, KINDS)}")
        if kind != BY_HAND and links:
            raise ValueError(f"{kind} selects the links itself. Remove `links` or `topology`.")
        if len(whom) > KINDS[kind].most or (whom and not KINDS[kind].whom):
            allowed = KINDS[kind].whom or "nothing"
            raise ValueError(f"{kind} takes {allowed} after it, not {' '.join(whom)!r}")
        links = separate(links)
        if kind == BY_HAND and not links:
            raise ValueError("Add links, for example [n1 -> n2, n2 <-> n3]")
        if kind == "zone-from-zone" and not whom:
            raise ValueError("Add one or two tags, for example zone-from-zone zone-a zone-b")
        return cls(kind, tuple(whom), tuple(_tidy(link) for link in links))

    def text(self) -> str:
        """What `read` reads back, together with `links`."""
        return "" if self.kind == BY_HAND else " ".join([self.kind, *self.whom])

    @property
    def words(self) -> tuple[str, ...]:
        """Every word that names nodes."""
        return self.whom + tuple(word for link in self.links for side in _sides(link) for word in side)

    def with_words(self, replaced: Callable[[Sequence[str]], list[str]]) -> "Topology":
        """Returns a copy in which each group of words that names nodes is replaced."""
        links = (
            f" {_arrow(link)} ".join(", ".join(replaced(side)) for side in _sides(link))
            for link in self.links
        )
        return Topology(self.kind, tuple(replaced(self.whom)), tuple(links))

    @property
    def needs_leader(self) -> bool:
        return self.kind == "leader-alone" or blast_radius.needs_leader(self.words)

    def drawn(self, target: Target) -> bool:
        """Whether chance decides which links are cut."""
        if self.kind in ("all-from-all", "leader-alone", "zone-from-zone"):
            return False
        if self.kind in ("halves", "minority", "majorities-ring", "bridge"):
            return len(target.nodes) > 2 or bool(self.whom)
        names = {CLIENTS, REST, "leader", "followers", "all", *(node.name for node in target.nodes)}
        certain = all(w in names or blast_radius.names_group(w) for w in self.words)
        return not certain or (self.kind in ("one-alone", "one-way") and not self.whom)

    def line(self) -> str:
        """What it does, in a few words: `isolate n1 from the others`, `block n1 → n2`."""
        if self.kind == BY_HAND:
            return f"block {join([arrows(link) for link in self.links])}"
        return (
            _LINES_WITH_NODES[self.kind].format(join(self.whom))
            if self.whom
            else _LINES_WITHOUT_NODES[self.kind]
        )

    def cuts(self, target: Target, leader: str | None, dice: random.Random) -> Cuts:
        """The (sender, receiver) pairs that are cut; raises Refused where the target's nodes do not allow it.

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
        """One possible result of `cuts`, always the same one: for a preview, and to report errors early."""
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

    def shuffled(self) -> list[str]:
        return self.dice.sample(self.names, len(self.names))

    def group(self, words: Sequence[str]) -> list[str]:
        """The nodes that `words` name, and the clients where they are named."""
        wanted = [word for word in words if word != CLIENTS]
        names = blast_radius.resolve(wanted, self.target, self.leader, self.dice) if wanted else []
        return [*names, CLIENTS] if CLIENTS in words else names

    def sides(self, left: Sequence[str], right: Sequence[str]) -> tuple[list[str], list[str]]:
        """The nodes on both sides of a link, of which one may be the REST."""
        if list(left) == [REST]:
            return self.sides(right, left)[::-1]
        group = self.group(left)
        return group, self.rest(group) if list(right) == [REST] else self.group(right)

    def rest(self, group: Sequence[str]) -> list[str]:
        return [name for name in self.names if name not in group]

    def tagged(self, tag: str) -> list[str]:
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


def _to(senders: Sequence[str], receivers: Sequence[str]) -> Cuts:
    return frozenset((a, b) for a in senders for b in receivers if a != b)


def _between(left: Sequence[str], right: Sequence[str]) -> Cuts:
    return _to(left, right) | _to(right, left)


def _all(topology: Topology, nodes: _Nodes) -> Cuts:
    return _to(nodes.names, nodes.names)


def _two_halves(names: Sequence[str]) -> Cuts:
    half = len(names) // 2
    return _between(names[:half], names[half:])


def _halves(topology: Topology, nodes: _Nodes) -> Cuts:
    return _two_halves(nodes.shuffled())


def _alone(topology: Topology, nodes: _Nodes) -> Cuts:
    group = nodes.group(topology.whom or ["one"])
    return _between(group, nodes.rest(group))


def _minority(topology: Topology, nodes: _Nodes) -> Cuts:
    group = nodes.group(["minority"])
    return _between(group, nodes.rest(group))


def _leader(topology: Topology, nodes: _Nodes) -> Cuts:
    return _between([str(nodes.leader)], nodes.rest([str(nodes.leader)]))


def _bridge(topology: Topology, nodes: _Nodes) -> Cuts:
    bridges = nodes.group(topology.whom or ["one"])
    if len(bridges) != 1:
        raise Refused(
            f"The bridge must be a single node, but {' '.join(topology.whom)} selects {len(bridges)}."
        )
    return _two_halves([name for name in nodes.shuffled() if name not in bridges])


def _ring(topology: Topology, nodes: _Nodes) -> Cuts:
    """Each node sees its neighbors on a ring, and the opposite node where the number of links is odd."""
    names = nodes.shuffled()
    n = len(names)
    degree = n // 2  # a node and so many others are the smallest majority
    seen = {frozenset((i, (i + step) % n)) for i in range(n) for step in range(1, degree // 2 + 1)}
    if degree % 2:
        ends = range(n // 2) if n % 2 == 0 else [*range(n // 2), n - 1]
        seen |= {frozenset((i, (i + n // 2) % n)) for i in ends}
    return frozenset(
        (names[a], names[b]) for a in range(n) for b in range(n) if a != b and frozenset((a, b)) not in seen
    )


def _one_way(topology: Topology, nodes: _Nodes) -> Cuts:
    group = nodes.group(topology.whom or ["one"])
    return _to(group, nodes.rest(group))


def _clients(topology: Topology, nodes: _Nodes) -> Cuts:
    return _between([CLIENTS], nodes.group(topology.whom or ["all"]))


def _zones(topology: Topology, nodes: _Nodes) -> Cuts:
    left = nodes.tagged(topology.whom[0])
    right = nodes.tagged(topology.whom[1]) if len(topology.whom) > 1 else nodes.rest(left)
    if both := [name for name in left if name in right]:
        raise Refused(
            f"{join(both)} would be on both sides of the partition.", "Choose tags that no node shares."
        )
    return _between(left, right)


def _picked_links(topology: Topology, nodes: _Nodes) -> Cuts:
    cuts: Cuts = frozenset()
    for link in topology.links:
        left, right = nodes.sides(*_sides(link))
        arrow = _arrow(link)
        cuts |= _to(left, right) if arrow != "<-" else frozenset()
        cuts |= _to(right, left) if arrow != "->" else frozenset()
    return cuts


_MAKERS: dict[str, Callable[[Topology, _Nodes], Cuts]] = {
    "all-from-all": _all,
    "halves": _halves,
    "one-alone": _alone,
    "minority": _minority,
    "majorities-ring": _ring,
    "bridge": _bridge,
    "one-way": _one_way,
    "leader-alone": _leader,
    "clients-from-nodes": _clients,
    "zone-from-zone": _zones,
    BY_HAND: _picked_links,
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


def _sides(link: str) -> list[list[str]]:
    return [side.replace(",", " ").split() for side in _ARROW.split(link)]


def separate(words: Sequence[str]) -> list[str]:
    """The single links in `words`: each word is one, or together they are one line with semicolons."""
    if all(_ARROW.search(word) and len(word) > 3 and ";" not in word for word in words):
        return list(words)
    return [link.strip() for link in " ".join(words).split(";") if link.strip()]


def _tidy(link: str) -> str:
    """A link with regular spaces and commas; raises ValueError where it is none."""
    sides = _sides(link)
    if len(sides) != 2 or not all(sides):
        raise ValueError(f"{link!r} is not a link; write it like n1 -> n2 or n1 <-> n2")
    return f" {_arrow(link)} ".join(", ".join(side) for side in sides)


def arrows(link: str) -> str:
    """A link as people read it: `n1 → n2`."""
    return _ARROW.sub(lambda match: _SIGNS[match[0]], link)


def in_one_line(links: Sequence[str]) -> str:
    """The links as the value of a form field; `Topology.read` takes it, also after it was split into words."""
    return "; ".join(separate(links))


def topology_of(fault: Any) -> Topology | None:
    """The links that a fault cuts, or None; a partition without a topology cuts links of its `nodes`."""
    if not hasattr(fault, "topology") or fault.destination:
        return None
    if fault.topology or fault.links:
        return Topology.read(fault.topology, fault.links)
    arrow = {"to-node": "->", "from-node": "<-"}.get(getattr(fault, "direction", ""), "<->")
    whom = {"peers": [REST], "all": [CLIENTS, REST]}.get(getattr(fault, "between", ""), [CLIENTS])
    return Topology(BY_HAND, (), tuple(f"{other} {arrow} {', '.join(fault.nodes)}" for other in whom))


def by_link(cuts: Cuts) -> list[tuple[str, str, bool]]:
    """(sender, receiver, both ways) for each cut link, sorted; a link that is cut both ways comes once."""
    return sorted((a, b, (b, a) in cuts) for a, b in cuts if (b, a) not in cuts or a < b)
