"""Decides how kernel rules can block each elector of a node: by its process, by its address, or not at all."""

import ipaddress
from collections.abc import Sequence
from contextlib import closing

import psutil

from engine import managers
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.host.network import listening, networks, ports, segments
from engine.host.network.tcp_sockets import Sockets
from engine.managers import Elector
from engine.target import Node
from engine.target.capabilities import Captured


def capture(node: Node, packets: Captured) -> Captured:
    """Returns the electors, such as Sentinels, that a partition must block, each with its `pid` or `host`.

    An elector that shares a host with the node, or with a node on its side, is not blocked. On the node's host, its ports
    join `manager_ports`, so that it can't learn of a failover from the other side. Raises Refused if most electors stay
    unblocked.
    """
    if packets.get("between") == "all":  # that blocks every caller
        return {"electors": []}
    electors = managers.electors(node)
    found = _find_elector_pids(electors, packets) if electors and packets["shared"] else {}
    pids, beside = (found, []) if "members" in packets else ({}, list(found.values()))
    blocked: list[Json] = []
    spared = []
    for elector in electors:
        if pid := pids.get(elector.id):
            name = next(iter(listening.addresses([pid])), elector.host)
            blocked.append({"id": elector.id, "name": name, "pid": pid})
        elif _has_own_address(elector, packets):
            blocked.append({"id": elector.id, "name": elector.host, "host": elector.host})
        else:
            spared.append(elector.host)
    if len(spared) > len(blocked):
        raise Refused(
            f"Can't cut {node.name} off from the {managers.usual(node.kind).coordinator} "
            f"at {join(sorted(set(spared)))}: clients or nodes use the same address.",
            "Use separate addresses, or set `coordinator: keep`.",
        )
    own_ports = networks.listening_ports(beside, beside[0]) if beside else []
    return {"electors": blocked, "manager_ports": [*packets["manager_ports"], *own_ports]}


def _has_own_address(elector: Elector, packets: Captured) -> bool:
    """Returns whether the elector's address can be blocked without cutting off anything else by mistake."""
    if elector.host in packets["mine"] or ipaddress.ip_address(elector.host).is_loopback:
        return False
    is_with_peer = any(elector.host in addresses for addresses in packets["peers"].values())
    return is_with_peer or not (elector.with_clients or elector.with_node)


def _find_elector_pids(electors: Sequence[Elector], packets: Captured) -> dict[str, int]:
    """Maps the id of each elector in the node's network to its pid. Skips proxies that carry their calls."""
    ids = {(segments.pack_address(elector.host), elector.port): elector.id for elector in electors}
    with closing(networks.inside(networks.path(packets["namespace"]), Sockets)) as sockets:
        calls = list(sockets.open_to(packets["ports"]))
    links = {f"socket:[{socket.inode}]": ids[ends[:2]] for ends, socket in calls if ends[:2] in ids}
    held = {pid: ports.held_by([pid], links) for pid in psutil.pids()}
    return {own[0]: pid for pid, own in held.items() if len(own) == 1}
