import math

from engine.assessment.questions import SPEAKS_HTTP, Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared.effects import missing_data_check
from engine.errors import Refused
from engine.experiment.reader import format_duration
from engine.target import WORKER, Target

DELAY = "150ms"  # each way, which stays below usual timeouts
MAX_SLOWED = 3  # dependencies
MAX_NODES = 2
LONGEST = 60.0  # seconds for a shutdown
ROLLOUT, LONGEST_ROLLOUT = 25.0, 180.0  # seconds until two pods are replaced


class Deploy(Question):
    """The entry service and the workers restart gracefully under load. Up to 2 nodes restart, one after the other.

    In Kubernetes, chaosboard starts a rollout and sends the journeys' requests through the Service.

    chaosboard delays the service's outgoing calls by 300 ms, so that the service is still handling requests when it
    is stopped. chaosboard uses the stop signal and grace period of the node's process manager. The default grace
    period is 30 s. If no request was in progress, the question is not tested.

    If the node has no process manager, chaosboard normally sends SIGTERM. It sends SIGQUIT to nginx, PHP-FPM and
    Unicorn, SIGWINCH to Apache, and SIGUSR1 to HAProxy. If the entry service is a load balancer, the HTTP nodes
    behind it restart too. To test containers, chaosboard needs root on their host.
    """

    circumstance = "when {dependency} was restarted gracefully"
    failure = "{dependency} is deployed again"
    order = 85  # after the kills, whose lost jobs would else be counted for it
    of_nodes = True
    traits = Trait.DEPLOYS

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service = subject.service
        if service.kind == WORKER:
            if not subject.has_effects:
                raise missing_data_check(f"{service.name} loses jobs")
        elif not _serves_users(subject) or subject.timing.rate == math.inf:
            return []
        slowed = _dependencies_to_slow(subject)
        choices = dict.fromkeys([slowed, *((name,) for name in slowed), ()])
        if any(node.control == "kubernetes" for node in service.nodes):
            if subject.is_called_directly:
                raise Refused(
                    f"The journeys call the pods of {service.name} directly, but real users go through its Service.",
                    "Set its `entry` to the address of its Service.",
                )
            return [_plan_rollout(names) for names in choices]
        nodes = [node.name for node in service.nodes if node.control][:MAX_NODES] or ["one"]
        return [
            [way for node in nodes for way in _plan_node_restart(subject, node, names)] for names in choices
        ]


def _serves_users(subject: Subject) -> bool:
    """Returns whether the service is the entry service, or stands behind one that only balances."""
    service, entry = subject.service, (*subject.services, subject.service)[0]
    is_balanced = entry.depends_on == (service.name,) and len(service.nodes) > 1
    return service.kind == "http" and (service.name == entry.name or is_balanced)


def _dependencies_to_slow(subject: Subject) -> tuple[str, ...]:
    """Returns the dependencies to slow down, so that work is open at the restart. A worker's queue is left out, since no
    handler can finish the jobs on their way from it.
    """
    service = subject.service

    def suits(other: Target) -> bool:
        return other.kind != WORKER and (service.kind != WORKER or other.kind in SPEAKS_HTTP)

    names = [other.name for other in subject.services if other.name in service.depends_on and suits(other)]
    return tuple(sorted(names, key=lambda name: name in service.optional)[:MAX_SLOWED])


def _plan_delays(nodes: list[str], slowed: tuple[str, ...], longest: float) -> list[Asking]:
    return [
        Asking("latency", {"nodes": nodes, "to": name, "delay": DELAY}, 0, longest, during=i > 0)
        for i, name in enumerate(slowed)
    ]


def _plan_rollout(slowed: tuple[str, ...]) -> list[Asking]:
    """Returns the delays and a rollout. A wait between them shows which requests fail from the delays alone."""
    timing = {"nodes": "one", "after": "2s" if slowed else "0s"}
    rollout = Asking("deploy", timing, ROLLOUT, LONGEST_ROLLOUT, during=bool(slowed))
    return [*_plan_delays(["all"], slowed, LONGEST_ROLLOUT), rollout]


def _plan_node_restart(subject: Subject, node: str, slowed: tuple[str, ...]) -> list[Asking]:
    delays = _plan_delays([node], slowed, LONGEST)
    pause = min(10, math.ceil(len(subject.service.nodes) / subject.timing.rate))  # between a node's passes
    timing = {"after": "1.5s" if slowed else "0s", "wait": format_duration(min(10, 3 * pause))}
    if subject.service.kind == WORKER:
        timing = {"backlog": format_duration(min(5, pause))}
    return [*delays, Asking("deploy", {"nodes": [node], **timing}, 5, 5, during=bool(slowed))]
