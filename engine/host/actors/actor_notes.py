"""Notes that an actor writes about its fault, for the run and for the rollback."""

from contextlib import suppress
from json import dumps
from pathlib import Path

from engine import state
from engine.formats.json_object import Json


def write(mark: str, notes: Json) -> None:
    with suppress(OSError):  # the fault works without them
        _file(mark).parent.mkdir(exist_ok=True)
        state.write_quickly(_file(mark), dumps(notes))


def read(mark: str) -> Json:
    return dict(state.read(_file(mark)) or {})


def forget(mark: str) -> None:
    state.remove(_file(mark))


def _file(mark: str) -> Path:
    return state.root() / "actors" / f"{mark}.json"
