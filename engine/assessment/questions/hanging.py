from engine.assessment.questions import Question, Scenario, Subject, Trait


class Hanging(Question):
    """Connections are accepted, and calls get no answer.

    This measures the read timeout. The fault lasts until 3 calls have timed out, or 33 s at most.
    """

    circumstance = "while {dependency} hung"
    failure = "{dependency} hangs"
    order = 30
    traits = Trait.WAITS | Trait.UNAVAILABLE | Trait.SILENT

    def scenarios(self, subject: Subject) -> list[Scenario]:
        # A partition is for guard rails and drivers that lack `hang`. It may show only the connect timeout.
        kinds = ["hang", "partition"] if subject.at_caller else ["pause", "hang", "partition"]
        return [[subject.timing.until_timeout(kind, subject.calls)] for kind in kinds]
