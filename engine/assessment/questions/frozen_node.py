import math

from engine.assessment.questions import LEAST, Asking, Question, Scenario, Subject, Trait
from engine.experiment.templates.promises import CLUSTER, SINGLE
from engine.experiment.until import Until

EVICTION = 40.0  # seconds to take a silent node out. A readiness probe of Kubernetes needs 30 by default
USUAL = 4.0  # seconds
MIN_GOOD, MAX_GOOD = 6, 20  # passes in a row. With few, a balancer may avoid the node by chance


class FrozenNode(Question):
    """One of several nodes is paused and never responds. In a cluster, a follower is paused.

    The fault lasts until 20 passes in a row have succeeded, or 44 s at most. If journeys call the nodes directly,
    give the service an `entry` address.
    """

    circumstance = "while a node of {dependency} was frozen"
    failure = "A node of {dependency} freezes"
    order = 55  # before any restart, after which a balancer may avoid the node anyway
    of_nodes = True
    traits = Trait.WAITS | Trait.FREEZES_NODE

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service, shape, rate = subject.service, subject.shape, subject.timing.rate
        if shape == SINGLE or not service.nodes or subject.is_called_directly or rate == math.inf:
            return []
        passes = min(MAX_GOOD, max(MIN_GOOD, math.ceil(USUAL * rate)))
        usual, until = max(LEAST, passes / rate), Until(LEAST, good_passes=passes)
        longest = math.ceil(max(EVICTION, subject.failover) + usual)
        # A client with a list of addresses may use only the first. The nodes of a selector change their names.
        first = [] if service.selector else [[service.nodes[0].name]]
        choices = ["follower:1"] if shape == CLUSTER else [*first, "one"]
        return [[Asking("pause", {"nodes": nodes}, usual, longest, until)] for nodes in choices]
