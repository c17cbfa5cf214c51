from engine.assessment.cluster.network import FIRST_FOLLOWER, NetworkQuestion, plan_fault_past_timeout
from engine.assessment.cluster.question import Store
from engine.assessment.questions import Scenario

MIN_NODES = 3  # with two, the only link is that of `follower-partition`


class LinkBroken(NetworkQuestion):
    """Only the link between the leader and one follower breaks, and both still reach all other nodes.

    Writes should continue, with at most one election. In a cluster without a leader, the link between two nodes breaks.
    """

    circumstance = "when one link between two nodes of {dependency} was broken"
    order = 267
    label = "One link breaks"
    applies_to = "a cluster with at least three nodes"

    def faults(self, store: Store) -> list[Scenario]:
        names = [node.name for node in store.service.nodes]
        if len(names) < MIN_NODES or not store.has_peers:
            return []
        ends = (
            ["leader", FIRST_FOLLOWER]
            if store.has_leader
            else sorted(names, key=lambda name: name != store.first_node)[:2]
        )
        return plan_fault_past_timeout(store, "partition", {"links": [" <-> ".join(ends)]})
