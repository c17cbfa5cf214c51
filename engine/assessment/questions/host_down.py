from engine.assessment.cluster import coordinator
from engine.assessment.cluster.question import ClusterQuestion, Store
from engine.assessment.questions import Asking, Scenario, Trait
from engine.errors import Refused
from engine.target import blast_radius

LEAD = 45  # seconds for which the members may be down until the leader is found and killed


class HostDown(ClusterQuestion):
    """The leader of a cluster gets SIGKILL, and so do the Sentinels or the members of Patroni's etcd on its host.

    Another node should take the writes. If all nodes share a host, one member is killed. Nothing else on the host is
    stopped, unlike in `host-lost`. The plan names the members, since they may serve other clusters too.
    """

    circumstance = "when the host of the leader of {dependency} was down"
    order = 227
    label = "The leader's host is down"
    is_likely = True
    applies_to = f"{coordinator.APPLIES_TO}, with a member on the host of a node"
    traits = Trait.ENDS_NODE | Trait.KILLS | Trait.HITS_LEADER | Trait.NEEDS_FAILOVER | Trait.HITS_COORDINATOR

    def faults(self, store: Store) -> list[Scenario]:
        if not store.coordinator:
            return []
        if store.is_in_pods:
            raise Refused(
                "The loss of a host can't be tested on pods, because other workloads share their Kubernetes node.",
                "Use host-lost, which kills only the application's pods there.",
            )
        members = store.coordinator.known(store.service)
        if not (most := max(map(len, store.coordinator.beside.values()))):
            return []
        # A manager that has lost its member can't give up the leader's lock, which must then expire.
        is_silent = (store.detection or 0) > (store.failover or 0)
        crash = store.until_writes_resume(
            "kill", {"nodes": ["leader"], "keep_down": True}, is_silent=is_silent
        )
        beside = {"nodes": [blast_radius.beside_leader(most)], "keep_down": True}
        # The members go first, or else they might begin the failover.
        return [
            [
                Asking("kill", beside, 1.0, crash.longest + LEAD, service=members.name),
                crash._replace(during=True),
            ]
        ]
