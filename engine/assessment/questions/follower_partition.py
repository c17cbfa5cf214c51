from engine.assessment.cluster.network import FIRST_FOLLOWER, NetworkQuestion, plan_fault_past_timeout
from engine.assessment.cluster.question import Store
from engine.assessment.questions import Scenario, Trait


class FollowerPartition(NetworkQuestion):
    """A follower of a cluster is cut off from its peers and its coordinator, and returns after the failure timeout.

    There should be no election and no pause in writes, also after its return. Clients still reach the follower. It is
    of the kind that writes depend on most, such as a synchronous standby.
    """

    circumstance = "when a follower of {dependency} was cut off and returned"
    order = 266
    label = "A follower is cut off"
    applies_to = "a cluster with a leader"
    traits = Trait.SPARES_LEADER | Trait.ISOLATES

    def faults(self, store: Store) -> list[Scenario]:
        if not store.has_leader:
            return []
        return plan_fault_past_timeout(store, "partition", {"nodes": FIRST_FOLLOWER, "between": "peers"})
