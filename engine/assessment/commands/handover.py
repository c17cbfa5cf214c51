"""Hands an assessment from a terminal to the dashboard that has the same state directory."""

import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

from engine import state as files
from engine.assessment.plan_parts import Options, Plan
from engine.formats.json_object import Json, JsonObject
from engine.target import Target

FOLDER = "handovers"


@dataclass(frozen=True)
class Origin(JsonObject):
    """How an assessment was started. It stays the same when the assessment is resumed."""

    began: Annotated[float, "in seconds since 1970"]
    by: str
    options: Options
    version: Annotated[str, "of the application under test"] = ""


@dataclass(frozen=True)
class Handover(JsonObject):
    """An assessment as it was when its command ended."""

    origin: Origin
    plan: Plan
    environment: Annotated[str, "empty if the file names none"]
    services: Annotated[dict[str, Json], "the `location` of each, by its name"]
    steps: Annotated[dict[str, str], "the key of each run's step, by its folder"] = field(
        default_factory=dict
    )
    is_done: bool = False
    reason: str = ""
    experiments: Annotated[dict[str, Json], "the file's saved ones, by their names"] = field(
        default_factory=dict
    )


def location(service: Target) -> Json:
    """Returns the service's selector or addresses, which tell it from a service of the same name elsewhere."""
    if service.selector:
        return {"selector": service.selector}
    return {"addresses": sorted(node.address for node in service.nodes)}


def write_handover(state: Path, handover: Handover) -> None:
    (state / FOLDER).mkdir(exist_ok=True)
    files.write(state / FOLDER / f"{time.time_ns()}.json", handover.to_dict())


def list_unread_files(state: Path) -> list[Path]:
    """Returns the files that the dashboard has yet to read, oldest first."""
    return sorted((state / FOLDER).glob("[0-9]*.json"))
