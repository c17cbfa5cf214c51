from engine.assessment.questions import FAILOVER, Asking, Scenario, Subject
from engine.drivers import control
from engine.experiment.templates.promises import CLUSTER
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.target import Target

RECONNECT = 15.0  # seconds that callers get to follow a failover


def plan_node_kills(subject: Subject, nodes: str, usual: float, until: Until) -> list[Scenario]:
    """Returns the scenarios that kill one of several nodes, and keep it down where its driver can."""
    ways: list[Json] = [{"nodes": nodes, "keep_down": True}, {"nodes": nodes}]
    if subject.shape != CLUSTER and any(node.control == "kubernetes" for node in subject.service.nodes):
        # A Service drops a pod at once after a crash, but a pod that is kept down only after its probe.
        ways = [way for way in ways if not way.get("keep_down")]
    longest = max(FAILOVER, round(subject.failover + RECONNECT))
    return [[Asking("kill", parameters, usual, longest, until)] for parameters in ways]


def fault_to_stop_all(service: Target) -> tuple[str, Json]:
    """Returns the kind and parameters of a fault that keeps all nodes down. Managed pods are scaled to 0."""
    if any(driver.is_replaced(node) for node in service.nodes[:1] if (driver := control(node))):
        return "scale", {"nodes": "one", "replicas": 0}
    return "stop", {"nodes": "all"}
