"""What the run of an assessment is doing now, for its page and the terminal."""

from collections.abc import Sequence

from engine.formats.json_object import Json

STARTING = "Starting the next run"
_RECOVERING = "Waiting for the application to recover"
_OF_PHASES = {
    "preflight": "Checking that the application works",
    "baseline": "Measuring without a fault",
    "fault": "Preparing the fault",
    "recovery": _RECOVERING,
    "judging": "Analyzing the run",
}
_OF_FAULTS = {
    "injecting": "Injecting the fault: {line}",
    "active": "Fault active: {line}",
    "healing": "Rolling back the fault: {line}",
    "clean": _RECOVERING,
}


def activity(kind: str, data: Json, active: Sequence[str] = ()) -> str:
    """Returns the status text for an event of the run, or "" if the event changes nothing.

    `active` describes the faults that are active after the event.
    """
    if kind == "fault" and data["state"] in ("active", "clean") and active:
        more = f" ({len(active)} faults are active)" if len(active) > 1 else ""
        return _OF_FAULTS["active"].format(line=active[-1]) + more
    if kind == "note":
        return str(data.get("activity", ""))
    if kind == "phase":
        return _OF_PHASES.get(data["phase"], "")
    if kind == "fault":
        return _OF_FAULTS.get(data["state"], "").format(line=data["line"])
    return str(data.get("text", "")) if kind == "fact" and data["name"] == "calls" else ""
