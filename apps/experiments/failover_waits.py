"""The times for which an experiment waits for a failover. They follow the store's timeouts, and test nothing."""

from collections.abc import Mapping
from typing import Any

from engine.experiment.until import Until
from engine.formats.json_object import Json


def without_waits(document: Mapping[str, Any]) -> Json:
    """Returns a failover experiment without the waits that follow the store's timeouts."""
    faults = document.get("faults", [])
    if len(faults) != 1 or not faults[0].get("until") or not Until.read(faults[0]["until"]).new_leader:
        return dict(document)
    recovery = {**document.get("recovery", {}), "timeout": None}
    return {**document, "faults": [{**faults[0], "for": None}], "recovery": recovery}
