"""The name under which `leader-partition` is asked of a dependency of an application. That file has its faults."""

from engine.assessment.questions import Trait
from engine.assessment.questions.leader_killed import LeaderKilled
from engine.assessment.questions.leader_partition import LeaderPartition


class LeaderCutOff(LeaderPartition):
    """The leader is cut off from its replicas while clients still reach it, and then gets SIGKILL.

    The partition lasts 2 s, and reveals writes that are acknowledged before they are replicated. It is acceptable
    for writes to wait or fail during that time. This question needs a data check. It also needs either root or the
    `linked` driver.
    """

    circumstance = "when the leader of {dependency} was cut off from its replicas and killed"
    failure = "The leader of {dependency} is cut off and crashes"
    order = 85
    of_cluster = False
    of_nodes = True
    traits = LeaderKilled.traits | Trait.STOPS_REPLICATION
