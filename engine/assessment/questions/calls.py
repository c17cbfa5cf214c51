import math

from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait

USUAL = 6.0  # seconds for the calls to one dependency
LONGEST = (
    160.0  # seconds; a quarter is for first tries, and the rest for repeats and for a broken application
)


class Calls(Question):
    """chaosboard makes every call behind a journey fail in four different ways, one request at a time.

    The four ways are a lost request, a lost response, a truncated response and a server error. The errors are
    503 and 429 for HTTP, `UNAVAILABLE` and `RESOURCE_EXHAUSTED` for gRPC, and 451 or 421 for SMTP.
    PostgreSQL returns 57014 and MySQL 1317, but a `COMMIT` gets 57P01 or 1053 and loses its connection.
    Redis returns `READONLY`, `LOADING` or `BUSY`, and MongoDB 11601.

    If a call occurs in every pass of a journey, it is tested here and not by the `lost-response` question.

    The first run tests calls for 40 s, or for 160 s with `--only calls`. It takes up to three times as long if a
    group of calls has had no fault yet. More runs test the remaining calls, unless
    the assessment has already failed or a quick assessment is out of time. This question needs a journey. Health
    checks are paused during this question, so they can't trigger abort conditions.

    chaosboard groups the similar calls of each request. Calls are similar if they go to the same dependency and
    come after the same write. chaosboard first injects one fault per group, starting with commits and writes. If
    that fault reveals a problem, the other calls in the group are tested as soon as each group has had its fault.

    chaosboard traces up to ten passes of the journey, until three in a row make the same calls. If a call repeats
    in a loop, only the first and last repetitions are tested. The journey is repeated without pauses, unless the
    application returned status 429 or the assessment had to lower its load.
    """

    circumstance = "when a call to {dependency} failed"
    failure = "Each call of a request fails"
    order = 5
    traits = Trait.ONE_CALL

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.at_caller or subject.timing.rate == math.inf:  # the plan lists the lack of a journey
            return []
        return [[Asking("fail-call", {**subject.calls, "each": True}, USUAL, LONGEST)]]
