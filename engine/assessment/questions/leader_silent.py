"""The name under which `leader-freeze` is asked of a dependency of an application. That file has its faults."""

from engine.assessment.questions import Trait
from engine.assessment.questions.leader_freeze import LeaderFreeze


class LeaderSilent(LeaderFreeze):
    """The leader is paused. Its connections stay open, but get no answer.

    The fault lasts until another node is the leader and the journeys succeed again, or at most 15 s longer than a
    failover may take. This question needs a failover manager. It also needs `--allow-data-loss` if the leader may have
    data that no replica has.
    """

    circumstance = "while the leader of {dependency} was frozen"
    failure = "The leader of {dependency} freezes"
    order = 82
    of_cluster = False
    of_nodes = True
    traits = Trait.WAITS | Trait.FREEZES_NODE | Trait.HITS_LEADER
