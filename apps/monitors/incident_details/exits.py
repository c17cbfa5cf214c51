"""Tells the exit that began an incident from a later one."""

from apps.monitors.models import Incident, State
from engine.formats.json_object import Json

SHUTDOWN = 12.0  # seconds from a closed port to the exit; Docker kills a container after 10
STOPS = ("SIGKILL", "SIGTERM", "SIGINT", 0, 130, 137, 143)  # how a process ends that is told to


def is_later_stop(incident: Incident, node: str, end: Json) -> bool:
    """Returns whether the node was deliberately stopped long after it began to fail, as for a restart."""
    began = incident.began_at.timestamp()
    for at, states in incident.checks or ():
        if at >= began - 1 and states.get(node) not in (None, State.UP, State.SLOW):
            began = max(at, began)
            break
    was_told = end.get("stopped") or (end["signal"] or end["status"]) in STOPS
    return bool(was_told and not end["out_of_memory"] and end["at"] > began + SHUTDOWN)


def causing_exits(incident: Incident) -> dict[str, Json]:
    """Returns the exits that belong to the failure, by node."""
    exits = (incident.exits or {}).items()
    return {node: end for node, end in exits if not is_later_stop(incident, node, end)}
