"""Measures who still reaches a node during a partition. Counters of blocked packets can't show that."""

import ipaddress
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress

from engine import managers
from engine.drivers.local import followed_node, node_pids
from engine.errors import EngineError
from engine.formats.text import join
from engine.host import processes
from engine.host.network import networks, ports
from engine.host.network.segments import Ends, pack_address, text_of
from engine.host.network.tcp_sockets import Sockets
from engine.target import Node, split_address
from engine.target.capabilities import Captured

SETTLING = 1.0  # seconds after the injection in which a node may still handle what was sent before


def find_elector_leak(node: Node, captured: Captured, injected_at: float) -> str:
    """Names the electors, such as Sentinels, that still reached the node, except an unblocked minority."""
    span = time.time() - injected_at - SETTLING
    connected = managers.electors(node)
    # The node forgets an elector whose connection has closed.
    known = captured["seen_electors"] = sorted(
        {*captured.get("seen_electors", ()), *(e.id for e in connected)}
    )
    blocked = {elector["id"] for elector in captured.get("packets", {}).get("electors", ())}
    heard = [elector for elector in connected if elector.silent_for < span]
    if 2 * len(heard) <= len({*known, *blocked}):
        heard = [elector for elector in heard if elector.id in blocked]
    hosts = sorted({elector.host for elector in heard})
    return f"the {managers.usual(node.kind).coordinator} at {join(hosts)}" if hosts else ""


def find_call_leak(node: Node, calls: Captured, injected_at: float) -> str:
    """Describes the leak if the node has received data from the blocked destination, or returns ""."""
    addresses = calls.get("links") or calls.get("addresses", ())
    meant = {
        (pack_address(number), port)
        for host, port in map(split_address, addresses)
        for number in calls.get("found", {}).get(host.lower(), [host])
    }
    with suppress(EngineError, OSError):  # the node is down
        if "caller" not in calls or processes.status(calls["caller"]) == "gone":
            calls["caller"] = processes.identity(node_pids.callers_of(node, addresses)[0])
        pids = [process["pid"] for process in processes.tree(calls["caller"]["pid"])]
        with closing(_Connections(pids[0], injected_at, by_proxy=True)) as connections:
            if connections.held_by(pids, [ends for ends in connections.receiving if ends[2:] in meant]):
                return f"{node.name} still reached {calls['to']}"
    return ""


def find_peer_leaks(
    node: Node, packets: Captured, direction: str, injected_at: float
) -> tuple[list[str], list[str]]:
    """Returns (peers that still reached the node over TCP, peers and coordinators that it reached)."""
    if node.name not in packets.get(
        "followed", ()
    ):  # the node is on another host, which measures this itself
        return [], []
    sides = {name: followed_node.FollowedNode.now(followed) for name, followed in packets["followed"].items()}
    own, callers, called = sides.pop(node.name), [], []
    if not (pids := own.family()):
        return [], []
    neighbors = _neighbors(pids, sides)
    with (
        suppress(EngineError, OSError),  # the node has just ended
        closing(_Connections(pids[0], injected_at, by_proxy="doors" in packets)) as connections,
    ):
        if direction != "from-node":
            received = connections.held_by(pids, connections.receiving)
            callers += [name for name, peer in neighbors.items() if connections.come_from(peer, received)]
            callers += [name for name in _peers_by_address(packets, received, sides) if name not in callers]
            called += _reached_coordinators(packets, connections.held_by(own.managers, received))
        if direction != "to-node":
            called += [
                name
                for name, peer in neighbors.items()
                if _has_received_from_node(peer, pids, packets, connections)
            ]
    return callers, called


def _neighbors(own: list[int], peers: dict[str, followed_node.FollowedNode]) -> dict[str, list[int]]:
    """Returns the processes of the peers that run in the node's network."""
    network = networks.inode_or_zero(own[0])
    near = {
        name: peer.family()
        for name, peer in peers.items()
        if network in map(networks.inode_or_zero, peer.pids)
    }
    return {name: pids for name, pids in near.items() if {*pids}.isdisjoint(own)}


def is_down_with_its_network(node: Node, packets: Captured) -> bool:
    """Whether the node had a network of its own, and has no process now."""
    return (
        packets.get("shared") is False
        and not followed_node.FollowedNode.now(packets["followed"][node.name]).family()
    )


