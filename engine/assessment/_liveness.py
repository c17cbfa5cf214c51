"""What the events and exits of pods say about their liveness probes."""

from engine.assessment.observations import Observation
from engine.json_object import Json

KILLING = "failed liveness probe"  # in the kubelet's event
SIGNALED = (137, 143)  # the statuses after SIGKILL and SIGTERM


def probes(observation: Observation, service: str) -> list[Json]:
    """Returns the liveness probe of each pod of the service; an empty one for a pod that has none."""
    rows = observation.result.measurements.get("events", ())
    return [row["liveness"] for row in rows if row["service"] == service and "liveness" in row]


def patience(probes: list[Json]) -> float:
    """Returns the seconds after which each of these probes has had its container restarted."""
    return max((float(probe.get("patience", 0)) for probe in probes), default=0.0)


def kills(observation: Observation, service: str) -> list[Json]:
    return [event for event in observation.events(service) if KILLING in event["text"]]


def restarted(observation: Observation, service: str) -> list[str]:
    """Returns the nodes that the kubelet has restarted for their liveness probe.

    The kubelet drops the events of a pod that has had many, so an exit by its signals counts too.
    """
    exits = observation.crashes(service) if any(probes(observation, service)) else []
    signaled = [row for row in exits if row.get("status") in SIGNALED and not row.get("out_of_memory")]
    return sorted({row["node"] for row in (*kills(observation, service), *signaled)})
