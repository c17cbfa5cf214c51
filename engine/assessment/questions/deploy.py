import math

from engine.assessment.questions import SPEAKS_HTTP, Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared.effects import unchecked
from engine.errors import Refused
from engine.experiment.reader import shown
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
                raise unchecked(f"{service.name} loses jobs")
        elif not _serves_users(subject) or subject.timing.rate == math.inf:
            return []
        slowed = _to_slow(subject)
        choices = dict.fromkeys([slowed, *((name,) for name in slowed), ()])
        if any(node.control == "kubernetes" for node in service.nodes):
            if subject.is_called_directly:
                raise Refused(
                    f"The journeys call the pods of {service.name} directly, but real users go through its Service.",
                    "Set its `entry` to the address of its Service.",
                )
            return [_rollout(names) for names in choices]
        nodes = [node.name for node in service.nodes if node.control][:MAX_NODES] or ["one"]
        return [[way for node in nodes for way in _restart(subject, node, names)] for names in choices]


def _serves_users(subject: Subject) -> bool:
    """Whether it is the entry service, or the nodes behind an entry service that only balances."""
    service, entry = subject.service, (*subject.services, subject.service)[0]
    is_balanced = entry.depends_on == (service.name,) and len(service.nodes) > 1
    return service.kind == "http" and (service.name == entry.name or is_balanced)


def _to_slow(subject: Subject) -> tuple[str, ...]:
    """Never a worker's queue: jobs would be on their way to it, where no handler can finish them."""
    service = subject.service

    def suits(other: Target) -> bool:
        return other.kind != WORKER and (service.kind != WORKER or other.kind in SPEAKS_HTTP)

    names = [other.name for other in subject.services if other.name in service.depends_on and suits(other)]
    return tuple(sorted(names, key=lambda name: name in service.optional)[:MAX_SLOWED])


def _delays(nodes: list[str], slowed: tuple[str, ...], longest: float) -> list[Asking]:
    return [
        Asking("latency", {"nodes": nodes, "to": name, "delay": DELAY}, 0, longest, during=i > 0)
        for i, name in enumerate(slowed)
    ]


def _rollout(slowed: tuple[str, ...]) -> list[Asking]:
    """The wait before it shows which requests fail because of the slowed calls alone."""
    timing = {"nodes": "one", "after": "2s" if slowed else "0s"}
    rollout = Asking("deploy", timing, ROLLOUT, LONGEST_ROLLOUT, during=bool(slowed))
    return [*_delays(["all"], slowed, LONGEST_ROLLOUT), rollout]


def _restart(subject: Subject, node: str, slowed: tuple[str, ...]) -> list[Asking]:
    delays = _delays([node], slowed, LONGEST)
    pause = min(10, math.ceil(len(subject.service.nodes) / subject.timing.rate))  # between a node's passes
    timing = {"after": "1.5s" if slowed else "0s", "wait": shown(min(10, 3 * pause))}
    if subject.service.kind == WORKER:
        timing = {"backlog": shown(min(5, pause))}
    return [*delays, Asking("deploy", {"nodes": [node], **timing}, 5, 5, during=bool(slowed))]
