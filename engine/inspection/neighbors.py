"""Tells which nodes of one service share a host with the nodes of another."""

from contextlib import suppress

from engine.drivers import RemoteDriver, control
from engine.inspection.ports.protocols import run_in_thread
from engine.target import Node, Target
from engine.target.reported_addresses import ips_of

__all__ = ["colocated_nodes"]


def colocated_nodes(service: Target, other: Target, *, live: bool = True) -> dict[str, tuple[str, ...]]:
    """Returns for each node of `service` the nodes of `other` that fail with its host.

    If all share a host, as on a workstation or in Docker, one node of `other` stands for that host's share.
    Hosts that a user has set come first. Without `live`, no name is resolved.
    """
    if (
        all(node.machine for node in (*service.nodes, *other.nodes))
        and len({n.machine for n in service.nodes}) > 1
    ):
        return {n.name: tuple(o.name for o in other.nodes if o.machine == n.machine) for n in service.nodes}
    own = {node.name: _host_of(node, live) for node in service.nodes}
    others = {node.name: _host_of(node, live) for node in other.nodes}
    shared = {name: tuple(each for each in others if others[each] & host) for name, host in own.items()}
    is_remote = any(map(_is_remote, (*service.nodes, *other.nodes)))
    is_spread = not all(host & next(iter(own.values())) for host in own.values())
    if any(shared.values()):
        return shared if is_spread else {name: names[:1] for name, names in shared.items()}
    return shared if is_remote else dict.fromkeys(own, tuple(others)[:1])


def _is_remote(node: Node) -> bool:
    return isinstance(control(node), RemoteDriver)


def _host_of(node: Node, live: bool) -> set[str]:
    """Returns the names and addresses of the node's host. The end of a tunnel says nothing about it."""
    names = {node.own_endpoint[0]}
    with suppress(OSError, ValueError):
        names |= run_in_thread(ips_of(node.own_address)) if live else set()
    if not _is_remote(node):
        return names
    return {node.control_params["host"], *(() if names & {"127.0.0.1", "::1"} else names)}
