import math
from contextlib import suppress
from dataclasses import replace

from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared.node_faults import fault_to_stop_all
from engine.drivers import control
from engine.errors import EngineError
from engine.experiment.templates.promises import CLUSTER, shape_of
from engine.target import Target

MAX_PATIENCE = 120.0  # seconds of a liveness probe that are waited for


class Down(Question):
    """Connections are reset. Where that is impossible, the dependency is stopped or scaled to 0.

    For a caller in Kubernetes, the fault lasts long enough for a failing liveness probe to restart the container.
    If the caller has a supervisor other than Kubernetes, the fault continues for as long as the caller's health
    check fails.

    The fault normally lasts for 10 passes of each journey, or 10 s at most. chaosboard can extend it to 2 min while
    waiting for a liveness probe, or to 45 s for another supervisor.
    """

    circumstance = "while {dependency} was down"
    failure = "{dependency} is down"
    order = 40
    traits = Trait.UNAVAILABLE | Trait.REFUSES

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service, ways = subject.service, [("reset", subject.calls)]
        # A cluster whose nodes were all stopped may not form again by itself.
        if not subject.at_caller and shape_of(service) != CLUSTER:
            ways.append(fault_to_stop_all(service))
        callers = (
            [subject.caller]
            if subject.caller
            else [s for s in subject.services if service.name in s.depends_on]
        )
        least = max(map(_liveness_seconds, callers), default=0.0)
        faults = [_lengthen_to(subject.timing.sampled(*way, 10, detected=True), least) for way in ways]
        if subject.caller and subject.is_live and _may_be_restarted(subject.caller):
            faults = [
                each._replace(until=each.until and replace(each.until, healthy=True)) for each in faults
            ]
        return [[fault] for fault in faults]


def _may_be_restarted(caller: Target) -> bool:
    with suppress(EngineError):
        return any((own := control(node)) and own.may_restart_unhealthy(node) for node in caller.nodes[:1])
    return False


def _liveness_seconds(caller: Target) -> float:
    """Returns how long the caller's liveness probe takes to restart it, or 0 if there is none or it is too slow."""
    with suppress(EngineError):  # its step tells that the cluster does not answer
        for node in caller.nodes[:1]:
            probe = driver.liveness_probe(node) if (driver := control(node)) else {}
            if (seconds := float(probe.get("patience", 0))) <= MAX_PATIENCE:
                return seconds
    return 0.0


def _lengthen_to(fault: Asking, seconds: float) -> Asking:
    if not fault.until or seconds <= fault.until.seconds:
        return fault
    return fault._replace(
        usual=max(fault.usual, seconds),
        longest=max(fault.longest, math.ceil(seconds) + 8),
        until=replace(fault.until, seconds=seconds),
    )
