"""Recognizes the ports at which the nodes of a cluster talk to each other, whatever their numbers."""

from collections.abc import Sequence
from dataclasses import replace

from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.admin_pages import Auxiliary
from engine.inspection.ports.offered_ports import Port, auxiliary_of

GENERAL = ("tcp", "grpc", "http")  # any other kind has answered in the protocol of its clients


def mark_peer_ports(own: Sequence[Port], everything: Sequence[Endpoint]) -> list[Port]:
    """Returns the ports of one node, with those that only its cluster's peers use marked as auxiliary."""
    node = own[0][0]
    if len(own) == 1 or node.balances:
        return list(own)
    if any(spoken.membership and spoken.membership.role for _, spoken in own):
        return [
            _as_auxiliary(port) if port[1].kind in GENERAL and not port[1].membership else port
            for port in own
        ]
    peers = [e for e in everything if e.group == node.group and e.member != node.member]
    called = [port for port in own if _is_called(port[0], peers)]
    if not called and not any(_is_called(peer, [node]) for peer in peers):
        return list(own)
    clients = [e for e in everything if e.group != node.group]
    candidates = [port for port in own if port[1].heard and auxiliary_of(*port) is not Auxiliary.YES]
    # Followers may forward requests to the leader's port for clients, so a call alone does not decide.
    main = min(
        candidates, key=lambda port: (port[1].kind == "tcp", not port[1].well, port in called), default=None
    )

    def is_for_peers(port: Port) -> bool:
        endpoint, spoken = port
        if main is None or port is main or spoken.kind not in GENERAL or _is_called(endpoint, clients):
            return False
        return port in called or spoken.kind == "tcp"  # in Raft, some nodes only open connections

    return [_as_auxiliary(port) if is_for_peers(port) else port for port in own]


def _is_called(port: Endpoint, callers: Sequence[Endpoint]) -> bool:
    addresses = {port.address, *port.known_at}
    return any(not addresses.isdisjoint(caller.sockets or caller.calls) for caller in callers)


def _as_auxiliary(port: Port) -> Port:
    return port[0], replace(port[1], auxiliary=Auxiliary.YES)
