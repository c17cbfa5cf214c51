"""Follows the roles in each cluster from check to check."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from django.utils import timezone

from apps.monitors.clusters import rules
from apps.monitors.incident_details.problems import Problem
from apps.monitors.incidents import ServiceCheck
from apps.monitors.models import Incident, RoleChange
from apps.targets.models import Target
from engine.inspection import NodeCheck


@dataclass
class _Cluster:
    latest: RoleChange
    answered: dict[str, str]  # the last role of each node as a leader or a follower
    ongoing: set[str]  # the parts that have a problem
    since: dict[str, float] = field(default_factory=dict)  # by part, also of young problems


class Clusters:
    """Tracks the roles in each cluster. The thread that uses the database calls all methods."""

    def __init__(self) -> None:
        self._clusters: dict[int, _Cluster] = {}
        self._max_lags: Mapping[int, float] = {}

    def watch(self, targets: Collection[Target]) -> None:
        self._max_lags = {target.pk: target.max_lag for target in targets}
        self._clusters = {key: one for key, one in self._clusters.items() if key in self._max_lags}

    def problems(self, key: int, nodes: Sequence[NodeCheck], now: float) -> list[Problem]:
        """Returns the cluster's replication problems that have lasted long enough to count."""
        if not nodes or "role" not in nodes[0]:
            return []
        cluster = self._clusters.get(key) or self._clusters.setdefault(key, _load_cluster(key))
        found = list(
            rules.find_problems(nodes, cluster.latest.members, self._max_lags[key], cluster.ongoing, now)
        )
        cluster.since = {one.part: min(cluster.since.get(one.part, now), one.since) for one, _ in found}
        problems = [
            problem._replace(since=cluster.since[problem.part])
            for problem, patience in found
            if problem.part in cluster.ongoing or now - cluster.since[problem.part] >= patience
        ]
        # A check in which a node did not tell its role may hide a problem. The next one shows it without a new wait.
        is_partial = any(node["role"] in ("", rules.DOWN) for node in nodes)
        cluster.ongoing = {problem.part for problem in problems} | (cluster.ongoing if is_partial else set())
        return problems

    def change(self, check: ServiceCheck) -> RoleChange | None:
        """Returns the row to store if the roles differ from the last check's. Call it after `problems`."""
        if not check.nodes or "role" not in check.nodes[0]:
            return None
        cluster, roles = self._clusters[check.target], {node["name"]: node["role"] for node in check.nodes}
        before, members = cluster.latest, rules.members(roles, cluster.latest.members)
        if members:
            leader = rules.pick_leader(check.nodes, cluster.answered, before.leader)
            is_failover = bool(before.members) and leader != before.leader
        else:  # among shards, a failover shows only in the node that is promoted
            promoted = [
                n
                for n in rules.nodes_with_role(rules.LEADER, roles)
                if cluster.answered.get(n) == rules.FOLLOWER
            ]
            leader, is_failover = promoted[0] if promoted else before.leader, bool(promoted)
        cluster.answered = {
            node: role if role in (rules.LEADER, rules.FOLLOWER) else cluster.answered.get(node, "")
            for node, role in roles.items()
        }
        if (roles, leader) == (before.roles, before.leader):
            return None
        cluster.latest = RoleChange(
            target_id=check.target,
            at=check.at,
            roles=roles,
            leader=leader,
            is_failover=is_failover,
            former_leader=before.leader if is_failover and members else "",
            members=members,
            run=check.run,
        )
        return cluster.latest


def _load_cluster(key: int) -> _Cluster:
    """Reads the cluster's last roles and open problems, so that a restart of the monitor causes no new wait."""
    latest = RoleChange.objects.filter(target=key).order_by("at", "pk").last() or RoleChange(roles={})
    stored = Incident.objects.filter(target=key, ended_at=None).values_list("problems", flat=True).first()
    return _Cluster(latest, dict(latest.roles), set(stored or ()))


def forget_roles(target: Target) -> None:
    """Resets the service's roles after a pause, so that monitoring learns anew which nodes replicate."""
    if RoleChange.objects.filter(target=target).exists():
        RoleChange.objects.create(target=target, at=timezone.now(), roles={})