class _Connections:
    """The TCP connections in the network of a process. `receiving` has those on which something arrived in the fault.

    A proxy accepts connections that it blocks, so with `by_proxy` only data counts.
    """

    def __init__(self, pid: int, injected_at: float, *, by_proxy: bool) -> None:
        is_elsewhere = networks.is_in_other_network(pid)
        self._sockets = networks.inside(f"/proc/{pid}/ns/net", Sockets) if is_elsewhere else Sockets()
        span = time.time() - injected_at - SETTLING
        self.receiving = dict(self._sockets.receiving(span, only_data=by_proxy))

    def held_by(self, pids: Iterable[int], connections: Iterable[Ends]) -> list[Ends]:
        sockets = ((ends, self.receiving.get(ends) or self._sockets.find(ends)) for ends in connections)
        links = {f"socket:[{socket.inode}]": ends for ends, socket in sockets if socket}
        return [links[link] for link in ports.held_by(pids, {link: link for link in links})] if links else []

    def come_from(self, pids: Iterable[int], connections: Iterable[Ends]) -> bool:
        """Returns whether these processes hold the other end of any of the connections."""
        return bool(self.held_by(pids, (ends.reversed() for ends in connections)))

    def close(self) -> None:
        self._sockets.close()


def _has_received_from_node(
    peer: list[int], node: list[int], packets: Captured, connections: _Connections
) -> bool:
    """Whether a peer in the same network has received something from the node, directly or through its link."""
    received = connections.held_by(peer, connections.receiving)
    return connections.come_from(node, received) or _uses_any_link(packets.get("doors", ()), received)


def _uses_any_link(doors: Iterable[str], connections: Iterable[Ends]) -> bool:
    door_ports = {split_address(door)[1] for door in doors}
    return any(ends.destination_port in door_ports for ends in connections)


def _peers_by_address(
    packets: Captured, received: list[Ends], peers: dict[str, followed_node.FollowedNode]
) -> Iterator[str]:
    """Yields the peers from whose links or addresses these connections of the node come."""
    if "doors" in packets:
        yield from (name for name, doors in packets["peers"].items() if _uses_any_link(doors, received))
    elif "mine" in packets and not packets["alike"]:
        senders = {text_of(ends.destination) for ends in received if _should_be_blocked(packets, ends)}
        for name, addresses in packets["peers"].items() if senders else ():
            if senders.intersection([*addresses, *_new_addresses(peers.get(name), packets)]):
                yield name


def _should_be_blocked(packets: Captured, ends: Ends) -> bool:
    """Returns whether the partition covers the connection. Vital ports and a shared host's other services pass."""
    used = {ends.source_port, ends.destination_port}
    if _stays_inside(packets, ends) or used & {
        *packets["spared"],
        *(port for _, port in packets["endpoints"]),
    }:
        return False
    return not packets["shared"] or bool(
        used & {*packets["ports"], *packets["manager_ports"], *packets["theirs"]}
    )


def _new_addresses(peer: followed_node.FollowedNode | None, packets: Captured) -> list[str]:
    """Returns the addresses of a peer's container that has restarted, since they may have changed."""
    with suppress(EngineError):
        pids = peer.family() if peer and peer.has_restarted else []
        if pids and networks.namespace_inode(pids[0]) not in (
            networks.namespace_inode(),
            packets["namespace"],
        ):
            return networks.addresses(f"/proc/{pids[0]}/ns/net")
    return []


def _reached_coordinators(packets: Captured, of_manager: list[Ends]) -> list[str]:
    """Names the coordinators that still answered the node's failover manager, in a list of at most one."""
    if "member_ports" not in packets:
        return []
    members = set(packets["member_ports"])
    calls = (ends for ends in of_manager if members.isdisjoint((ends.source_port, ends.destination_port)))
    found = {_far_end(ends) for ends in calls if not _stays_inside(packets, ends)}
    return [f"its coordinator at {join(sorted(found))}"] if found else []


def _stays_inside(packets: Captured, ends: Ends) -> bool:
    """Returns whether the connection stays within the node's own container or pod."""
    is_local = ends.source == ends.destination or ipaddress.ip_address(ends.destination).is_loopback
    return is_local and not packets.get("shared")


def _far_end(ends: Ends) -> str:
    host = text_of(ends.destination)
    return f"[{host}]:{ends.destination_port}" if ":" in host else f"{host}:{ends.destination_port}"
