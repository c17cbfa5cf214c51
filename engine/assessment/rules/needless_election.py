from engine.assessment.cluster import measured
from engine.assessment.questions import Trait
from engine.assessment.rules import About, History, Outcome, Rule
from engine.assessment.rules.shared import network
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.result_parts.cluster_result import Cluster


class NeedlessElection(Rule):
    """A cluster holds elections although its leader still reaches a majority.

    This is a risk. A follower that is cut off should cause no election. A broken link or a slow network may cause one,
    but a repaired link should not. Elections are counted by the term, so the same node may win again.

    Cause: A node starts an election without asking whether the others still have a leader, or a timeout is too short.

    Example: A member of etcd 3.4 raises its term while it can't reach the leader. When it is back, the leader steps
    down, and writes stop for 2 s.
    """

    title = "Needless election"
    harm = 19
    fix = "Check why the nodes of {dependency} start an election while their leader works."
    identity = ("dependency",)
    explains = ("slow-recovery", "single-node-url")
    provoked_by = Trait.SPARES_LEADER
    needs = network.NEEDS
    about = About.STORE | About.SETTINGS
    of_store = "holds needless elections"
    key_suffix = network.KEY_SUFFIX
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome | None:
        cluster = network.cluster_of(observation)
        if cluster is None or cluster.elections is None:
            return None
        if not network.has_needless_election(observation, cluster):
            return network.clear_if_long_enough(observation)
        elections = text.count(cluster.elections, "election")
        if cluster.elections_in_doubt:
            return network.gap_for_overload(elections)
        sentence = f"The cluster had {elections} {observation.circumstance}"
        if (pause := measured.longest_write_pause(observation.result)) and pause.resumed:
            sentence += f", and writes stopped for {text.seconds(pause.duration)}"
        parts = filter(
            None, [sentence, _describe_election_start(observation, cluster), _describe_term_rise(observation)]
        )
        return network.build_risk(observation, cluster, ". ".join(parts))


def _describe_election_start(observation: Observation, cluster: Cluster) -> str:
    """Says which node first gave up on the leader, by their answers. No store reports who called an election."""
    if cluster.elections == 1 and network.is_deposed_on_return(observation, cluster):
        follower = network.parted_follower(observation, cluster)
        return f"{cluster.leader} lost the leader's role when {follower} could reach it again"
    first = network.first_dissent(observation, cluster, *cluster.nodes)
    if first is None or first.sees:
        return ""
    if first.node == cluster.leader:
        return f"{first.node} gave up the leader's role"
    return f"{first.node} was the first to give up on the leader {cluster.leader}"


def _describe_term_rise(observation: Observation) -> str:
    claims = [view for view in observation.result.leadership if view.sees == view.node]
    before = max((view.term or 0 for view in claims if view.at <= observation.fault.injected_at), default=0)
    last = max((view.term or 0 for view in claims), default=0)
    return f"The term rose from {before:,} to {last:,}" if 0 < before < last else ""
