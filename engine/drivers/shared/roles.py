"""Which servers of a service lead and which follow. The fact `roles` of a kind names its class."""

import pkgutil
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from engine import kinds
from engine.errors import EngineError
from engine.target.capabilities import ReadBack
from engine.target.connected import Connected


@dataclass(frozen=True)
class Roles(Connected, ABC):
    """The roles of the servers of one kind. Its methods raise EngineError, or ImportError on a host without a client."""

    @abstractmethod
    def leads(self, address: str) -> bool: ...

    def followers(self, me: str, peers: Sequence[str]) -> list[str]:
        return [peer for peer in peers if ask_or_none(self.leads, peer) is False]

    def arguments(self, argv: list[str], leader: str) -> list[str] | None:
        """Returns `argv` changed to follow `leader`, or to lead if that is "". Returns None if impossible."""
        return None if leader else argv

    def count_standbys(self, address: str) -> int | None:
        """Returns how many servers could be promoted, listed or not. None means that this is unknown."""
        return None

    def make_follow(self, address: str, leader: str) -> bool:
        """Makes a running server follow `leader`. Returns False if only a person can do that."""
        return False

    @property
    def rejoins(self) -> bool:
        """Returns whether a former leader follows its successor by itself when it is restarted unchanged."""
        return False

    def rejoined(self) -> ReadBack:
        """Verifies that a restarted leader has rejoined its cluster by itself."""
        return ReadBack(True, "rejoins by itself")


def roles_of(kind: str) -> type[Roles] | None:
    """Returns the kind's Roles class, or None if its servers agree on their roles by themselves."""
    name = kinds.facts_of(kind).roles
    return pkgutil.resolve_name(name) if name else None


def ask_or_none(ask: Callable[[str], bool], address: str) -> bool | None:
    try:
        return ask(address)
    except (EngineError, ImportError):
        return None
