"""What events and exits say about restarts for a failed health check."""

from engine.assessment.questions import Trait
from engine.assessment.signs.observations import Observation, probes_of
from engine.formats.json_object import Json

KILLING = "failed liveness probe"  # in the kubelet's event
SIGNALED = (137, 143)  # the statuses after SIGKILL and SIGTERM
STOPPING = ("SIGTERM", "SIGKILL", "SIGINT", "SIGQUIT")
UNHEALTHY_FOR = 1.5  # seconds before an exit; one that comes sooner is the service's own


def liveness_probes(observation: Observation, service: str) -> list[Json]:
    """Returns the liveness probe of each pod of the service; an empty one for a pod that has none."""
    rows = observation.result.measurements.get("events", ())
    return [row["liveness"] for row in rows if row["service"] == service and "liveness" in row]


def seconds_until_restart(probes: list[Json]) -> float:
    """Returns the longest time in seconds that these probes may fail before their container is restarted."""
    return max((float(probe.get("patience", 0)) for probe in probes), default=0.0)


def liveness_kill_events(observation: Observation, service: str) -> list[Json]:
    return [event for event in observation.events(service) if KILLING in event["text"]]


def restarted_nodes(observation: Observation, service: str) -> list[str]:
    """Returns the nodes that the kubelet has restarted for their liveness probe.

    The kubelet drops the events of a pod that has had many, so an exit by its signals counts too.
    """
    exits = observation.crashes(service) if any(liveness_probes(observation, service)) else []
    signaled = [row for row in exits if row.get("status") in SIGNALED and not row.get("out_of_memory")]
    rows = (
        *liveness_kill_events(observation, service),
        *signaled,
        *exits_by_supervisor(observation, service),
    )
    return sorted({row["node"] for row in rows})


def exits_by_supervisor(observation: Observation, service: str) -> list[Json]:
    """Returns the exits that a supervisor outside Kubernetes caused after the health check kept failing."""
    if liveness_probes(observation, service) or not observation.has(Trait.UNAVAILABLE):
        return []
    began = observation.fault.injected_at
    starts = [
        o.start for p in probes_of(observation.result, service) for o in p.outages if o.start > began - 1
    ]
    exits = [row for row in observation.crashes(service) if _was_stopped(row) and row["at"] < observation.end]
    late = [row for row in exits if starts and row["at"] >= max(began, min(starts)) + UNHEALTHY_FOR]
    came_back = any(row["back_at"] is not None and row["back_at"] < observation.end for row in late)
    return late if came_back and len(late) == len(exits) else []


def _was_stopped(row: Json) -> bool:
    is_asked = row.get("signal") in STOPPING if row.get("signal") else row.get("status") in (0, *SIGNALED)
    return is_asked and not row.get("worker") and not row.get("out_of_memory")
