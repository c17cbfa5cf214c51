"""Under a manager, the rollback of a fault that ends a node lasts until that node is not a second leader."""

from collections.abc import Sequence
from dataclasses import replace

from engine import drivers, managers
from engine.errors import EngineError
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack
from engine.undo.recorded_fault import read_node
from engine.undo.store import UndoRecord

KEY = "managed_servers"  # in `captured`: the names of each server by its address


def capture(node: Node, peers: Sequence[Node]) -> Captured:
    """Returns the servers' names if a manager would demote the node, and else {}. On a remote host, peers have no kind,
    so the run's own host waits instead.
    """
    peers = [peer for peer in peers if peer.kind == node.kind]
    if not (peers and managers.would_demote(node, peers)):
        return {}
    return {KEY: {each.own_address: drivers.addresses(each) for each in (node, *peers)}}


def wait_for_demotion(record: UndoRecord, started: ReadBack) -> ReadBack:
    """Waits until the manager has made sure that the `started` node is no second leader, and adds what happened."""
    if not started.gone or started.untouched or KEY not in record.captured:
        return started
    try:
        node = read_node(record.node)
        demoter = managers.demoter_of(node)
        outcome = demoter.settle(node.own_address, record.captured[KEY]) if demoter else managers.Demotion()
    except EngineError as error:
        return replace(started, gone=False, text=f"{started.text}, but may be a second leader. {error}")
    if outcome.is_forced:
        record.captured["demoted"] = True
    return replace(started, text="; ".join(filter(None, (started.text, outcome.text))))
