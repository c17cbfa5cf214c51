import math

from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared import stores
from engine.drivers import why_not_supported
from engine.errors import Refused
from engine.experiment.reader import format_duration
from engine.experiment.until import Until
from engine.target.capabilities import Sessions

LASTS = 2.0  # seconds in which new connections are read-only, or 3 passes
PATIENCE = 15.0  # seconds that the caller then gets to replace them
GOOD_PASSES = 10


class ReadOnly(Question):
    """The store refuses writes, and then accepts them again. Connections opened in between stay read-only.

    For 2 s, all new connections are read-only. The caller then has 15 s to replace them. This question needs a
    journey that writes to PostgreSQL, MySQL, MariaDB or Redis. That database must be a required dependency. Redis
    with TLS is not tested.
    """

    circumstance = "after {dependency} had refused writes for a moment"
    failure = "{dependency} refuses writes"
    if_missed = "No write of {caller} met a read-only connection to {dependency}"
    order = 52
    own_step = "Read-only {dependency} for {caller}"
    traits = Trait.DEMOTES

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service, rate = subject.service, subject.timing.rate
        if not subject.at_caller or subject.is_optional or not stores.is_written(subject):
            return []
        lasts = max(LASTS, math.ceil(3 / rate))
        passes = max(3, min(GOOD_PASSES, math.ceil(2 * rate)))
        usual = lasts + math.ceil(passes / rate)
        timing = usual, usual + PATIENCE, Until(usual, good_passes=passes)
        in_proxy = Asking(
            "refuse-writes", {**subject.calls, "lasts": format_duration(lasts), "may_miss": True}, *timing
        )
        parameters = {"nodes": stores.writer_selector(service), "lasts": format_duration(lasts)}
        if database := next((each.database for each in stores.effects_in(subject) if each.database), ""):
            parameters["database"] = database
        in_store = Asking("read-only", parameters, *timing, service=service.name)
        if why_not_supported(service.nodes[0], Sessions):
            if service.connection.tls:
                raise Refused(
                    f"TLS hides the writes to {service.name}, so chaosboard can't make them fail.",
                    "Test against an address without TLS.",
                )
            return [[in_proxy]]
        if service.connection.tls:
            return [[in_store]]
        return [[in_store], [in_proxy]] if stores.may_use_tls(subject) else [[in_proxy], [in_store]]
