"""Finds the store in which the failover managers of remote nodes keep the leader's lock."""

from collections.abc import Iterable

from engine.inspection.access.node_access import NodeAccess
from engine.inspection.configuration.programs import kind_at
from engine.inspection.discovery import Discovered
from engine.inspection.endpoint import Endpoint
from engine.inspection.members.search import services_at
from engine.target import split_address

SOURCE = "SSH"


def coordinator_of(accesses: Iterable[NodeAccess]) -> Discovered | None:
    """Discovers the coordinator at the addresses that the nodes name, without a login. Returns None if no member answers."""
    for address in sorted({address for access in accesses for address in access.coordinators}):
        given = Endpoint("", address, "", address, kind=kind_at(split_address(address)[1]))
        found = services_at([given], SOURCE).main
        if found and found.answers and found.roles:
            return found
    return None
