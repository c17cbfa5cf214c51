from dataclasses import replace

from engine.assessment._cluster.question import ClusterQuestion, Store, ways_to_kill
from engine.assessment.questions import Scenario, Trait

USUAL = 3.0  # seconds


class FollowerCrash(ClusterQuestion):
    """A follower of a cluster gets SIGKILL, and stays down until the other nodes have acknowledged 30 writes.

    Writes should continue. This question is not asked of a cluster without a leader.
    """

    circumstance = "when a follower of {dependency} crashed"
    order = 210
    label = "A follower crashes"
    traits = Trait.ENDS_NODE | Trait.KILLS | Trait.NEEDS_FAILOVER

    def faults(self, store: Store) -> list[Scenario]:
        if not store.has_leader:
            return []
        ways = (store.until_writes_resume("kill", each) for each in ways_to_kill("one-follower"))
        return [
            [way._replace(usual=USUAL, until=way.until and replace(way.until, new_leader=False))]
            for way in ways
        ]
