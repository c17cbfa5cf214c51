"""The records of running labs: `labs/NAME/lab.json` in the state directory."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import TypedDict

from engine import state
from engine.errors import Unreachable
from engine.formats.json_object import Json
from engine.host.processes import Identity, status
from engine.runtime.installation import ENGINE
from engine.target import TargetDocument

FILE = "lab.json"


class Seat(TypedDict):
    """The place of a node in the network of a lab."""

    address: str
    space: int  # the keeper's descriptor of its namespace


class LabSpec(TypedDict):
    """What the keeper of a lab is started with."""

    name: str
    folder: str
    state: str
    system: Mapping[str, Json] | None  # its name, with its parameters
    names: list[str]  # of the nodes
    root: bool
    leash: bool  # whether the lab ends when the keeper's input does


@dataclass(frozen=True)
class Record:
    """What is known of a lab that is up. `seats` are by name.

    `networks` are the numbers of the namespaces that are its own, by name; `owner` is uid and gid of whoever
    brought it up; `documents` are its services as they are registered, once it is `ready`.
    """

    name: str
    folder: str
    system: str
    root: bool
    owner: tuple[int, int]
    keeper: Identity
    network: str
    networks: dict[str, int]
    seats: dict[str, Seat]
    ready: bool = False
    documents: list[TargetDocument] = field(default_factory=list)

    @property
    def alive(self) -> bool:
        return status(self.keeper) != "gone"

    @property
    def switch(self) -> Path:
        """The socket for orders to its switch."""
        return Path(self.folder, "switch.sock")

    def seat_at(self, host: str) -> str:
        """Returns the name of the lab's node with this IP address, or ""."""
        return next((name for name, seat in self.seats.items() if seat["address"] == host), "")


def folder(root: Path) -> Path:
    return root / "labs"


def write(record: Record) -> None:
    state.write(Path(record.folder, FILE), asdict(record))


def read(folder: Path) -> Record | None:
    document = state.read(folder / FILE)
    return Record(**{**document, "owner": tuple(document["owner"])}) if document else None


def all_of(root: Path) -> list[Record]:
    return [record for path in sorted(folder(root).glob(f"*/{FILE}")) if (record := read(path.parent))]


def named(root: Path, name: str) -> Record:
    """Returns the record of the running lab called `name`. Raises Unreachable if there is none."""
    record = read(folder(root) / name)
    if record is None or not record.alive:
        raise Unreachable(f"No lab called {name!r} is running.", f"{ENGINE} lab up … --name {name}")
    return record
