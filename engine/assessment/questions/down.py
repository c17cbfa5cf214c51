from engine.assessment.questions import Question, Scenario, Subject, Trait
from engine.experiment.templates.promises import CLUSTER, shape_of


class Down(Question):
    """Connections are reset."""

    circumstance = "while {dependency} was down"
    order = 40
    quick = 1
    traits = Trait.UNAVAILABLE | Trait.REFUSES

    def scenarios(self, subject: Subject) -> list[Scenario]:
        # A cluster whose nodes were all stopped may not form again by itself.
        kinds = ["reset"] if subject.at_caller or shape_of(subject.service) == CLUSTER else ["reset", "stop"]
        return [[subject.timing.sampled(kind, subject.calls, 10, detected=True)] for kind in kinds]
