from engine.assessment.cluster.network import NetworkQuestion, plan_fault_past_timeout
from engine.assessment.cluster.question import Store
from engine.assessment.questions import Scenario

SHARE = 0.04  # of the longest failover, which may take five times as long as the timeout that starts it
MAX_DELAY = 0.25  # seconds; a write that needs several round trips still meets the clients' timeouts
IF_UNKNOWN = 0.1  # seconds


class LeaderSlow(NetworkQuestion):
    """The packets from the leader of a cluster to its peers are delayed.

    Writes should only get slower, and there should be at most one election. The delay is 4% of the time that a
    failover may take, and at most 250 ms. For etcd with its defaults, that is 200 ms.
    """

    circumstance = "when {leader} of {dependency} had a slow network"
    order = 268
    label = "{leader} has a slow network"

    def faults(self, store: Store) -> list[Scenario]:
        if not store.has_peers:
            return []
        delay = min(SHARE * store.detection, MAX_DELAY) if store.detection else IF_UNKNOWN
        slow = {"nodes": store.leader, "between": "peers", "direction": "from-node"}
        return plan_fault_past_timeout(store, "latency", slow | {"delay": f"{round(delay * 1000)}ms"})
