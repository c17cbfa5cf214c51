from dataclasses import replace

from engine.assessment.cluster.question import NETWORK, ClusterQuestion, Store
from engine.assessment.plan_parts import Options
from engine.assessment.questions import Scenario, Trait
from engine.assessment.questions.leader_partition import LeaderPartition
from engine.clients.shared.client_choice import why_not_compatible
from engine.errors import Refused
from engine.formats.json_object import Json

RATE = 50  # operations per second
AFTER_FAILOVER = 6  # seconds, in which a lock from before the failover expires and changes hands


class LockPartition(ClusterQuestion):
    """Clients compete for a lock while the leader of a cluster is cut off from its peers.

    Two clients should never have the lock at once. This question is asked only with `--locks`, of Redis, etcd,
    ZooKeeper and PostgreSQL. It needs either root or the `linked` driver.
    """

    circumstance = "when {leader} of {dependency} was cut off"
    order = 245
    group = NETWORK
    applies_to = "the option to test locks (--locks)"
    label = "{leader} is cut off while clients use a lock"
    traits = Trait.ISOLATES | Trait.TAKES_LOCKS

    def is_wanted(self, options: Options) -> bool:
        return options.locks

    def faults(self, store: Store) -> list[Scenario]:
        if why_not_compatible("lock", store.service.kind):
            raise Refused(
                f"chaosboard can't take a lock in {store.service.kind}.", "Leave out the lock test."
            )
        if store.is_single:
            raise Refused("The lock test needs a cluster with a failover.", "Add nodes, or leave it out.")
        return [
            [
                cut._replace(
                    usual=cut.usual + AFTER_FAILOVER,
                    longest=cut.longest + AFTER_FAILOVER,
                    until=cut.until and replace(cut.until, writes=RATE * AFTER_FAILOVER),
                )
            ]
            for (cut,) in LeaderPartition().faults(store)
        ]

    def own_test(self, store: Store) -> Json:
        client = {"client": store.usage.options} if store.usage.options else {}
        return {"workload": {"lock": {"rate": f"{RATE}/s", **client}}, "expect": {"exclusive_lock": True}}
