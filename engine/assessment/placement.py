"""Finds the services that can't do without one zone or host, for the warnings of a plan and for its findings."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from engine import kinds
from engine.assessment.plan_parts import Service
from engine.formats.text import capitalize, join
from engine.inspection.placement import Quorum
from engine.target import Target, places
from engine.target.places import Place

MAX_NAMED = 8  # nodes in a sentence


class WeakSpot(NamedTuple):
    """A service has too much in one place. `share` is that, as in `the only node of db`."""

    service: str
    share: str
    fix: str
    is_quorum: bool = False


def places_to_test(services: Sequence[Target]) -> list[Place]:
    """Returns the services' zones and hosts, leaving out a kind of which there is only one."""
    return _keep_kinds_with_several(places.places_in(services))


def _keep_kinds_with_several(found: Sequence[Place]) -> list[Place]:
    return [place for place in found if sum(other.kind == place.kind for other in found) > 1]


def with_placement(summary: Service, service: Target, quorum: Quorum) -> Service:
    """Returns a plan's summary of the service, with the places of its nodes and its quorum."""
    words = {node.name: [place.word for place in places.places_of(node)] for node in service.nodes}
    return replace(summary, places=words, voters=quorum.voters, quorum_size=quorum.size)


def find_weak_spot(service: Service, lost: Collection[str], place: Place) -> WeakSpot | None:
    """Returns what the service loses with the `lost` nodes, its quorum or all nodes, or None if enough remain."""
    name, kind = service.name, place.kind
    within = "in" if kind == "zone" else "on"
    lost_votes, size = sum(voter in lost for voter in service.voters), service.quorum_size
    if lost_votes and 2 * lost_votes >= size and len(lost) < service.nodes:
        voter = kinds.facts_of(service.kind).voter
        share = f"{lost_votes} of the {size} {voter}s" if size > 1 else f"the only {voter}"
        fix = f"Spread the {voter}s of {name} over three {kind}s, so that most of them outlast the loss of any one."
        if size < 3:
            fix = f"Run three {voter}s of {name}, each {within} its own {kind}."
        return WeakSpot(name, f"{share} of {name}", fix, is_quorum=True)
    if not lost or len(lost) < service.nodes:
        return None
    if service.nodes == 1:
        return WeakSpot(
            name, f"the only node of {name}", f"Run another node of {name} {within} another {kind}."
        )
    share = "both nodes" if service.nodes == 2 else f"all {service.nodes} nodes"
    needed = "three" if service.voters else "at least two"
    return WeakSpot(name, f"{share} of {name}", f"Spread the nodes of {name} over {needed} {kind}s.")


def warnings_of(services: Sequence[Service]) -> list[str]:
    """Returns warnings about services that depend on one zone or host, and about nodes with no known place."""
    words = sorted({word for service in services for own in service.places.values() for word in own})
    tested = _keep_kinds_with_several(list(filter(None, map(places.read_place, words))))
    found = []
    for kind in places.KINDS:
        if own := [place for place in tested if place.kind == kind]:
            found += [sentence for place in own for sentence in _warn_of_place(services, place)]
            found += _warn_of_unplaced(services, kind)
    return found


def _warn_of_place(services: Sequence[Service], place: Place) -> Iterator[str]:
    """Yields a warning for each service that can't lose this place. A single node's host needs none."""
    for service in (each for each in services if each.nodes > 1 or place.kind == "zone"):
        there = [node for node, words in service.places.items() if place.word in words]
        if spot := find_weak_spot(service, there, place):
            consequence = ", so its loss leaves no quorum" if spot.is_quorum else ""
            yield f"{capitalize(str(place))} holds {spot.share}{consequence}."


def _warn_of_unplaced(services: Sequence[Service], kind: str) -> list[str]:
    names = [
        node if node == service.name else f"{node} of {service.name}"
        for service in services
        for node, words in service.places.items()
        if not any(word.startswith(f"{kind}:") for word in words)
    ]
    if not names:
        return []
    return [
        f"No {kind} is known for {join(names, most=MAX_NAMED)}, which the loss of a {kind} leaves running."
    ]
