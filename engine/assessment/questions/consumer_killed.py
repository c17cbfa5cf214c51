import math

from engine import kinds
from engine.assessment.questions import LEAST, Asking, Question, Scenario, Subject, Trait
from engine.experiment.reader import format_duration
from engine.experiment.until import Until

MIN_DELAY, MAX_DELAY = 0.5, 2.0  # seconds each way
WAYS = 6  # of delayed packets, until the consumer has taken a job and may have committed it
MARGIN = 30  # seconds for the first calls, and for the injection of the next fault


class ConsumerKilled(Question):
    """A Kafka consumer gets SIGKILL in the middle of a job, while one of its dependencies is down.

    This question needs a data check. Kafka hands the partitions to another consumer only after 45 s, so the run
    waits up to 60 s for missing data.
    """

    circumstance = "when the consumer was killed while {dependency} was down"
    failure = "{caller} crashes while {dependency} is down"
    order = 87
    own_step = "Kill of {caller} without {dependency}"
    traits = Trait.INTERRUPTS_JOBS

    def scenarios(self, subject: Subject) -> list[Scenario]:
        """Plans to slow the broker, reset the dependency's calls, and kill the consumer.

        Slowing the dependency would not work, since it would still perform the dead consumer's call.
        """
        caller = subject.caller
        if not (caller and subject.has_effects) or kinds.facts_of(subject.service.kind).is_broker:
            return []
        # With other brokers, `node-killed` finds a worker busy after each start.
        called = (each for each in subject.services if each.name in caller.depends_on)
        if not (broker := next((each for each in called if kinds.facts_of(each.kind).redelivery), None)):
            return []
        # The outage may stop new passes, so a slow broker keeps some jobs on their way.
        delay = min(MAX_DELAY, max(MIN_DELAY, round(1 / subject.timing.rate, 1)))
        filling, taking = max(LEAST, 2 * delay), math.ceil(WAYS * delay)
        slow = {"nodes": "all", "to": broker.name, "delay": format_duration(delay)}
        return [
            [
                Asking("latency", slow, filling, filling + taking + 2 * MARGIN, Until(filling)),
                Asking("reset", subject.calls, taking, taking + MARGIN, Until(taking), during=True),
                Asking("kill", {"nodes": nodes}, 1, 1, during=True),
            ]
            for nodes in ("all", "one")  # any node may have the job
        ]
