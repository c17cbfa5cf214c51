from engine.assessment.questions import Question, Scenario, Subject, Trait


class Slow(Question):
    """Calls take 500 ms longer.

    The fault lasts for 5 passes of each journey, or 10 s at most.
    """

    circumstance = "while {dependency} was slow"
    failure = "{dependency} is slow"
    order = 10
    traits = Trait.WAITS
    needs_time = False

    def scenarios(self, subject: Subject) -> list[Scenario]:
        return [[subject.timing.sampled("latency", {**subject.calls, "delay": "250ms"}, 5)]]
