"""Toxics: each file is one way to disturb the traffic.

A toxic belongs to one direction of a link, and has a stage in each flow that it applies to. A stage receives the data
(`take`, `end`), and passes it on to the next stage: changed, later, or never.
"""

from collections.abc import Container
from dataclasses import dataclass, field
from typing import ClassVar

from engine.formats.json_object import Json
from engine.proxy.links.interfaces import AnyFlow, Sink
from engine.proxy.metering.hits import Hits
from engine.registry import Registry

MAX_PENDING = 8 << 20  # bytes in the stages of a flow; the rest waits in the sender's socket
MS = 1_000_000  # nanoseconds
Attributes = Json  # of a toxic, by the names that its kind gives them


class Stage:
    """The base of all toxics, which passes everything on."""

    attributes: ClassVar[Attributes] = {}  # defaults by name; values must have their types
    extra_attributes: ClassVar[Attributes] = {}  # likewise, those that Toxiproxy does not have
    streams: ClassVar[tuple[str, ...]] = ("upstream", "downstream")  # allowed directions
    protocols: ClassVar[tuple[str, ...]] = ("tcp", "udp")  # of the links that can have it
    last: ClassVar[bool] = False  # comes after all other stages
    fixed: ClassVar[bool] = False  # part of the connection, not of a toxic
    place: ClassVar[int] = 0  # of a fixed stage: -1 is before all others, 1 after them, ±2 beyond TLS
    holds: bool = False  # the flow neither reads nor writes
    unit: ClassVar[str] = "connection"  # what it hits on a TCP link
    max_pending: int = MAX_PENDING  # bytes, above which the flow reads no more

    def __init__(self, flow: AnyFlow, toxic: "Toxic") -> None:
        self.flow = flow
        self.toxic = toxic
        self.next: Sink = flow

    @classmethod
    def why_invalid(cls, attributes: Attributes) -> str:
        """Why the values are invalid; "" if they are valid."""
        return "" if 0 <= attributes.get("share", 1.0) <= 1 else "share must be from 0 to 1"

    @classmethod
    def reads_requests(cls, attributes: Attributes) -> bool:
        """Returns whether this toxic needs the plain requests, so that HTTPS is decrypted if the user allowed that."""
        return False

    def start(self, before: "Stage | None") -> None:
        """Sets the stage up when it joins the chain. `before` is its predecessor if the toxic was updated."""

    def count(self) -> None:
        """Counts a hit when the toxic changes the traffic: each datagram, but a connection only once."""
        if self.flow.datagrams:
            self.toxic.hits.count += 1
        else:
            self.toxic.hits.add(self.flow.connection)

    def take(self, data: bytes) -> None:
        self.next.take(data)

    def end(self) -> None:
        self.next.end()

    def waits(self) -> None:
        """Is called when the source socket of a held flow has an event. Only subclasses act on it."""

    def release(self) -> None:
        """Passes on at once what the stage holds, when it leaves the chain."""
        self.stop()

    def stop(self) -> None:
        """Cancels the stage's timers, and drops the data that it holds."""


Kind = type[Stage]


@dataclass(eq=False, slots=True)
class Toxic:
    """A toxic on one direction of a link.

    It applies to a share of connections (`toxicity`), and only to those of `openers`, unless that is None.
    """

    name: str
    type: str
    stream: str
    toxicity: float
    attributes: Attributes
    kind: Kind
    mark: str = ""  # of its disturbance; "" if the HTTP API made it
    until: float | None = None  # epoch seconds
    before: "Toxic | None" = None  # its version before the last update
    openers: Container[str | None] | None = None
    hits: Hits = field(default_factory=Hits)  # shared by all toxics of a disturbance
    shared: object = None  # what its stages keep across connections

    def applies_to(self, opener: str | None) -> bool:
        """Returns whether the toxic applies to the connections that `opener` has opened."""
        return self.openers is None or opener in self.openers


REGISTRY: Registry[Stage] = Registry(__name__, Stage, "toxic")


def kind_of(type: str) -> type[Stage] | None:
    """The class of a toxic by the name that the HTTP API gives it."""
    name = type.replace("_", "-")
    return REGISTRY.get(name) if "-" not in type and name in REGISTRY else None
