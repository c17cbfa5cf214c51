from engine.assessment.questions import (
    Question,
    Scenario,
    Subject,
    Trait,
)


class Hanging(Question):
    """Calls get no answer."""

    circumstance = "while {dependency} hung"
    order = 30
    traits = Trait.WAITS | Trait.UNAVAILABLE | Trait.SILENT

    def scenarios(self, subject: Subject) -> list[Scenario]:
        kinds = ["partition"] if subject.at_caller else ["pause", "partition"]
        return [[subject.timing.until_timeout(kind, subject.calls)] for kind in kinds]
