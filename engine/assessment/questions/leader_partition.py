import math

from engine.assessment.cluster.question import NETWORK, ClusterQuestion, Store
from engine.assessment.questions import LEAST, MIN_PASSES, Asking, Scenario, Subject, Trait
from engine.assessment.questions.leader_crash import LeaderCrash
from engine.assessment.questions.shared.effects import missing_data_check
from engine.experiment.until import Until

MARGIN = 15  # seconds for the first blocked packet, and for the injection of the kill


class LeaderPartition(ClusterQuestion):
    """The leader of a cluster is cut off from its peers and from what elects it, while clients still reach it.

    Another node should take the writes, and the former leader should acknowledge none that is lost later. This
    question needs either root or the `linked` driver.
    """

    circumstance = "when {leader} of {dependency} was cut off"
    order = 240
    group = NETWORK
    label = "{leader} is cut off"
    traits = Trait.HITS_LEADER | Trait.NEEDS_FAILOVER | Trait.ISOLATES

    def faults(self, store: Store) -> list[Scenario]:
        if not store.has_peers:
            return []
        store.refuse_without_failover()
        cut = self.plan_failover(store)
        return [[cut._replace(parameters={"topology": "leader-alone"}) if store.has_leader else cut]]

    def plan_failover(self, store: Store) -> Asking:
        cut = {"nodes": store.leader, "between": "peers"}
        return store.until_writes_resume("partition", cut, is_silent=True)

    def scenarios(self, subject: Subject) -> list[Scenario]:
        """Plans `leader-cut-off`: a partition, and then a kill to force the failover that reveals lost writes."""
        kills = [kill._replace(during=True) for (kill,) in LeaderCrash().scenarios(subject)]
        if kills and not subject.has_effects:
            raise missing_data_check(f"{subject.service.name} loses writes")
        # The kill waits for a time and not for passes, since a sound store answers no write meanwhile.
        alone = max(LEAST, math.ceil(MIN_PASSES / subject.timing.rate))
        cut = {"nodes": "leader", "between": "peers", "coordinator": "keep"}
        # The partition outlasts the election, or else the kernel would deliver the dead leader's send buffers.
        return [
            [Asking("partition", cut, alone, alone + MARGIN + kill.longest, Until(alone)), kill]
            for kill in kills
        ]
