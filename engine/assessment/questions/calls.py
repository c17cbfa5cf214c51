import math

from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait

USUAL = 6.0  # seconds for the calls to one dependency
LONGEST = (
    160.0  # seconds; a quarter is for first tries, and the rest for repeats and for a broken application
)


class Calls(Question):
    """Each call of each journey fails once in each of four ways, one request at a time.

    It replaces `lost-response` for the calls that are the same in each pass.

    First tries get 40 s, or 160 s with `--only calls`. Further runs try the rest, unless the assessment has already failed
    or a quick one is out of time. It needs a journey.
    Health checks pause meanwhile, so abort conditions get no checks.

    Calls with the same request, dependency and write before them are a class. Each class gets one fault first,
    beginning with commits and writes. If that shows a problem, the rest of the class is next.

    It traces up to ten passes, until three in a row make the same calls. Of a loop of equal calls, it tries the first
    and the last. Each pass follows the last at once, unless a 429 came or the load was lowered.
    """

    circumstance = "when a call to {dependency} failed"
    order = 5
    traits = Trait.ONE_CALL

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.at_caller or subject.timing.rate == math.inf:  # the plan lists the lack of a journey
            return []
        return [[Asking("fail-call", {**subject.calls, "each": True}, USUAL, LONGEST)]]
