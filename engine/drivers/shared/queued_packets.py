"""Delays, duplicates, reorders or corrupts the packets of a node in a netfilter queue, which needs neither netem nor a link.

The fault's actor (`engine.proxy.packet_queues.delayed`) holds the packets. Without it, the rules let all of them pass.
"""

import os
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace

import psutil

from engine import proxy, state
from engine.drivers import Driver
from engine.drivers.shared import peer_connections
from engine.drivers.shared.kernel_rules import Place, queue_rules
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.host import actor
from engine.host.network import networks, nft, packet_queue
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Effect, Queueing, ReadBack
from engine.target.disturbances import LinkDisturbance

# The keys of LinkDisturbance that a queue can do
QUEUED = frozenset({"delay", "duplicate", "reorder", "corrupt", "rate"})


@dataclass(frozen=True)
class QueuedPackets(Driver):
    """All of Queueing but `capture_queue`, which must return `name`, `namespace`, `between` and a `place`.

    It adds `members` where only their processes tell the nodes from their clients.
    """

    def why_not_offered(self, capability: type) -> str:
        return str((packet_queue.refusal() if capability is Queueing else networks.refusal()) or "")

    def error_for(self, node: Node, capability: type) -> Refused:
        of_host = packet_queue.refusal() if capability is Queueing else networks.refusal()
        return of_host or super().error_for(node, capability)

    def queue_packets(self, captured: Captured, how: LinkDisturbance, alive: Callable[[], bool]) -> None:
        """Applies the fault to the node's packets in a netfilter queue while `alive()`. Runs in the actor."""
        from engine.proxy.packet_queues import delayed  # only Linux can import it

        if not (entry := networks.path(captured["namespace"])):
            raise Unreachable(f"The network of {captured['name']} is gone.", "Start the node and try again.")
        mark, place, direction = (
            os.environ[state.MARK],
            Place(**captured["place"]),
            how.get("direction", "both"),
        )
        traffic = peer_connections.Traffic(captured, place, direction) if "members" in captured else None
        peer_ports = traffic.peer_ports if traffic else ()
        table = queue_rules(place, captured["between"], direction, delayed.rank(mark), peer_ports)
        delayed.serve_table(
            entry,
            table,
            mark,
            how,
            alive,
            actor.acting,
            includes=traffic.includes if traffic else None,
            ports=place.ports or place.forwarded,
            mends_checksums=captured["between"] == "clients",
        )

    def queue_effect(self, captured: Captured, mark: str) -> Effect:
        from engine.proxy import in_container

        try:
            answer = in_container.call(mark, {"do": "read", "count": True})
        except proxy.Gone:
            return Effect(False, interrupted=True)
        effect = proxy.effect(answer, mark)
        # The node has ended if only the actor is left in its network.
        has_ended = not networks.path(captured["namespace"], but=[answer["pid"]])
        return replace(effect, holds=False) if has_ended else effect

    def unqueue(self, captured: Captured, mark: str) -> None:
        """Releases the held packets, ends the actor, and removes its firewall rules."""
        from engine.proxy import in_container

        with suppress(psutil.Error):
            for process in actor.find_processes(mark):
                process.resume()  # a stopped one would not answer
        with suppress(EngineError):  # `unqueued` tells what is left
            in_container.call(mark, {"do": "clear", "mark": mark})  # passes on what is held
        actor.end(mark)
        in_container.forget(mark)
        if entry := networks.path(captured["namespace"]):
            networks.inside(entry, lambda: nft.drop(mark))

    def unqueued(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the packet queue's process and firewall rules are gone."""
        entry, left = networks.path(captured["namespace"]), actor.describe_processes(mark)
        if entry and mark in networks.inside(entry, nft.marks):
            left.append(f"the table {nft.table_of(mark)}")
        if left:
            return ReadBack(False, f"packets of {captured['name']} still pass {join(left)}")
        return ReadBack(True, "the packet queue and its rules are removed")


def resolve_node_ips(node: Node) -> list[str]:
    if node.portless:
        return []
    host, _ = split_address(node.upstream or node.address)
    try:
        return sorted({str(info[4][0]) for info in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)})
    except OSError as error:
        raise Unreachable(f"Can't resolve {host}, the host of {node.name}: {error.strerror}.") from None
