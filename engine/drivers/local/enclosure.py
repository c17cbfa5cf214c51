"""What the kernel driver must know to cut a node off from everything but some other nodes: those inside."""

import ipaddress
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import psutil

from engine.drivers.local import followed_node
from engine.drivers.local.node_managers import managers_of
from engine.drivers.local.node_pids import known_pids
from engine.drivers.shared import peer_connections
from engine.drivers.shared.queued_packets import resolve_node_ips
from engine.errors import EngineError, Refused
from engine.host.network import networks, packet_queue
from engine.target import Node
from engine.target.capabilities import Captured


def capture(node: Node, packets: Captured, inside: Sequence[Node]) -> Captured:
    """Adds to a packet capture the nodes `inside` that stay reachable. Raises Refused if the node's calls can't be told
    from others.

    An address passes only if it belongs to a node inside and to nothing else, so never one of this host.
    The processes of this host pass only in a network that they share with the node, where their sockets tell.
    """
    pids, of_host = packets["pids"], networks.addresses("/proc/self/ns/net")
    addresses, members, followed = set[str](), [], []
    for peer in inside:
        known = _resolve_or_empty(peer)
        peer = _add_process_driver(peer, is_here=any(_is_host_address(address, of_host) for address in known))
        theirs = known_pids(peer)
        if theirs and networks.namespace_inode(theirs[0]) == packets["namespace"]:
            members.append(peer_connections.describe_member(peer, theirs, known))
            followed.append(followed_node.capture(peer, theirs))
            continue
        members.append(peer_connections.describe_member(peer, [], known))
        addresses.update(networks.addresses(f"/proc/{theirs[0]}/ns/net") if theirs else known)
    enclosure = {
        "addresses": sorted(address for address in addresses if not _is_host_address(address, of_host)),
        "listeners": [listener for member in members for listener in member["listeners"]],
        "followed": followed,
    }
    packets = {key: value for key, value in packets.items() if key != "members"} | {"enclosure": enclosure}
    if not packets["shared"]:
        return packets
    if refusal := packet_queue.refusal():
        raise Refused(f"Can't cut off the calls of {node.name}: {refusal.message}", refusal.remedy)
    own = peer_connections.describe_member(node, pids, packets["mine"])
    return packets | {"members": [own], "users": _effective_uids([*pids, *managers_of(pids)])}


def _resolve_or_empty(peer: Node) -> list[str]:
    with suppress(EngineError):  # its name does not resolve while it is down
        return resolve_node_ips(peer)
    return []


def _add_process_driver(peer: Node, *, is_here: bool) -> Node:
    """Gives a peer on this host that has no driver one that finds its process by its port."""
    if peer.control or not is_here:
        return peer
    return replace(peer, control="process", control_params={"port": peer.own_endpoint[1]})


def _is_host_address(address: str, of_host: Sequence[str]) -> bool:
    return address in of_host or ipaddress.ip_address(address).is_loopback


def _effective_uids(pids: Sequence[int]) -> list[int]:
    users = set()
    for pid in pids:
        with suppress(psutil.Error):  # it has just ended
            users.add(psutil.Process(pid).uids().effective)
    return sorted(users)
