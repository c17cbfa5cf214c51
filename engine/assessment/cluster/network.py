"""The base of the questions in which the network fails, but leaves the leader a majority."""

import math
from typing import ClassVar

from engine.assessment.cluster.question import MARGIN, NETWORK, ClusterQuestion, Store
from engine.assessment.questions import Asking, Scenario, Trait
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.target.blast_radius import FOLLOWER

FIRST_FOLLOWER = f"{FOLLOWER}1"  # the one that writes depend on most
MIN_DURATION, IF_UNKNOWN = 5, 15  # seconds of a fault; the second applies if the cluster's timeout is unknown
AFTERMATH, MAX_AFTERMATH = 0.4, 10  # as a share of the fault's time, and in seconds


class NetworkQuestion(ClusterQuestion):
    """The cluster needs no failover, so no event can end the fault early."""

    group = NETWORK
    is_likely = False
    traits: ClassVar[Trait] = Trait.SPARES_LEADER

    def own_test(self, store: Store) -> Json:
        """Returns recovery settings with a longer wait, since a returning node may still depose the leader.

        The longer the node was away, the later it connects again.
        """
        stable = f"{_aftermath_seconds(store)}s"
        return {"recovery": {"timeout": f"{store.recovery_timeout}s", "stable": stable, "after_each": True}}


def plan_fault_past_timeout(store: Store, kind: str, parameters: Json) -> list[Scenario]:
    """Returns a fault that lasts long enough for a node to miss its leader, and to act on that."""
    seconds = _fault_seconds(store)
    usual = seconds + _aftermath_seconds(store) - 1  # the estimate of each run has 1 s for that
    return [[Asking(kind, parameters, usual, seconds + MARGIN, Until(seconds))]]


def _fault_seconds(store: Store) -> int:
    return max(math.ceil(IF_UNKNOWN if store.detection is None else store.detection), MIN_DURATION)


def _aftermath_seconds(store: Store) -> int:
    return min(round(AFTERMATH * _fault_seconds(store)), MAX_AFTERMATH)
