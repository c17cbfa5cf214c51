import math

from engine.assessment.cluster.question import ClusterQuestion, Store
from engine.assessment.questions import LEAST, Asking, Scenario, Subject, Trait
from engine.assessment.questions.frozen_node import EVICTION, MIN_GOOD
from engine.assessment.questions.shared.node_faults import RECONNECT
from engine.experiment.templates.promises import CLUSTER
from engine.experiment.until import Until
from engine.inspection.dependencies import failover


class LeaderFreeze(ClusterQuestion):
    """The leader of a cluster is paused until another node takes the writes, and then wakes up.

    The former leader should acknowledge no write that is lost later. If the leader may have data that no replica has,
    such as unlogged tables, this question needs `--allow-data-loss`.
    """

    circumstance = "when {leader} of {dependency} froze"
    order = 230
    label = "{leader} freezes"
    traits = Trait.FREEZES_NODE | Trait.HITS_LEADER | Trait.NEEDS_FAILOVER

    def faults(self, store: Store) -> list[Scenario]:
        if store.is_single:
            return []
        store.refuse_without_failover()
        return [[store.until_writes_resume("pause", {"nodes": store.leader}, is_silent=True)]]

    def scenarios(self, subject: Subject) -> list[Scenario]:
        """Plans the leader's pause for `leader-silent`. It lasts until the application's journeys succeed again."""
        if subject.shape != CLUSTER or not subject.failover or subject.timing.rate == math.inf:
            return []
        read = failover.known_failover(subject.service, is_cut_off=True) if subject.is_live else None
        detection = read.seconds if read else subject.failover
        passing = MIN_GOOD / subject.timing.rate
        longest = math.ceil(max(EVICTION, detection + RECONNECT) + passing)
        until = Until(LEAST, new_leader=True, good_passes=MIN_GOOD)
        return [[Asking("pause", {"nodes": "leader"}, detection + passing, longest, until)]]
