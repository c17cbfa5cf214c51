from engine.assessment.cluster import followers
from engine.assessment.cluster.question import ClusterQuestion, Store
from engine.assessment.questions import Scenario
from engine.target.followers import FollowerKind


class FollowerCrash(ClusterQuestion):
    """A follower of a cluster gets SIGKILL, and stays down until the other nodes have acknowledged 30 writes.

    Writes should continue. The follower is of the kind that writes depend on most, such as a synchronous standby.
    Each further kind has its own question. Followers whose kind is unknown crash in turn. This question is not asked
    of a cluster without a leader.
    """

    circumstance = "when a follower of {dependency} crashed"
    order = 210
    applies_to = "a cluster with a leader"
    label = "A follower crashes"
    traits = followers.TRAITS

    def faults(self, store: Store) -> list[Scenario]:
        unknown = (place for place, kind in enumerate(store.followers, 1) if kind is FollowerKind.UNKNOWN)
        return followers.plan_follower_crashes(store, *sorted({1, *unknown})) if store.has_leader else []
