from engine.assessment.questions import LEAST, Question, Scenario, Subject, Trait
from engine.experiment.until import Until


class Unreachable(Question):
    """Calls and attempts to connect get no answer, which shows the connect timeout.

    The fault lasts until 3 connection attempts have timed out, or 33 s at most.
    """

    circumstance = "while {dependency} was unreachable"
    failure = "{dependency} is unreachable"
    order = 25  # before `hanging`, which leaves pools so full that they open no new connection
    traits = Trait.WAITS | Trait.UNAVAILABLE | Trait.SILENT | Trait.BLOCKS_CONNECTS

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.at_caller:  # only the caller's side shows when it gives up
            return []
        fault = subject.timing.until_timeout("hang", {**subject.calls, "at": "connect"})
        # It waits for no passes: those on pooled connections would only show the read timeout again.
        return [[fault._replace(until=Until(LEAST, timeouts=3))]]
