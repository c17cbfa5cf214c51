from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import ClassVar, Self

from engine.faults import Fault, kill, partition
from engine.formats.json_object import Json
from engine.parameters import param
from engine.target import Node, Target, is_place_name
from engine.target.capabilities import Crash, Either, KeepDown, Kill, Needs
from engine.target.places import Place


@dataclass(frozen=True)
class Lose(kill.Kill):
    """Lose all nodes of a zone or a host at once, in all services of the application.

    They crash and stay down, or are cut off from everything outside.
    """

    title = "Lose a zone or host"

    zone: str = param("", help="Zone to lose, for example eu-west-1a.")
    host: str = param("", help="Host to lose instead, for example db-1.")
    by: str = param(
        "crash",
        help="With crash, the nodes are killed and kept down. With cut, they reach only each other.",
        choices=("crash", "cut"),
    )
    services: list[str] = param([], unit="names", help="Default: all services that have a node there.")
    nodes: list[str] = field(default_factory=list, init=False)
    signal: str = field(default="KILL", init=False)
    keep_down: bool = field(default=True, init=False)

    asks: ClassVar[str] = ""
    needs: ClassVar[Needs] = Either(((Kill, KeepDown), (Crash, KeepDown)))
    measures: ClassVar[str] = "whether all nodes were down at the same time"
    example: ClassVar[Json] = {"zone": "a"}

    def __post_init__(self) -> None:
        if bool(self.zone) == bool(self.host):
            raise ValueError("Enter either a zone or a host.")
        if not is_place_name(self.place.name):
            raise ValueError(f"Enter the name of one {self.place.kind}, without spaces or commas.")
        object.__setattr__(self, "nodes", [self.place.word])
        object.__setattr__(self, "services", list(dict.fromkeys(self.services)))

    @property
    def place(self) -> Place:
        return Place("zone", self.zone) if self.zone else Place("host", self.host)

    def with_services(self, names: Sequence[str]) -> Self:
        return replace(self, services=list(names))

    def part(self) -> tuple[str, Fault]:
        """Returns the name and the ordinary fault that each affected service gets."""
        if self.by == "cut":
            return "partition", partition.Partition(nodes=self.nodes, between="all", inside=self.nodes)
        return "kill", kill.Kill(nodes=self.nodes, keep_down=True)

    def required(self) -> Needs:
        return self.part()[1].required()

    def line(self, nodes: Sequence[str]) -> str:
        return f"lose {self.place} by a {self.by}"

    def line_on(self, names: Sequence[str], nodes: Sequence[Node]) -> str:
        return self.line(names)

    def announced(self, target: Target) -> str:
        return self.line([])
