from engine.assessment.questions import SPEAKS_HTTP, Question, Scenario, Subject, Trait
from engine.experiment import dependents
from engine.target import WORKER


class DiskFull(Question):
    """The files of a service can't grow. This question needs a data check on data that the service stores.

    The fault lasts for 10 passes of each journey, or 10 s at most. chaosboard does not really fill the disk, and
    the service can still write its logs. The fault uses ptrace on x86-64, which needs root on most hosts. It does
    not affect memory-mapped files or io_uring. A weak program may empty its own files, so the service must be marked as
    stateless. Otherwise this question needs `--allow-data-loss`.
    """

    circumstance = "while the disk of {dependency} was full"
    failure = "The disk of {dependency} is full"
    order = 58
    of_nodes = True
    own_step = "Full disk of {dependency}"
    traits = Trait.FILLS_DISK

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service = subject.service
        readers = {service.name, *dependents(service.name, subject.services)}
        may_keep = any(
            not effect.store_key and (effect.service or journey.service) in readers
            for journey in subject.journeys
            for effect in journey.effects
        )
        if (
            service.kind not in (*SPEAKS_HTTP, WORKER)
            or not may_keep
            or not any(n.control for n in service.nodes)
        ):
            return []
        return [[subject.timing.sampled("fail-writes", {"nodes": "all", "may_miss": True}, 10)]]
