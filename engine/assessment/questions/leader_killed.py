"""The name under which `leader-crash` is asked of a dependency of an application. That file has its faults."""

from engine.assessment.questions import Trait
from engine.assessment.questions.leader_crash import LeaderCrash


class LeaderKilled(LeaderCrash):
    """The leader gets SIGKILL.

    The fault lasts until another node is the leader and the journeys succeed again, or 30 s at most.
    Unless the data is known to survive, this question needs `--allow-data-loss`.
    """

    circumstance = "when the leader of {dependency} was killed"
    failure = "The leader of {dependency} crashes"
    order = 80
    of_cluster = False
    of_nodes = True
    traits = LeaderCrash.traits & ~Trait.NEEDS_FAILOVER
