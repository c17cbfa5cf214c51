"""Confirms that the processes which a driver has found are the ones that serve the node's address."""

from collections.abc import Collection, Sequence
from contextlib import suppress

import psutil

from engine.errors import EngineError, Unreachable
from engine.formats.text import join
from engine.host import footprints, processes
from engine.host.network import listening, networks, ports
from engine.host.restarting import restartable
from engine.host.sockets import address_owners
from engine.target import Node, split_address

REMEDY = "Correct the node's address or its driver."


def why_not_node(node: Node, kind: str, name: str, pids: Sequence[int]) -> str:
    """Returns why the process or unit (`kind`) called `name` is not the node, or "" if nothing contradicts that.

    `pids` are its processes, the main one first, and those of a manager that may listen for it.
    """
    if node.absent or node.portless:
        return ""
    host = node.own_endpoint[0]
    if pids and networks.is_in_other_network(pids[0]):
        return _why_not_in_its_network(node, name, pids)
    if not processes.is_this_host(host):
        return f"{node.name} is at {host}, which is not this host; its {kind} cannot be controlled from here."
    return why_not_served_by(node, name, pids)


def why_not_served_by(node: Node, name: str, pids: Collection[int]) -> str:
    """Returns why processes in this host's network don't serve the node's address, or "".

    An address at which no server listens contradicts nothing, since the node may still be starting.
    """
    host, port = node.own_endpoint
    sockets = address_owners.sockets_at(address_owners.local_ips(host), port)
    if address_owners.pids_holding(pids, sockets):
        return ""
    owners = address_owners.pids_at(host, port)
    if not owners.isdisjoint(pids):  # it has begun to listen meanwhile
        return ""
    if own := [address for address in listening.addresses(pids) if split_address(address)[1] == port]:
        return f"{node.name} is at {node.own_address}, but {name} listens at {join(own)}. {REMEDY}"
    if owners:
        return _port_in_use_message(min(owners), port, name)
    if sockets and _are_readable(pids):
        return f"Port {port} is used by a process that chaosboard can't see, not by {name}. {REMEDY}"
    return ""


def why_not_forwarded_to(node: Node, name: str) -> str:
    """Returns a message if a local server, not a port forwarder, answers at the node's address, or ""."""
    host, port = node.own_endpoint
    for pid in address_owners.eldest(address_owners.pids_at(host, port)):
        with suppress(psutil.Error):
            if not (footprints.is_forwarder(pid) or psutil.Process(pid).name() in processes.HOST_LIFELINES):
                return _port_in_use_message(pid, port, name)
    return ""


def _why_not_in_its_network(node: Node, name: str, pids: Sequence[int]) -> str:
    """Returns why processes in another network namespace don't serve the node's address, or ""."""
    host, port = node.own_endpoint
    if address_owners.local_ips(host):
        return why_not_forwarded_to(node, name)
    try:
        own = networks.addresses(f"/proc/{pids[0]}/ns/net")
    except (EngineError, OSError):  # only root may enter another network
        return ""
    ips = address_owners.ips_of(host)
    if not (ips and own):  # the name is known only elsewhere, or the network is still being set up
        return ""
    if ips.isdisjoint(own):
        return f"{node.name} is at {host}, but {name} is in a network without that address. {REMEDY}"
    sockets = address_owners.sockets_at(ips.intersection(own), port, pids[0])
    if sockets and not address_owners.pids_holding(pids, sockets) and _are_readable(pids):
        return f"Port {port} is used by another process, not by {name}. {REMEDY}"
    return ""


def _port_in_use_message(pid: int, port: int, name: str) -> str:
    return f"Port {port} is used by {processes.describe(pid)}, not by {name}."


def _are_readable(pids: Collection[int]) -> bool:
    """Returns whether this user may see the open files of all these processes."""
    return all(processes.link(f"/proc/{pid}/cwd") for pid in pids)


def is_one_of_several(node: Node, pid: int, managers: Collection[int]) -> bool:
    """Returns whether the process is a worker, whose parent or manager serves the same port with other workers."""
    shared = ports.held_by(managers, ports.sockets("self", ports.TCP))
    return not node.portless and (node.own_endpoint[1] in shared or restartable.is_worker(pid))


def other_servers(node: Node, family: Collection[processes.Identity]) -> list[processes.Identity]:
    """Returns the processes outside the family that serve the node's address. None of them can be its replacement."""
    others = []
    for pid in sorted(address_owners.pids_at(*node.own_endpoint)):
        with suppress(Unreachable):  # it has just ended
            others.append(processes.identity(pid))
    return [process for process in others if process not in family]
