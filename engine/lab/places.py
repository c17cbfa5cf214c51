"""Places, in which the nodes of a lab system run: each has an address and a way to run a command there."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol


class Place(Protocol):
    """The place of one node. Its address is its own or, on loopback, shared with others."""

    @property
    def host(self) -> str:
        """The IP address on which its servers listen."""

    def command(self, argv: Sequence[str]) -> tuple[str, ...]:
        """Returns a command that runs `argv` in this node's network without forking, so that the pid stays the same."""


@dataclass(frozen=True)
class Loopback:
    """This machine itself, at an address of its loopback network; needs no root."""

    host: str = "127.0.0.1"

    def command(self, argv: Sequence[str]) -> tuple[str, ...]:
        return tuple(argv)


def loopback(count: int) -> tuple[Loopback, ...]:
    """`count` places on one address: their servers differ by port."""
    return (Loopback(),) * count
