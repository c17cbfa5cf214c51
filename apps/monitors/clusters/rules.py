"""What one check says about a cluster. Pure."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from apps.monitors.incident_details.problems import Problem
from engine.formats.text import join, limit
from engine.inspection import NodeCheck

# Seconds without a single leader that are normal; Sentinel demotes a primary after about 10 s
ELECTION = 30.0
LEADER, FOLLOWER, NO_LEADER, DOWN = "leader", "follower", "no leader", "down"
Roles = Mapping[str, str]  # by node


def nodes_with_role(role: str, roles: Roles) -> list[str]:
    return [node for node, own in roles.items() if own == role]


def members(roles: Roles, known: Collection[str]) -> list[str]:
    """Returns the nodes that have replicated with a single leader. Shards and lone servers have none."""
    followers, leaders = nodes_with_role(FOLLOWER, roles), nodes_with_role(LEADER, roles)
    is_complete = not nodes_with_role(DOWN, roles) and not nodes_with_role("", roles)
    if len(leaders) == 1 and followers and (known or is_complete):
        known = {*known, *leaders, *followers}
    return [node for node in roles if node in known]


def pick_leader(nodes: Sequence[NodeCheck], before: Roles, last: str) -> str:
    """Returns the leader, or `last` if there is none. Of two, the one with more followers wins, and then the newer."""
    leaders = [node["name"] for node in nodes if node["role"] == LEADER]

    def rank(name: str) -> tuple[int, bool, bool]:
        followers = sum(node["source"] == name != node["name"] for node in nodes)
        return followers, before.get(name) == FOLLOWER, name == last

    return max(leaders, key=rank, default=last)


def find_problems(
    nodes: Sequence[NodeCheck], known: Collection[str], max_lag: float, ongoing: Collection[str], now: float
) -> Iterator[tuple[Problem, float]]:
    """Yields each replication problem with the seconds that it must last. `known` are the cluster's members."""
    roles = {node["name"]: node["role"] for node in nodes}
    leaders = nodes_with_role(LEADER, roles)
    if known and not leaders and _is_leaderless(nodes, roles):
        text = "No node is the leader."
        yield Problem("No leader", "", "without a leader", text, now, stops_work=True), ELECTION
    if len(claiming := [name for name in leaders if name in known]) > 1:
        text = f"{join(claiming)} are leaders at the same time."
        yield Problem("Two leaders", "", "running with two leaders", text, now), ELECTION
    for node in nodes if leaders else ():
        name, part, delay = node["name"], f"Replica {node['name']}", node.get("delay")
        if node["role"] == NO_LEADER and name in known:
            text = f"{name} does not replicate."
            yield Problem(part, name, "disconnected from the leader", text, now), max_lag
        elif "lag" in node and (delay != 0 if part in ongoing else (delay or 0) > max_lag):
            text = f"{name} stays behind the leader (limit {limit(max_lag, 'duration')})."
            yield Problem(part, name, "behind the leader", text, now - (delay or 0)), 0.0


def _is_leaderless(nodes: Sequence[NodeCheck], roles: Roles) -> bool:
    """Returns whether no answering node has a leader. Following an unreachable or unknown node counts as having one."""
    answering = [node for node in nodes if node["role"] != DOWN]
    return bool(answering) and all(
        node["role"] == NO_LEADER or roles.get(node["source"]) in (NO_LEADER, FOLLOWER) for node in answering
    )
