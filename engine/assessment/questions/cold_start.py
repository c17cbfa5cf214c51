from collections.abc import Iterator

from engine import kinds
from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared.node_faults import fault_to_stop_all
from engine.drivers.local import calls_in_kernel, node_supervision
from engine.errors import Refused
from engine.experiment.templates.promises import CLUSTER, shape_of
from engine.target import Target

LONGEST_OUTAGE, LONGEST_RETURN = 60.0, 60.0  # seconds
PROCESSES = ("process", "lab", "linked")  # drivers


class ColdStart(Question):
    """The caller restarts while the dependency is down. The dependency then comes back.

    The fault ends when the caller stays up, when nothing tries to restart it any more, or after 60 s. If a start
    script waits for the dependency, use that script as the driver's `restart_command`.

    If a shell loop restarts the caller, chaosboard uses SIGKILL, because a graceful exit might end the loop. If the
    caller starts but never connects, chaosboard restarts it after 60 s, even without `--restart`.
    """

    circumstance = "after a start without {dependency}"
    failure = "{caller} starts without {dependency}"
    order = 88
    own_step = "Start of {caller} without {dependency}"
    traits = Trait.STARTS_CALLER

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not (caller := subject.caller):
            return []
        if not (outages := list(_possible_outages(subject, caller))):
            raise Refused(
                f"Can't block the calls from a new process of {caller.name} to {subject.service.name}.",
                f"Route the calls of {caller.name} through the link proxy: "
                f"give a node of {subject.service.name} an upstream address.",
            )
        # A node that still works could hide one that does not, so all restart if the blast radius allows it.
        return [
            [outage, Asking("cold-start", {"nodes": nodes}, 7, LONGEST_RETURN, during=True)]
            for outage in outages
            for nodes in ("all", "one")
        ]


def _possible_outages(subject: Subject, caller: Target) -> Iterator[Asking]:
    """Yields the faults that keep the dependency from the very first call of a new process."""
    service = subject.service
    links = [node.upstream for node in service.nodes]
    if not any(links) and all(map(node_supervision.can_refuse_first_call, caller.nodes)):
        yield Asking("partition", {**subject.calls, "answer": "reset"}, 0, LONGEST_OUTAGE)
    own = Asking(*fault_to_stop_all(service), 3, LONGEST_OUTAGE, service=service.name)
    if all(links):
        yield own._replace(kind="reset", parameters={"nodes": "all"}, usual=0)
    if _may_swap_addresses(service, caller):
        return
    # A cluster whose nodes were all stopped may not form again by itself.
    if shape_of(service) != CLUSTER and all(node.control for node in service.nodes):
        if all(node.control in PROCESSES for node in service.nodes):  # a supervisor would undo `stop`
            signal = kinds.facts_of(service.kind).shutdown_signal.name
            yield own._replace(kind="kill", parameters={"nodes": "all", "signal": signal, "keep_down": True})
        yield own


def _may_swap_addresses(*services: Target) -> bool:
    """Returns whether a restart may confuse these containers. Docker gives a starting one the address of a stopped one,
    and only selectors and published ports follow that.
    """
    containers = [[node for node in service.nodes if node.control == "docker"] for service in services]
    return all(containers) and any(
        not service.selector and not node.portless and not calls_in_kernel.is_loopback(node.own_endpoint[0])
        for service, nodes in zip(services, containers, strict=True)
        for node in nodes
    )
