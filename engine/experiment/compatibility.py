"""Which probe can check which service, and why another one cannot."""

from engine.errors import Problem
from engine.experiment import Experiment, SteadyState
from engine.target import WORKER, Target


def probe_problems(experiment: Experiment, target: Target) -> list[Problem]:
    """Returns a problem for each probe that can't check the target, or a service that the file describes."""
    services = {service.name: service for service in experiment.targets} | {"": target}
    return [
        Problem(f"steady_state.{i}.probe", why)
        for i, state in enumerate(experiment.steady_state)
        if state.service in services and (why := why_not_checked(state, services[state.service]))
    ]


def why_not_checked(state: SteadyState, service: Target) -> str:
    if state.entry and not service.entry:
        return f"{service.name} has no entry address. Add one to the service, or remove `entry` here."
    if state.entry and not state.can_check_entry:
        return f"The probe {state.kind} can't check an entry address. Remove `entry`."
    for node in service.nodes:
        if node.portless and state.probe.needs_port:
            return f"{node.name} has no port for the probe {state.kind}. Use the probe {WORKER}."
        if state.kind == WORKER and not node.control:
            return f"{node.name} has no driver that can tell whether it is running. Add a probe such as {service.kind}."
    return ""
