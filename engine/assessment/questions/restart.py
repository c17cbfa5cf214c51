from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait
from engine.experiment.templates.promises import SINGLE, shape_of
from engine.experiment.until import Until
from engine.target import WORKER

MAX_RESTARTED = 3  # nodes of a service


class Restart(Question):
    """Up to 3 nodes of a dependency restart gracefully, one after another.

    Each node gets 30 s to come back. Unless the dependency is stateless or its data is known to survive, this
    question needs `--allow-data-loss`.
    """

    circumstance = "when {dependency} restarted"
    failure = "{dependency} restarts"
    order = 60
    of_nodes = True
    traits = Trait.ENDS_NODE

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.has_callers or subject.service.kind == WORKER:
            return []
        if shape_of(subject.service) == SINGLE:
            return [[Asking("restart", {"nodes": "all"}, 2, 1)]]
        nodes = min(len(subject.service.nodes), MAX_RESTARTED)
        return [[Asking("rolling-restart", {"nodes": nodes}, 3 * nodes, 30 * nodes, Until(0.5))]]
