from engine.assessment.cluster.question import ClusterQuestion, Store, ways_to_kill
from engine.assessment.questions import FAILOVER, Scenario, Subject, Trait
from engine.assessment.questions.shared.node_faults import plan_node_kills
from engine.experiment.templates.promises import CLUSTER
from engine.experiment.until import Until


class LeaderCrash(ClusterQuestion):
    """The leader of a cluster gets SIGKILL. Without a leader, one writable node does.

    Another node should take the writes, and none should be lost. The fault ends soon after the failover, and lasts at
    most 10 s longer than the cluster's own settings need. If the leader has its data only in memory, this question
    needs `--allow-data-loss`: without a failover, the leader would come back empty.
    """

    circumstance = "when {leader} of {dependency} crashed"
    order = 220
    label = "{leader} crashes"
    traits = Trait.ENDS_NODE | Trait.KILLS | Trait.HITS_LEADER | Trait.NEEDS_FAILOVER

    def faults(self, store: Store) -> list[Scenario]:
        if store.is_single:
            return []
        ways = ways_to_kill(store.leader)
        if store.is_in_pods:  # the kubelet would restart the leader before any failover
            ways = [way for way in ways if way.get("keep_down")]
        return [[store.until_writes_resume("kill", each)] for each in ways]

    def scenarios(self, subject: Subject) -> list[Scenario]:
        """Plans the leader's kill for `leader-killed`. It lasts until the application's journeys succeed again."""
        if subject.shape != CLUSTER:
            return []
        usual = max(10, min(subject.failover, FAILOVER))
        return plan_node_kills(subject, "leader", usual, Until(steady=True, new_leader=True))
