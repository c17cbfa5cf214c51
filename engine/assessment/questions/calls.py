import math

from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait

USUAL = 6.0  # seconds for the calls to one dependency
LONGEST = (
    160.0  # seconds; a quarter is for first tries, and the rest for repeats and for a broken application
)


class Calls(Question):
    """Each call of each journey fails once in each of four ways, one request at a time.

    For calls that occur in every pass of a journey, this question replaces `lost-response`.

    The first run tests calls for 40 s, or for 160 s with `--only calls`. More runs test the remaining calls, unless
    the assessment has already failed or a quick assessment is out of time. This question needs a journey. Health
    checks are paused during this question, so they can't trigger abort conditions.

    Calls form a class if they belong to the same request, go to the same dependency and follow the same write. Each
    class gets one fault first, beginning with commits and writes. If that shows a problem, the other calls of that
    class are tested next.

    chaosboard traces up to ten passes of the journey, until three in a row make the same calls. If a call repeats
    in a loop, only the first and last repetitions are tested. Passes run without pauses, unless the application
    returned 429 or the load was lowered.
    """

    circumstance = "when a call to {dependency} failed"
    order = 5
    traits = Trait.ONE_CALL

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.at_caller or subject.timing.rate == math.inf:  # the plan lists the lack of a journey
            return []
        return [[Asking("fail-call", {**subject.calls, "each": True}, USUAL, LONGEST)]]
