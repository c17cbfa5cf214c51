"""Whether a fault would work on a service now, and if not, the one remedy that works on this host."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from engine.drivers import driver_for
from engine.errors import BadInput, EngineError, Fix, Refused
from engine.experiment import Step
from engine.faults import REGISTRY as FAULTS
from engine.faults.links import link_faults, socket_calls
from engine.formats.json_object import Json
from engine.host.process_tracking import host_snapshot
from engine.parameters import build
from engine.target import WORKER, Target, blast_radius


@dataclass(frozen=True)
class Obstacle:
    message: str
    remedy: str = ""
    fix: Fix | None = None


def find(fault: str, parameters: Json, service: Target, others: Sequence[Target] = ()) -> Obstacle | None:
    """Returns what would keep the fault from working now, by the checks of a run's preflight. It changes nothing.

    `others` are the services that call this one, and those that it calls.
    """
    try:
        step = Step(kind=fault, fault=build(FAULTS.get(fault), parameters, fault), at=0.0, duration=0.0)
    except BadInput as error:
        return Obstacle(str(error.problems[0]))
    if (to := step.fault.destination) and to.is_service:
        step = replace(step, destination=next((s for s in (service, *others) if s.name == to.name), None))
    with host_snapshot.taken():
        obstacle = _rehearse_step(step, service)
        if obstacle and step.fault.why_not_supported(service):
            return _offer_fault_on_calls(obstacle, step, service, others)
        if not obstacle:
            return _socket_obstacle(step, service, others)
    return obstacle


def _socket_obstacle(step: Step, service: Target, others: Sequence[Target]) -> Obstacle | None:
    """Refuses a network fault if all the calls that it is for go over Unix sockets."""
    links = socket_calls.affected_links(step.fault, service, others)
    if not links or not all(link.uses_socket() for link in links):
        return None
    refusal = links[0].refusal()
    return Obstacle(refusal.message, refusal.remedy)


def _rehearse_step(step: Step, service: Target) -> Obstacle | None:
    try:
        if not service.nodes:
            raise Refused(f"No node of {service.name} was found.", "Start the service.")
        for node in step.fault.candidates(service):
            driver_for(node, step.fault.required())
        if why := blast_radius.why_not_at_once(step.fault.max_nodes(service), service):
            raise Refused(why, "Choose fewer nodes.")
        step.rehearse(service)
    except EngineError as error:
        fix = error.fix and replace(error.fix, service=service.name)
        remedy = _restart_advice(service) + "." if fix and fix.kind == "exec" else error.remedy
        return Obstacle(error.message, remedy, fix)
    return None


def _offer_fault_on_calls(
    obstacle: Obstacle, step: Step, service: Target, others: Sequence[Target]
) -> Obstacle:
    """Offers the same fault on the calls to the service, where that works now or needs only `exec`."""
    fault = step.fault
    if not isinstance(fault, link_faults.LinkFault) or fault.to:
        return obstacle
    try:
        on_calls = replace(step, fault=replace(fault, nodes=["all"], to=service.name), destination=service)
    except ValueError:  # it is on the traffic between nodes
        return obstacle
    offers = []
    callers = [other for other in others if service.name in other.depends_on]
    for caller in [one for one in callers if one.kind != WORKER] or callers:  # no user waits for a worker
        if (found := _rehearse_step(on_calls, caller)) is None:
            remedy = f"Choose the calls from {caller.name} to {service.name} instead."
            return Obstacle(obstacle.message, remedy, Fix("calls", service=caller.name, to=service.name))
        if found.fix and found.fix.kind == "exec":
            remedy = f"{_restart_advice(caller)}, then choose its calls to {service.name}."
            offers.append(Obstacle(obstacle.message, remedy, found.fix))
    return offers[0] if offers else obstacle


def _restart_advice(service: Target) -> str:
    nodes = f"each node of {service.name}" if len(service.nodes) > 1 else service.name
    return f"Restart {nodes} with chaosboard exec in front of its command"
