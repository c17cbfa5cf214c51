"""A zone or a host: a place whose nodes fail together."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from engine.errors import Refused
from engine.formats.text import capitalize
from engine.target import Node, Target

PlaceKind = Literal["zone", "host"]
KINDS: tuple[PlaceKind, ...] = ("zone", "host")


@dataclass(frozen=True, order=True)
class Place:
    kind: PlaceKind
    name: str

    def __str__(self) -> str:
        """Returns `zone a`, or only the name if that is `zone-a`."""
        names_kind = re.match(rf"{self.kind}[\W\d_]", self.name, re.IGNORECASE)
        return self.name if names_kind else f"{self.kind} {self.name}"

    @property
    def word(self) -> str:
        """The selection of its nodes, such as `zone:a`."""
        return f"{self.kind}:{self.name}"

    @property
    def loss(self) -> str:
        """The title of its loss, such as `Zone a is lost`."""
        return f"{capitalize(str(self))} is lost"

    def nodes_of(self, service: Target) -> list[Node]:
        return [node for node in service.nodes if self in places_of(node)]

    def refusal_for(self, services: Iterable[Target]) -> Refused:
        """Returns the error for a place in which none of these services has a node."""
        names = [place.name for place in places_in(services) if place.kind == self.kind]
        remedy = f"Choose from: {', '.join(names)}." if names else f"Set the {self.kind} of each node."
        return Refused(f"No node is {'in' if self.kind == 'zone' else 'on'} {self}.", remedy)


def read_place(word: str) -> Place | None:
    """Returns the place that a selection such as `zone:a` or `host:db-1` names, or None for another selection."""
    prefix, _, name = word.partition(":")
    return next((Place(kind, name) for kind in KINDS if name and kind == prefix), None)


def places_of(node: Node) -> list[Place]:
    """Returns the zone and the host of the node, as far as they are known."""
    return [place for place in (Place("zone", node.zone), Place("host", node.runs_on)) if place.name]


def places_in(services: Iterable[Target]) -> list[Place]:
    """Returns the zones and then the hosts that have a node of these services."""
    found = {place for service in services for node in service.nodes for place in places_of(node)}
    return sorted(found, key=lambda place: (KINDS.index(place.kind), place.name))
