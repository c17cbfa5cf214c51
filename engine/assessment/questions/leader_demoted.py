from engine.assessment.questions import FAILOVER, Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared import stores
from engine.assessment.questions.shared.node_faults import RECONNECT
from engine.errors import Refused
from engine.experiment.templates.promises import CLUSTER
from engine.experiment.until import Until


class LeaderDemoted(Question):
    """Another node becomes the leader. The old leader returns as a follower while clients are reconnecting.

    This question needs a manager such as Patroni or Sentinel, or an `entry` address that follows the leader.
    """

    circumstance = "after the leader of {dependency} became a follower"
    failure = "The leader of {dependency} becomes a follower"
    order = 90
    of_nodes = True
    traits = Trait.ENDS_NODE | Trait.HITS_LEADER | Trait.DEMOTES

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service = subject.service
        if subject.shape != CLUSTER or not stores.is_written(subject):
            return []
        longest = max(FAILOVER, round(subject.failover + RECONNECT))
        timing = 10, longest, Until(steady=True, new_leader=True)
        if subject.failover:  # a manager such as Patroni or Sentinel moves the clients too
            return [[Asking("transfer-leader", {"nodes": "leader"}, *timing)]]
        if not service.entry:  # clients that know only the old leader would stay broken
            remedy = "Set the service's `entry` to an address that always points to the leader."
            raise Refused(
                f"chaosboard doesn't know how the clients of {service.name} find a new leader.", remedy
            )
        return [[Asking("kill", {"nodes": "leader"}, *timing)]]
