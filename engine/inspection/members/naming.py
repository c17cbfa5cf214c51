"""Names a cluster on other hosts: as it calls itself and its members, or else after their hosts."""

import asyncio
import socket
from collections.abc import Sequence
from dataclasses import replace

from engine.inspection.endpoint import as_name
from engine.inspection.members.found import LOCALHOST, Found
from engine.inspection.members.walk import Walk


async def name_all(walk: Walk) -> None:
    """Names the nodes and services of a found cluster. If all run on this host, they keep their programs' names."""
    for is_helper in (False, True):
        nodes = [node for node in walk.nodes if node.told.is_helper == is_helper]
        if all(node.endpoint.driver for node in nodes):
            continue
        suffix = f"-{nodes[0].told.role}" if is_helper else ""
        names = await asyncio.gather(*(_choose_node_name(node, walk) for node in nodes))
        if walk.cluster_name or len(walk.nodes) > 1:
            service = (walk.cluster_name or nodes[0].spoken.kind) + suffix
        else:
            service = (names[0] if walk.fronts else "") or nodes[0].endpoint.service
            names = [service]
        for node, name in zip(nodes, _make_distinct(nodes, names, suffix), strict=True):
            node.endpoint = replace(node.endpoint, service=service, node=name)


async def _choose_node_name(node: Found, walk: Walk) -> str:
    hosts = await node.host_labels()
    if node.ips <= LOCALHOST:
        has_other_hosts = any(not other.ips <= LOCALHOST for other in walk.nodes)
        hosts = [socket.gethostname().partition(".")[0]] if has_other_hosts else []
    return next(filter(None, map(as_name, (node.endpoint.node, walk.name_of(node), *hosts))), "")


def _make_distinct(nodes: Sequence[Found], names: Sequence[str], suffix: str) -> list[str]:
    """Adds the port to the names of nodes that share a host."""
    return [
        name and f"{name}{suffix}{f'-{node.endpoint.port}' if names.count(name) > 1 else ''}"
        for node, name in zip(nodes, names, strict=True)
    ]
