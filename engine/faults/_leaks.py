"""Measures who still reaches a node during a partition. Counters of blocked packets can't show that."""

import time
from contextlib import closing

from engine import kinds
from engine.drivers import _electors
from engine.host import networks, ports
from engine.host.tcp_sockets import Sockets
from engine.target import Node
from engine.target.capabilities import Captured
from engine.text import join

SETTLING = 1.0  # seconds after the injection in which a node may still handle what was sent before


def electors(node: Node, captured: Captured, injected_at: float) -> str:
    """Names the electors that the node has heard, unless they are a minority that was left on its side."""
    span = time.time() - injected_at - SETTLING
    connected = _electors.of(node)
    # The node forgets an elector whose connection has closed.
    known = captured["seen_electors"] = sorted(
        {*captured.get("seen_electors", ()), *(e.id for e in connected)}
    )
    blocked = {elector["id"] for elector in captured.get("packets", {}).get("electors", ())}
    heard = [elector for elector in connected if elector.silent_for < span]
    if 2 * len(heard) <= len({*known, *blocked}):
        heard = [elector for elector in heard if elector.id in blocked]
    hosts = sorted({elector.host for elector in heard})
    return f"the {kinds.of(node.kind).coordinator} at {join(hosts)}" if hosts else ""


def peers(packets: Captured, injected_at: float) -> str:
    """Names the peers in the node's own network from which it has received data over TCP.

    Peers in other networks are blocked by their addresses, whichever ports they use.
    """
    span = time.time() - injected_at - SETTLING
    if not packets.get("neighbors") or not (network := networks.path(packets["namespace"])):
        return ""
    with closing(networks.inside(network, Sockets)) as sockets:
        active = {f"socket:[{socket.inode}]": ends for ends, socket in sockets.receiving(span)}
        own = ports.held_by(packets["pids"], {link: link for link in active})
        far_ends = filter(None, [sockets.find(active[link].reversed()) for link in own])
    senders = {f"socket:[{socket.inode}]": socket.inode for socket in far_ends}
    names = [name for name, pids in packets["neighbors"].items() if ports.held_by(pids, senders)]
    return join(names) if names else ""
