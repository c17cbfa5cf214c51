from engine.assessment.questions import Question, Scenario, Subject, Trait, reads_back
from engine.assessment.questions.shared import stores
from engine.errors import Refused
from engine.experiment.templates.promises import CLUSTER, shape_of


class ReplicaLag(Question):
    """Replication is paused while a journey writes and then reads.

    The fault lasts for 10 passes of each journey, or 10 s at most. The journey's read request must have `contains:
    "{mark}"`, and must not use `poll`. If a managed database has a separate address for reads, add that address as
    a separate service.
    """

    circumstance = "while the replicas of {dependency} lagged"
    failure = "The replicas of {dependency} lag"
    order = 56
    of_nodes = True
    traits = Trait.LAGS

    def scenarios(self, subject: Subject) -> list[Scenario]:
        is_cluster = shape_of(subject.service) == CLUSTER
        if not stores.is_written(subject) or not (is_cluster or stores.is_replica(subject)):
            return []
        if not any(map(reads_back, subject.journeys)):
            remedy = 'After the step that writes, add a GET with `contains: "{mark}"`.'
            raise Refused(
                "No journey reads what it has just written, so stale reads can't be detected.", remedy
            )
        return [
            [subject.timing.sampled("detach-replica", {"nodes": "followers" if is_cluster else "all"}, 10)]
        ]
