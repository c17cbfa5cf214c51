from engine.assessment.cluster.question import ClusterQuestion
from engine.assessment.questions import Trait


class LostPlace(ClusterQuestion):
    """The loss of a zone or a host. The plan has one step for each, under the journeys or a store's workload."""

    circumstance = "when {place} was lost"
    of_cluster = False
    of_nodes = True
    is_likely = False
    traits = Trait.LOSES_PLACE
