import math

from engine.assessment.questions import MIN_PASSES, Asking, Question, Scenario, Subject, Trait
from engine.experiment.until import Until

WAIT = 31.5  # seconds: the call has then waited more than 30 s
USUAL = 4.0  # seconds


class Timeouts(Question):
    """chaosboard makes one call to each dependency hang, all at the same time. Other calls work normally.

    The fault lasts until these calls time out, or for 30 s. This question needs a journey and two dependencies.
    Data stores are tested only if you pass `--restart`.

    A call is reported as `no-timeout` only if a user's request waited for that particular call. If one hanging call
    blocks the other calls, the `hanging` question tests them one by one.
    """

    circumstance = "while a call to {dependency} hung"
    failure = "One call to each dependency hangs"
    order = 3
    traits = Trait.WAITS | Trait.UNAVAILABLE | Trait.SILENT | Trait.HOLDS_ONE_CALL

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.caller or subject.timing.rate == math.inf:
            return []
        longest = round(WAIT + (1 + len(subject.caller.nodes)) / subject.timing.rate, 1)
        until = Until(passes=MIN_PASSES, timeouts=1)
        parameters = {**subject.calls, "nodes": "one", "first_only": True}
        return [[Asking("hang", parameters, USUAL, longest, until)]]
