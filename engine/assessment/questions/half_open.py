from engine import kinds
from engine.assessment.questions import LEAST, MIN_PASSES, Question, Scenario, Subject, Trait
from engine.errors import Refused
from engine.experiment.until import Until


class HalfOpen(Question):
    """Open connections go silent, as when a NAT gateway or a failover drops them. New ones work.

    The fault lasts until the caller closes one of these connections, or 33 s at most. Kafka, NATS, RabbitMQ and
    ZooKeeper are skipped, because their protocols have heartbeats.
    """

    circumstance = "after connections to {dependency} went silent"
    failure = "Connections to {dependency} go silent"
    order = 15  # while pools are small
    traits = Trait.WAITS | Trait.BREAKS_CONNECTIONS | Trait.SILENCES_OPEN

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if kinds.facts_of(subject.service.kind).has_heartbeats:
            return []
        if not subject.at_caller:
            raise Refused("Testing for dead connections needs a fault that is injected on the caller's side.")
        # The pause keeps calls from being under way, so that chance does not decide what is tested.
        way = subject.timing.until_timeout("half-open", {**subject.calls, "idle": "100ms", "may_miss": True})
        return [[way._replace(usual=way.usual - 1, until=Until(LEAST, MIN_PASSES, discarded=True))]]
