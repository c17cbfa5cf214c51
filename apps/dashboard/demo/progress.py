"""The progress of the demo's systems. Each has its own file, since several threads and processes report it."""

import json
import shutil
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from engine import state as files
from engine.formats.json_object import Json


class Stage(StrEnum):
    FETCHING = "fetching"
    STARTING = "starting"
    WAITING = "waiting"
    TESTING = "testing"
    DONE = "done"
    ERRORED = "errored"


class Progress(NamedTuple):
    system: str
    stage: Stage
    text: str
    path: str  # of the page with its run or assessment

    @property
    def has_ended(self) -> bool:
        return self.stage in (Stage.DONE, Stage.ERRORED)


def folder(state: Path) -> Path:
    return state / "demo"


def report(state: Path, system: str, stage: Stage, text: str = "", path: str = "") -> None:
    file = folder(state) / "progress" / f"{system}.json"
    with suppress(OSError):  # a full disk must not stop the supervisor
        file.parent.mkdir(parents=True, exist_ok=True)
        files.write_quickly(file, json.dumps(Progress(system, stage, text, path)))


def read(state: Path) -> list[Progress]:
    rows = map(files.read, sorted(folder(state).glob("progress/*.json")))
    return [Progress(system, Stage(stage), text, path) for system, stage, text, path in filter(None, rows)]


def clear(state: Path) -> None:
    shutil.rmtree(folder(state) / "progress", ignore_errors=True)


def systems_file(state: Path) -> Path:
    return folder(state) / "systems.json"


def last_services(state: Path) -> list[Json]:
    """Returns the documents of the services that the last demo started."""
    try:
        systems = files.read(systems_file(state)) or {}
    except ValueError:  # that demo was killed while it wrote the file
        return []
    return [document for documents in systems.values() for document in documents]
