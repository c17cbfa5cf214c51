"""Decides which stored node each node of a document is. A renamed node keeps its key, and so its experiments."""

from collections.abc import Callable, Mapping, Sequence

from apps.targets.models import Node, Target
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget


def keep_rows(target: Target, described: EngineTarget, former_names: Mapping[str, str]) -> dict[str, Node]:
    """Returns the rows that stay, by their new names, and deletes the others. The caller saves the new names."""
    rows = list(target.nodes.all())
    if described.selector:  # its nodes have no identity but their names
        names = {node.name for node in described.nodes}
        kept = {row.name: row for row in rows if row.name in names}
    else:
        kept = _match_nodes_to_rows(rows, described.nodes, former_names)
    for row in rows:
        if row not in kept.values():
            row.delete()
    for name, row in kept.items():
        if name != row.name and row.name in kept:  # frees the name for the node that takes it
            Node.objects.filter(pk=row.pk).update(name=f"{row.name[:70]} ({row.pk})")
        row.name = name
    return kept


def _match_nodes_to_rows(
    rows: list[Node], nodes: Sequence[EngineNode], former_names: Mapping[str, str]
) -> dict[str, Node]:
    """Returns each node's stored row by name. It matches by address and name, surest first, and only if one row fits."""
    signs: list[Callable[[Node, EngineNode], bool]] = [
        lambda row, node: (row.name, row.address) == (node.name, node.address),
        lambda row, node: bool(node.address) and row.address == node.address,
        lambda row, node: row.name == node.name,
        lambda row, node: row.name == former_names.get(node.name),
        lambda row, node: not node.address and _is_same_worker(row, node),
    ]
    kept: dict[str, Node] = {}
    remaining = list(rows)
    for is_same in signs:
        for node in (node for node in nodes if node.name not in kept):
            if len(fitting := [row for row in remaining if is_same(row, node)]) == 1:
                kept[node.name] = fitting[0]
                remaining.remove(fitting[0])
    return kept


def _is_same_worker(row: Node, node: EngineNode) -> bool:
    return (row.address, row.control, row.control_params) == ("", node.control, node.control_params)
