from engine.assessment.questions import FAILOVER, Asking, Scenario, Subject
from engine.experiment.until import Until
from engine.json_object import Json

RECONNECT = 15.0  # seconds that callers get to follow a failover


def kills(subject: Subject, nodes: str, usual: float, until: Until) -> list[Scenario]:
    """Kills one of several nodes, and keeps it down where its driver can."""
    ways: list[Json] = [{"nodes": nodes, "keep_down": True}, {"nodes": nodes}]
    longest = max(FAILOVER, round(subject.failover + RECONNECT))
    return [[Asking("kill", parameters, usual, longest, until)] for parameters in ways]
