import math

from engine.assessment.questions import MIN_PASSES, Asking, Question, Scenario, Subject, Trait
from engine.experiment.until import Until

WAIT = 31.5  # seconds: the call has then waited more than 30 s
USUAL = 4.0  # seconds


class Timeouts(Question):
    """One call to each dependency gets no answer, all at the same time, while other calls pass.

    It lasts until the callers have given up these calls, or have waited 30 s. It needs a journey and two dependencies.
    Stores are included only with `--restart`.

    A call counts as `no-timeout` only if a request of its own waited for it. Where one hanging call blocks the others,
    `hanging` tests them one by one.
    """

    circumstance = "while a call to {dependency} hung"
    order = 3
    traits = Trait.WAITS | Trait.UNAVAILABLE | Trait.SILENT | Trait.HOLDS_ONE_CALL

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.caller or subject.timing.rate == math.inf:
            return []
        longest = round(WAIT + (1 + len(subject.caller.nodes)) / subject.timing.rate, 1)
        until = Until(passes=MIN_PASSES, timeouts=1)
        parameters = {**subject.calls, "nodes": "one", "first_only": True}
        return [[Asking("hang", parameters, USUAL, longest, until)]]
