"""Whether a service is gone for the whole fault, so that users can only recover after it."""

from apps.experiments.start.actions import CUT, KILL, PAUSE, Action
from apps.experiments.start.application import Application
from apps.targets import calls
from apps.targets.models import Target
from engine.drivers.local import restarters


def why_lasting(
    action: Action, application: Application, service: Target, called: Target | None, nodes: str
) -> str:
    """Returns why the outage lasts until the rollback, or "" if it may be shorter or that is unknown."""
    total, gone = len(service.nodes.all()), called or service
    callers = [service] if called else application.callers(service)
    is_optional = bool(callers) and all(gone.pk in caller.optional for caller in callers)
    if is_optional or (total > 1 and nodes != "all"):
        return ""
    if action == CUT and called:
        return f"{service.name} can't reach {called.name} until the fault ends."
    if action == CUT:
        return f"No other node takes over, so {gone.name} is unreachable until the fault ends."
    if action == PAUSE:
        return f"No other node takes over, so {gone.name} hangs until the fault ends."
    watchable = calls.watchable_service(service).nodes if action == KILL else ()
    reasons = [restarters.why_left_down(node) for node in watchable]
    if reasons and all(reasons):
        return f"{service.name} will probably stay down until chaosboard restarts it: {reasons[0]}."
    return ""
