"""What the rules share that judge a network failure which leaves the leader a majority."""

from engine.assessment import advice as _advice
from engine.assessment import paths
from engine.assessment.questions import Trait
from engine.assessment.rules import Clear, Found, NotMeasured, Outcome
from engine.assessment.rules.shared import failovers
from engine.assessment.signs.observations import Observation
from engine.experiment.until import Until
from engine.formats import text
from engine.judge.clusters.leadership import leaders
from engine.judge.result import LeaderView
from engine.judge.result_parts.cluster_result import Cluster
from engine.kinds import Finding

FINDINGS: tuple[Finding, ...] = ("follower-partition", "link-broken", "leader-slow")
KEY_SUFFIX = "|".join(f":{name}" for name in FINDINGS)  # each may need another fix
NEEDS = "an assessment of a cluster itself, whose network can fail"


def cluster_of(observation: Observation) -> Cluster | None:
    """Returns the cluster's measurements if the fault was a network failure that spared the leader."""
    return observation.result.cluster if observation.has(Trait.SPARES_LEADER) else None


def parted_follower(observation: Observation, cluster: Cluster) -> str:
    """Returns the node that the fault has parted from the leader, or "" if it has parted none."""
    others = (node for node in observation.fault.nodes if node != cluster.leader)
    return next(others, "") if cluster.leader else ""


def first_dissent(observation: Observation, cluster: Cluster, *nodes: str | None) -> LeaderView | None:
    """Returns the first answer since the injection in which one of these nodes did not name the former leader."""
    later = (view for view in observation.result.leadership if view.at > observation.fault.injected_at)
    return next((v for v in later if v.reachable and v.node in nodes and v.sees != cluster.leader), None)


def has_needless_election(observation: Observation, cluster: Cluster) -> bool:
    """Returns whether the cluster held a needless election. A single one to get around a bad link is fine."""
    if not (cluster.elections and cluster.leader):
        return False
    if cluster.elections > 1 or observation.has(Trait.ISOLATES):
        return True
    return is_deposed_on_return(observation, cluster)


def is_deposed_on_return(observation: Observation, cluster: Cluster) -> bool:
    """Returns whether the leader kept its role until the follower could reach it again, and lost it then."""
    views = observation.result.leadership
    if not parted_follower(observation, cluster) or cluster.leader not in leaders(views, observation.end):
        return False
    own = [view for view in views if view.node == cluster.leader and view.reachable]
    term = [view.term for view in own if view.at <= observation.end][-1]
    return any((v.sees, v.term) != (cluster.leader, term) for v in own if v.at > observation.end)


def build_risk(observation: Observation, cluster: Cluster, sentence: str, usual_fix: str = "") -> Found:
    """Returns the risk with the store's advice, or with `usual_fix` if its type has no advice of its own."""
    name = observation.dependency
    finding = next((each for each in FINDINGS if each == observation.question), FINDINGS[0])
    advice = _advice.Store(observation.result, paths.service(observation.plan, name).kind).advice(finding)
    fix = usual_fix if usual_fix and advice == _advice.Advice(*_advice.USUAL[finding]) else advice.as_fix
    if len(cluster.nodes) < failovers.MIN_QUORUM and observation.has(Trait.ISOLATES):
        fix = failovers.ADD_NODE.format(name)
    return Found(name, sentence, fix=fix, is_risk=True, suffix=f":{finding}")


def clear_if_long_enough(observation: Observation) -> Outcome:
    """Returns Clear, or a gap if a limit ended the fault before any node could miss its leader."""
    needed = Until.read(observation.step.document["faults"][0]["until"]).seconds
    if (observation.step.max_duration or needed) >= needed:
        return Clear()
    reason = f"The failure ended after {text.seconds(observation.duration)}, before the cluster's timeout"
    return NotMeasured(reason, "Allow longer faults.", is_inconclusive=True)


def gap_for_overload(seen: str) -> NotMeasured:
    """Returns the gap for an overloaded host, on which a node without processor time misses heartbeats too."""
    reason = f"Can't tell whether the failure caused {seen}: this host was overloaded"
    return NotMeasured(reason, "Assess again on a less busy host.", is_inconclusive=True)
