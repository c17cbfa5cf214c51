import math

from engine import kinds
from engine.assessment.questions import LEAST, MIN_PASSES, Asking, Question, Scenario, Subject, Trait
from engine.experiment.reader import shown
from engine.experiment.until import Until
from engine.target import WORKER

MAX_DELAY = 1.0  # seconds each way
MAX_SLOWED = 3  # dependencies
LONGEST = 60.0  # seconds for the first calls, the kill and its rollback


class ConsumerKilled(Question):
    """A service that uses a broker gets SIGKILL while its other calls are slow, so that a job is open."""

    circumstance = "when {dependency} was killed with a job open"
    order = 65  # after another kill, the broker may give the new process no jobs yet
    of_nodes = True
    traits = Trait.INTERRUPTS_JOBS

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service = subject.service
        called = {each.name: each.kind for each in subject.services if each.name in service.depends_on}
        brokers = {name: kinds.of(kind) for name, kind in called.items() if kinds.of(kind).is_broker}
        # `node-killed` finds a worker busy after each start, unless its broker still waits for the dead one.
        is_covered = service.kind == WORKER and not any(kind.redelivery for kind in brokers.values())
        if is_covered or not (brokers and subject.has_effects):
            return []
        others = tuple(name for name, kind in called.items() if name not in brokers and kind != WORKER)
        choices = dict.fromkeys([others[:MAX_SLOWED], *((name,) for name in others)])
        return [_kill(subject, slowed) for slowed in choices if slowed]


def _kill(subject: Subject, slowed: tuple[str, ...]) -> Scenario:
    """A call takes longer than the time between two jobs, so the consumer is never idle."""
    rate, nodes = (
        subject.timing.rate,
        [node.name for node in subject.service.nodes if node.control][:1] or "one",
    )
    delay = shown(min(MAX_DELAY, max(0.1, round(0.75 / rate, 2))))
    piling = max(LEAST, math.ceil(MIN_PASSES / rate))
    *first, last = (
        Asking("latency", {"nodes": nodes, "to": name, "delay": delay}, 0, LONGEST, during=i > 0)
        for i, name in enumerate(slowed)
    )
    kill = Asking("kill", {"nodes": nodes}, 1, 1, during=True)
    return [*first, last._replace(usual=piling, until=Until(piling)), kill]
