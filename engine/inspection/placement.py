"""Asks the nodes of a service in which zones they are, and which of them form its quorum."""

import pkgutil
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import NamedTuple

from engine import kinds
from engine.inspection import follower_kinds
from engine.inspection.configuration import node_settings
from engine.target import Target, is_place_name

TIMEOUT = 5.0  # seconds for all nodes
Settings = Callable[[str], Mapping[str, str]]  # returns each node's value of the setting with this name


class Quorum(NamedTuple):
    """A majority of `size` voters must run. Some of them may be outside the service."""

    voters: tuple[str, ...] = ()  # names of nodes
    size: int = 0


def add_reported_zones(service: Target) -> Target:
    """Returns the service with each missing zone filled in from the node's own settings, if the node answers."""
    setting = kinds.facts_of(service.checked_as).zone_setting
    if not setting or all(node.zone for node in service.nodes):
        return service
    reported = node_settings.read({service.name: service}, TIMEOUT)[service.name, setting]
    zones = {node: zone for node, zone in reported.items() if is_place_name(zone)}
    nodes = (replace(node, zone=node.zone or zones.get(node.name, "")) for node in service.nodes)
    return replace(service, nodes=tuple(nodes))


def read_quorum(service: Target, *, live: bool) -> Quorum:
    """Returns the service's voting nodes, or none if it needs no quorum, or must be asked and `live` is false."""
    facts = kinds.facts_of(service.checked_as)
    found = node_settings.read({service.name: service}, TIMEOUT) if live and facts.quorum_reader else {}
    followers = follower_kinds.followers_of(service, leader="") if live and facts.needs_majority else {}
    without_vote = [name for name, follower in followers.items() if not follower.votes]
    return quorum_from(service, lambda name: found.get((service.name, name), {}), without_vote)


def quorum_from(service: Target, settings: Settings, without_vote: Collection[str] = ()) -> Quorum:
    """Returns the service's voting nodes from settings that were read before, without contacting any node."""
    facts = kinds.facts_of(service.checked_as)
    if facts.quorum_reader:
        quorum: Quorum = pkgutil.resolve_name(facts.quorum_reader)(settings)
        return quorum
    if not (facts.needs_majority or service.connection.sentinel) or len(service.nodes) < 2:
        return Quorum()
    voters = tuple(node.name for node in service.nodes if node.name not in without_vote)
    return Quorum(voters, len(voters))
