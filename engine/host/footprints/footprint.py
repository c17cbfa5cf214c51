"""The value that says whether two nodes are the same thing."""

import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from engine.host import processes


@dataclass(frozen=True)
class Footprint:
    """`own` names what a node is: its process, unit, container, pod or socket.

    `near` names what contains it or is part of it, such as its parent process or its other ports. Two nodes may share
    that, as two children of one supervisor do. They overlap only if it is what one of them is.
    """

    own: frozenset[str] = frozenset()
    near: frozenset[str] = frozenset()

    @classmethod
    def of(cls, own: Iterable[str] = (), near: Iterable[str] = ()) -> "Footprint":
        return cls(frozenset(own), frozenset(near))

    @classmethod
    def union(cls, footprints: Iterable["Footprint"]) -> "Footprint":
        parts = list(footprints)
        return cls.of((n for part in parts for n in part.own), (n for part in parts for n in part.near))

    def __or__(self, other: "Footprint") -> "Footprint":
        return Footprint(self.own | other.own, self.near | other.near)

    def overlaps(self, other: "Footprint") -> bool:
        """Returns whether one node is the other, contains it or is part of it."""
        return bool(self.own & other.own or self.own & other.near or self.near & other.own)

    def as_near(self) -> "Footprint":
        return Footprint(near=self.own)

    def to_dict(self) -> dict[str, list[str]]:
        return {"own": sorted(self.own), "near": sorted(self.near)}

    @classmethod
    def from_dict(cls, data: Mapping[str, list[str]]) -> "Footprint":
        return cls.of(data["own"], data["near"])


@cache
def this_host(namespace: str) -> str:
    """Returns the scope in which a pid (`pid`) or a local address (`net`) is unique, the same under each host name."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    except OSError:
        return os.uname().nodename
    return f"{boot} {processes.link(f'/proc/self/ns/{namespace}')}"
