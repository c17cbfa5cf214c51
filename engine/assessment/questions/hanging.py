from engine.assessment.questions import Question, Scenario, Subject, Trait


class Hanging(Question):
    """Connections are accepted, and calls get no answer.

    It lasts until the caller has given up 3 calls, which shows the read timeout, and at most 33 s.
    """

    circumstance = "while {dependency} hung"
    order = 30
    traits = Trait.WAITS | Trait.UNAVAILABLE | Trait.SILENT

    def scenarios(self, subject: Subject) -> list[Scenario]:
        # A partition is for guard rails and drivers that lack `hang`. It may show only the connect timeout.
        kinds = ["hang", "partition"] if subject.at_caller else ["pause", "hang", "partition"]
        return [[subject.timing.until_timeout(kind, subject.calls)] for kind in kinds]
