"""Why a run injects no fault, in the words of the service where it gave any."""

from collections.abc import Sequence
from pathlib import Path

from engine.errors import EngineError, TimedOut
from engine.formats.text import count, join
from engine.inspection.checks import NodeSeen
from engine.run.child_processes import untested_checks
from engine.run.live_figures.live_metrics import LiveMetrics
from engine.run.summary import request_line
from engine.target import Target


def out_of_reach(service: Target, missing: Sequence[NodeSeen]) -> EngineError:
    answers = "; ".join(f"{n.name}{n.address and ' at '}{n.address}: {n.answer.rstrip('.')}" for n in missing)
    share = f"{len(missing)} of {count(len(service.nodes), 'node')}"
    which = f": {join([n.name for n in missing])}" if len(missing) < len(service.nodes) else ""
    kind = TimedOut if all(node.timed_out for node in missing) else EngineError
    return kind(
        f"{share} of {service.name} unreachable{which}. {answers}.",
        next((n.advice for n in missing if n.advice), "") or "Check the nodes and the connection settings.",
    )


def entry_out_of_reach(service: Target, entry: NodeSeen) -> EngineError:
    kind = TimedOut if entry.timed_out else EngineError
    return kind(
        f"The entry address of {service.name} fails: {entry.address}: {entry.answer.rstrip('.')}.",
        "Start the server at that address, or change the entry address.",
    )


def not_steady(
    reason: str, over: float, metrics: LiveMetrics, services: Sequence[Target], directory: Path
) -> EngineError:
    """Returns the error for services that are not steady: their latest error in the last `over` seconds, and then
    `reason`. `services` begin with the target.
    """
    states = {state.name: state for state in metrics.experiment.steady_state}
    probe, error = metrics.last_error(over)
    if error:
        asked = f"{request_line(states[probe], services) or 'probe'} on {states[probe].service or services[0].name}"
        reason = f"{asked} fails: {error.rstrip('.')}. {reason}"
    elif error := metrics.journeys.last_error(over):
        reason = f"{error} {reason}"
    elif error := untested_checks.last_reason(list(states), directory, metrics.settled_until(), over):
        return EngineError(error, "Fix the probe.")
    kind = EngineError if metrics.has_errors(over) else TimedOut
    return kind(reason, "Fix the service or relax the steady-state thresholds.")
