"""A node of which chaosboard knows only the address, such as a managed database."""

import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import ClassVar

from engine.drivers.shared.kernel_rules import Place
from engine.drivers.shared.queued_packets import QueuedPackets, resolve_node_ips
from engine.errors import Refused
from engine.host import processes
from engine.host.network import networks, nft
from engine.target import Node
from engine.target.capabilities import Captured
from engine.target.disturbances import LinkDisturbance
from engine.wire import reach

SSH = 22  # rollbacks on other hosts go through this port


@dataclass(frozen=True)
class Address(QueuedPackets):
    """Delays the traffic between this host and an address. Included with nodes that have no driver."""

    chosen: ClassVar[bool] = False
    shows_effect: ClassVar[bool] = True
    beside: ClassVar[tuple[str, ...]] = ("",)

    def victim(self, node: Node) -> str:
        return f"the traffic between this host and {node.address}"

    def capture_queue(
        self, node: Node, peers: Sequence[Node], between: str, how: LinkDisturbance
    ) -> Captured:
        """Records which packets to delay. Raises Refused if chaosboard or its host needs the address."""
        addresses = resolve_node_ips(node)
        for address in addresses:
            if why := _why_protected(address, node.port):
                raise Refused(f"Can't target {node.name}: {why}.")
        nft.refuse_unreadable()
        place = Place(peers=(), own=tuple(addresses), ports=(node.port,), spared=(), shared=True)
        return {
            "name": node.name,
            "namespace": networks.namespace_inode(),
            "between": between,
            "place": asdict(place),
        }


def _why_protected(address: str, port: int) -> str:
    try:
        reach.check(address, port)
    except reach.Forbidden as error:
        return str(error.strerror)
    is_lifeline = port == SSH or (
        processes.is_local(address) and port in networks.lifeline_ports(os.getpid())
    )
    if is_lifeline or (address, port) in (*networks.own_endpoints(), *networks.name_servers()):
        return f"chaosboard or its host depends on port {port}"
    return ""
