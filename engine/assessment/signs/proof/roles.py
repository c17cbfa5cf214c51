"""The role that a node had when a fault hit it. Only a fault on a node with the same role proves a fix."""

from collections.abc import Sequence

from engine import kinds
from engine.judge.result import Fault, Result
from engine.target.blast_radius import FOLLOWER as OF_KIND

LEADER, FOLLOWER = "leader", "follower"
ANY_NODE, ANY_FOLLOWER = "one", "one-follower"  # selections that leave the node to chance


def roles_hit(result: Result, fault: Fault, selection: Sequence[str], kind: str) -> tuple[str, ...]:
    """Returns the roles of the fault's nodes, first those by which `selection` chose them."""
    duties = kinds.facts_of(kind).duties
    chosen = [word for word in selection if word == LEADER or word.partition(":")[0] in duties]
    followers = [FOLLOWER for word in selection if is_by_chance(word) and word != ANY_NODE]
    return tuple(
        dict.fromkeys([*chosen, *_duties(result, fault), *_roles_by_views(result, fault), *followers])
    )


def _duties(result: Result, fault: Fault) -> list[str]:
    """Returns the duties that the fault's nodes had before the first fault, the most special first."""
    return [each.word for each in result.duties if each.service == fault.service and each.node in fault.nodes]


def _roles_by_views(result: Result, fault: Fault) -> list[str]:
    """Returns leader or follower for each of the fault's nodes. Only the target's nodes have recorded views."""
    views = {view.node: view.sees for view in result.leadership if view.at < fault.injected_at}
    if fault.service or not (leaders := {node for node, seen in views.items() if seen == node}):
        return []
    return [LEADER if node in leaders else FOLLOWER for node in fault.nodes]


def role_to_repeat(roles: Sequence[str], fault: Fault, node_count: int) -> str:
    """Returns the role that a later fault must hit, or "" unless this fault hit one of several nodes."""
    return roles[0] if roles and len(fault.nodes) == 1 < node_count else ""


def aim_at_role(selection: Sequence[str], role: str, node: str = "") -> list[str]:
    """Returns a node selection that hits `role`, if the old one chose by chance or named `node`."""
    if role == FOLLOWER:
        return [ANY_FOLLOWER] if list(selection) == [ANY_NODE] else list(selection)
    is_incidental = len(selection) == 1 and (selection[0] == node or is_by_chance(selection[0]))
    return [role] if role and is_incidental else list(selection)


def is_by_chance(word: str) -> bool:
    """Returns whether the selector picks one node, which may have any duty."""
    return word in (ANY_NODE, ANY_FOLLOWER) or word.startswith(OF_KIND)


def describe_role(role: str, kind: str) -> str:
    """Returns words such as `the leader`, or `the coordinator of group billing`."""
    word, _, subject = role.partition(":")
    if (duty := kinds.facts_of(kind).duties.get(word)) and (subject or duty.usual):
        return duty.title.format(subject) if subject else duty.usual
    return "a follower" if role == FOLLOWER else f"the {role}"
