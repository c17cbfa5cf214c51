from dataclasses import replace

from engine.assessment.questions import Question, Scenario, Subject, Trait
from engine.experiment.reader import format_duration

IDLE = 2.5  # seconds: HikariCP checks a connection after 0.5 s without use, pgx after 1 s, Active Record after 2 s
PASSES = 15  # to reach each worker's pool


class IdleReset(Question):
    """Open connections are reset while no requests run. chaosboard resumes its requests 2.5 s later.

    The fault lasts for 15 passes of each journey, or 14 s at most.
    """

    circumstance = "after {dependency} dropped idle connections"
    failure = "{dependency} drops idle connections"
    order = 45  # after `down`, which has emptied the pools that `hanging` filled
    traits = Trait.BREAKS_CONNECTIONS
    needs_time = False

    def scenarios(self, subject: Subject) -> list[Scenario]:
        parameters = {**subject.calls, "idle": format_duration(IDLE), "may_miss": True}
        way = subject.timing.sampled("disconnect", parameters, PASSES)
        until = way.until and replace(way.until, steady=True)
        return [[way._replace(usual=way.usual + IDLE, longest=way.longest + IDLE, until=until)]]
