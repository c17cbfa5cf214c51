from engine.assessment.questions import Trait
from engine.assessment.rules import About, Clear, History, Outcome, Rule
from engine.assessment.rules.shared import coordinators, failovers, network
from engine.assessment.rules.slow_failover import SLOW
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.result_parts.cluster_result import Cluster

MIN_PAUSE = 3.0  # seconds; a client may wait 2 s at a node that is cut off before it tries another
LOOK = "Check what the writes to {} waited for."


class NeedlessPause(Rule):
    """A cluster takes no writes for 3 s or more, although its leader still reaches a majority.

    This is a risk. It needs a pause of the test clients, and also of an observer that tries every node. An election
    that gets around a bad link may pause writes for up to 25 s.

    Cause: Each write waits for one particular follower, until the cluster gives up on that node. Or the leader steps
    down when it can't reach its coordinator.

    Example: A synchronous standby of PostgreSQL is cut off. Commits wait until Patroni chooses another standby.
    """

    title = "Needless pause in writes"
    harm = 19
    fix = failovers.DO_WITHOUT.format("{dependency}")
    identity = ("dependency",)
    explains = ("slow-recovery",)
    provoked_by = Trait.SPARES_LEADER
    needs = network.NEEDS
    about = About.STORE | About.SETTINGS
    of_store = "pauses writes"
    key_suffix = f"{network.KEY_SUFFIX}|{coordinators.COORDINATOR_DOWN}"
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome | None:
        if observation.traits == Trait.HITS_COORDINATOR:
            return coordinators.check_coordinator_down(observation)
        if (cluster := network.cluster_of(observation)) is None:
            return None
        if cluster.pause is None or _pause_of_store(observation, cluster) < MIN_PAUSE:
            return network.clear_if_long_enough(observation)
        if not cluster.pause.resumed or network.has_needless_election(observation, cluster):
            return None  # `no-recovery` and `needless-election` report these pauses
        has_lasted = cluster.pause.start + cluster.pause.duration >= observation.end
        if cluster.elections and not has_lasted and cluster.pause.duration < SLOW:
            return Clear()
        waited = text.seconds(cluster.pause.duration)
        if cluster.pause.in_doubt:
            return network.gap_for_overload(f"a pause of {waited}")
        sentence = f"Writes stopped for {waited} {observation.circumstance}"
        if has_lasted and cluster.pause.start < observation.end:
            sentence += ", and resumed only after the failure had ended"
        if cluster.elections or network.first_dissent(observation, cluster, cluster.leader):
            return network.build_risk(observation, cluster, sentence)
        usual_fix = LOOK
        if follower := network.parted_follower(observation, cluster):
            sentence += f". {cluster.leader} stayed the leader, but could not reach {follower}"
            usual_fix = failovers.DO_WITHOUT
        return network.build_risk(observation, cluster, sentence, usual_fix.format(observation.dependency))


def _pause_of_store(observation: Observation, cluster: Cluster) -> float:
    """Returns the seconds in which neither the clients nor an observer that tries every node could write."""
    clients = observation.result.application_clients
    direct = clients.direct.pause if clients and clients.direct else cluster.pause
    if not (direct and cluster.pause):
        return 0.0
    pauses = (direct, cluster.pause)
    return min(each.start + each.duration for each in pauses) - max(each.start for each in pauses)
