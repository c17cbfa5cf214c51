"""The lines that commands print about the nodes of a discovered service."""

from collections.abc import Iterator

from engine.inspection.discovery import Discovered
from engine.target import Node


def lines(found: Discovered) -> Iterator[str]:
    yield f"  nodes: {', '.join(_describe_node(node, found) for node in found.service.nodes)}"
    if found.service.entry:
        yield f"  entry address: {found.service.entry}"
    for address in found.read_entries:
        if "kubernetes" in found.service.selector:
            yield f"  {address} may lead to a pod that takes no writes, so test clients look for the leader."
        else:
            yield f"  {address} is a balancer's port that takes no writes, so test clients bypass it."
    if found.election:
        yield f"  {found.election}"
    for address, why in found.unreached.items():
        yield f"  not reached: {address} ({why})"


def _describe_node(node: Node, found: Discovered) -> str:
    role = found.roles.get(node.name)
    if not node.address:
        return f"{node.name} (no port)"
    if not role:
        return node.address
    if pod := node.control_params.get("pod"):
        return f"{pod} at {node.address} ({role})"
    if node.control not in ("", "ssh", "agent"):
        return f"{node.address} ({role})"
    has_own_name = not node.name.startswith((found.service.name, node.host.partition(".")[0]))
    where = f"{node.name} at {node.address}" if has_own_name else node.address
    return f"{where} ({role})" if node.control else f"{where} ({role}, no driver)"
