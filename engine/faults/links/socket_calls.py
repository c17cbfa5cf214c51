"""Calls over Unix sockets, which a network fault does not reach, although it hits chaosboard's own checks."""

from collections.abc import Sequence
from contextlib import suppress

import psutil

from engine import drivers
from engine.drivers.local import node_pids
from engine.errors import EngineError, Refused
from engine.faults import Fault
from engine.faults.links.link_faults import LinkFault
from engine.host.sockets import socket_owners, unix_sockets
from engine.target import WORKER, Target


class Link:
    """The calls from one service on this host to another."""

    def __init__(self, caller: Target, called: Target) -> None:
        self.caller, self.called = caller, called
        held = _sockets(_pids(called))
        self._listeners = {each.key for each in unix_sockets.here() if each.listens and each.inode in held}
        self._callers = _pids(caller) if self._listeners else []

    @property
    def may_use_socket(self) -> bool:
        return bool(self._callers)

    def uses_socket(self) -> bool:
        """Returns whether the caller now has a Unix socket connection to the called service."""
        clients = {each.peer for each in unix_sockets.here() if each.peer and each.key in self._listeners}
        return bool(clients) and not clients.isdisjoint(_sockets(self._callers))

    @property
    def text(self) -> str:
        return f"{self.caller.name} calls {self.called.name} over a Unix socket"

    def refusal(self) -> Refused:
        return Refused(
            f"{self.text}, which network faults don't reach.",
            f"Point {self.caller.name} at a TCP port of {self.called.name}.",
        )


def affected_links(fault: Fault, service: Target, others: Sequence[Target]) -> list[Link]:
    """Returns the links between the services that the fault targets. Workers count only without other callers."""
    if not isinstance(fault, LinkFault):
        return []
    if to := fault.destination:
        return [Link(service, other) for other in others if to.is_service and other.name == to.name]
    if _is_between_nodes(fault):
        return []
    callers = [other for other in others if service.name in other.depends_on]
    for_users = [caller for caller in callers if caller.kind != WORKER]
    return [Link(caller, service) for caller in for_users or callers]


def _is_between_nodes(fault: Fault) -> bool:
    parameters = vars(fault)
    return bool(parameters.get("between") == "peers" or parameters.get("topology") or parameters.get("links"))


def _pids(service: Target) -> list[int]:
    pids: list[int] = []
    for node in service.nodes:
        with suppress(EngineError, OSError, psutil.Error):  # the node is down, or not on this host
            if (driver := drivers.control(node)) and not isinstance(driver, drivers.RemoteDriver):
                pids += node_pids.pids_of(node)
    return pids


def _sockets(pids: Sequence[int]) -> set[int]:
    return {inode for pid in pids for inode in socket_owners.sockets_of(pid)}
