from engine.assessment.questions import FAILOVER, Asking, Scenario
from engine.experiment.until import Until
from engine.json_object import Json


def kills(nodes: str, usual: float, until: Until) -> list[Scenario]:
    """Kills one of several nodes, and keeps it down where its driver can."""
    ways: list[Json] = [{"nodes": nodes, "keep_down": True}, {"nodes": nodes}]
    return [[Asking("kill", parameters, usual, FAILOVER, until)] for parameters in ways]
