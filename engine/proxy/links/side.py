"""One direction of a link: its toxics, and its byte counts."""

from engine.proxy.links.interfaces import AnyFlow
from engine.proxy.toxics import Toxic


class Side:
    """`stream` is upstream (from clients to the node) or downstream.

    `version` changes with the toxics, so that each flow sees when its stages are out of date.
    """

    __slots__ = ("holding", "received", "sent", "stream", "toxics", "version")

    def __init__(self, stream: str) -> None:
        self.stream = stream
        self.toxics: list[Toxic] = []
        self.version = 0
        self.holding: set[AnyFlow] = set()  # flows with data that a cut holds back
        self.received = 0  # bytes
        self.sent = 0  # bytes

    def add(self, toxic: Toxic) -> None:
        self.toxics = [*self.toxics, toxic]
        self.version += 1

    def replace(self, old: Toxic, new: Toxic) -> None:
        self.toxics = [new if toxic is old else toxic for toxic in self.toxics]
        self.version += 1

    def remove(self, toxic: Toxic) -> None:
        self.toxics = [other for other in self.toxics if other is not toxic]
        self.version += 1

    def is_cut(self, opener: str | None) -> bool:
        """Whether a toxic cuts all connections of `opener`, so that new ones must not reach the node either."""
        return bool(self.cuts(opener))

    def cuts(self, opener: str | None) -> list[Toxic]:
        """The toxics that cut all connections of `opener`."""
        return [t for t in self.toxics if t.type == "cut" and t.toxicity >= 1 and t.applies_to(opener)]

    def resets(self, opener: str | None) -> list[Toxic]:
        """Returns the faults' toxics that reset all connections of `opener`. The API's act as in Toxiproxy instead."""
        return [t for t in self.toxics if t.type == "reset_peer" and t.mark and t.applies_to(opener)]

    @property
    def handshake_toxics(self) -> list[Toxic]:
        return [t for t in self.toxics if t.type == "hang" and t.attributes["connect"] and t.toxicity >= 1]

    def holding_handshakes(self, opener: str | None) -> list[Toxic]:
        """The toxics that leave the attempts of `opener` to connect unanswered."""
        return [toxic for toxic in self.handshake_toxics if toxic.applies_to(opener)]
