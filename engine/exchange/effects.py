"""What an action of a Chaos Toolkit experiment does, in the terms of chaosboard's faults."""

from dataclasses import dataclass, field
from typing import Any

from engine.exchange.draft import Outgoing, Step, Victim
from engine.exchange.parts import Part
from engine.formats.json_object import Json


@dataclass(frozen=True)
class Begin:
    """Injects a fault; `seconds` is None if the action itself sets no end."""

    fault: str
    params: Json = field(default_factory=dict)
    victim: Victim | None = None
    nodes: str = "one"
    seconds: float | None = None
    note: str = ""  # what of the action could not be carried over
    name: str = ""  # by which a later action ends it
    waits: bool = False  # whether the action returns only when the fault ends
    port: int | None = None
    in_container: bool = False
    outgoing: Outgoing | None = None

    def step(self, part: Part, at: float) -> Step:
        return Step(
            self.fault,
            self.params,
            self.victim,
            self.nodes,
            at,
            self.seconds,
            part.where,
            part.line,
            self.note,
            self.name,
            self.port,
            self.in_container,
            self.outgoing,
        )


@dataclass(frozen=True)
class End:
    """Rolls back these faults: all, or those with this `victim` and `name`."""

    faults: tuple[str, ...]
    victim: Victim | None = None
    name: str = ""

    def ends(self, step: Step) -> bool:
        same = not self.victim or not step.victim or self.victim.shares(step.victim)
        return step.fault in self.faults and same and self.name in ("", step.name)


@dataclass(frozen=True)
class Wait:
    seconds: float


Effect = Begin | End | Wait


def mapping(value: Any) -> Json:
    """Returns the value if it is a mapping, and otherwise an empty one."""
    return value if isinstance(value, dict) else {}
