from engine.assessment.questions import LEAST, Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared.effects import missing_data_check
from engine.assessment.questions.shared.node_faults import plan_node_kills
from engine.experiment.templates.promises import CLUSTER, SINGLE
from engine.experiment.until import Until
from engine.target import WORKER


class NodeKilled(Question):
    """One node gets SIGKILL. In a cluster, a follower is chosen. A worker is killed three times.

    The fault lasts until the journeys succeed again, or 30 s at most. Testing a worker needs a data check.
    A dependency is killed only if it is stateless or its data is known to survive, or with `--allow-data-loss`.
    """

    circumstance = "when a node of {dependency} was killed"
    failure = "A node of {dependency} crashes"
    order = 70
    of_nodes = True
    traits = Trait.ENDS_NODE | Trait.KILLS
    needs_time = False

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service, shape = subject.service, subject.shape
        if service.kind == WORKER:
            if not subject.has_effects:
                raise missing_data_check(f"{service.name} loses jobs")
            # A crash must hit a job in progress. Jobs pile up while the worker is down, so it is busy after each start.
            return [[Asking("kill", {"nodes": "one"}, 10, 10, pulse="2s on, 2s off")]]
        if shape == SINGLE:
            return [[subject.timing.sampled("kill", {"nodes": "one"}, 10, detected=True)]]
        return plan_node_kills(
            subject, "follower:1" if shape == CLUSTER else "one", 3, Until(LEAST, steady=True)
        )
