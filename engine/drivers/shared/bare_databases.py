"""A unit or container whose main process is a database server: no manager within it prevents a second primary."""

from collections.abc import Sequence
from dataclasses import replace

from engine import kinds
from engine.drivers.shared import former_leaders
from engine.errors import Refused
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack

UNSEEN = -1  # for the pid of a server whose files this host does not see


def capture(node: Node, peers: Sequence[Node], program: str, pid: int = UNSEEN) -> Captured:
    """Records the node's followers if its main process `program` is a database server, or is unknown."""
    if not program and node.connection.manager:  # the main process is then that manager
        return {}
    facts = kinds.find_by_program(program, node.kind) if program else kinds.facts_of(node.kind)
    return former_leaders.capture(node, peers, pid) if facts.roles else {}


def may_start(captured: Captured) -> bool:
    """Returns False, and notes why in `captured`, while a follower may lead in the server's place."""
    try:
        former_leaders.safe_start_command(captured, None)
    except Refused as refused:
        captured["left_down"] = str(refused)
        return False
    captured.pop("left_down", None)
    return True


def add_leader_details(captured: Captured, node: ReadBack) -> ReadBack:
    """Adds to a rollback check why the server was left down, or how it has rejoined its cluster."""
    if node.gone is False and "left_down" in captured:
        return replace(node, text=f"{node.text}. {captured['left_down']}", returning=False)
    return former_leaders.read_back(captured, node)
