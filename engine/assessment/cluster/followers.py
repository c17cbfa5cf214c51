"""The base of the questions in which a follower crashes."""

from dataclasses import replace
from typing import ClassVar

from engine.assessment.cluster.question import ClusterQuestion, Store, ways_to_kill
from engine.assessment.questions import Asking, Scenario, Trait
from engine.formats.json_object import Json
from engine.target.blast_radius import FOLLOWER
from engine.target.followers import FollowerKind

USUAL = 3.0  # seconds
TRAITS = Trait.ENDS_NODE | Trait.KILLS | Trait.NEEDS_FAILOVER


def plan_follower_crashes(store: Store, *followers: int | FollowerKind) -> list[Scenario]:
    """Returns scenarios that kill the followers in turn. Each is given by its kind or its position."""

    def crash(parameters: Json) -> Asking:
        way = store.until_writes_resume("kill", parameters)
        return way._replace(usual=USUAL, until=way.until and replace(way.until, new_leader=False))

    ways = (ways_to_kill(f"{FOLLOWER}{follower}") for follower in followers)
    return [list(map(crash, same_way)) for same_way in zip(*ways, strict=True)]


class FurtherFollowerCrash(ClusterQuestion):
    """Asked only if the cluster has this kind of follower, and `follower-crash` tests another kind."""

    kind: ClassVar[FollowerKind]
    traits = TRAITS
    applies_to = "a cluster that has this kind of follower beside another kind"

    def faults(self, store: Store) -> list[Scenario]:
        return (
            plan_follower_crashes(store, self.kind)
            if self.kind in set(store.followers) - {*store.followers[:1]}
            else []
        )
