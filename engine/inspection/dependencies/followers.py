"""Completes a store that an application calls. Its followers get no call until one of them leads."""

from collections.abc import Collection
from dataclasses import replace

from engine import kinds
from engine.inspection.discovery import Discovered
from engine.inspection.endpoint import Endpoint
from engine.inspection.members import search
from engine.parameters import dump
from engine.target import Target


def with_followers(called: Discovered, taken: Collection[str]) -> Discovered:
    """Returns the called store with all its nodes, found as for its URL. `taken` are the addresses of other services'
    nodes.
    """
    service = called.service
    if "" not in kinds.facts_of(service.kind).membership or "kubernetes" in service.selector:
        return called
    own, login = sorted(node.address for node in service.nodes), dump(service.connection)
    given = [Endpoint(service.name, at, service.name, at, kind=service.kind, connection=login) for at in own]
    for found in search.services_at(given, called.source).services:
        whole = found.service
        addresses = {node.address for node in whole.nodes}
        # A balancer or a pooler is not among the nodes that are found behind it.
        if addresses.issuperset(own) and addresses.isdisjoint(taken) and _extent(whole) > _extent(service):
            connection = replace(service.connection, manager=whole.connection.manager)
            service = replace(service, nodes=whole.nodes, selector=whole.selector, connection=connection)
            return replace(called, service=service, about=found.about, roles=found.roles, advice=found.advice)
    return called


def _extent(service: Target) -> tuple[int, int]:
    """Returns how many nodes the service has, and how many of them have a driver."""
    return len(service.nodes), sum(bool(node.control) for node in service.nodes)
