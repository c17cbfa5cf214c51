"""Link proxies in front of the nodes of a system, for clients and for peers: topologies without root.

Each node has one door for all its peers: the link proxy asks the kernel which peer a connection belongs to.
Peers must know each other only by their doors, or they would bypass a fault. Probes find the leader at admin ports,
which have no door, so that they still see it behind a partition.
"""

import itertools
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from engine import proxy
from engine.host import marked
from engine.host.network import ports
from engine.state import PART

HOST = "127.0.0.1"


@dataclass(frozen=True)
class Door:
    """A link proxy that listens on `listen` and connects to `upstream`."""

    listen: str
    upstream: str
    retry_for: float = 0.0  # seconds for which a new connection waits until the server listens

    def text(self) -> str:
        """The form in the `doors` of a node's driver."""
        return f"{self.listen} -> {self.upstream}"


@dataclass
class Links:
    """The doors of one system; `started` tells whether the link proxy was started for them."""

    doors: list[Door] = field(default_factory=list)
    started: bool = False

    def door(self, address: str, retry_for: float = 0.0) -> Door:
        """Adds a link proxy on a free port in front of `address`, and returns it."""
        taken = {address, *(door.listen for door in self.doors), *(door.upstream for door in self.doors)}
        free = (f"{HOST}:{ports.choose(1)[0]}" for _ in itertools.count())
        self.doors.append(Door(next(listen for listen in free if listen not in taken), address, retry_for))
        return self.doors[-1]

    def open(self, state: Path) -> None:
        """Opens all links in the proxy of a state directory, and starts that if needed. Raises EngineError."""
        self.started = proxy.ensure(state)
        for door in self.doors:
            proxy.call(
                state,
                {"do": "open", "listen": door.listen, "upstream": door.upstream, "retry_for": door.retry_for},
            )

    def close(self, state: Path) -> None:
        """Closes all links. The proxy ends if it was started for them and has no others."""
        for door in self.doors:
            proxy.call(state, {"do": "close", "listen": door.listen})
        if self.started and not proxy.call(state, {"do": "hello"})["links"]:
            end_proxy(state)


def end_proxy(state: Path) -> None:
    marked.stop(p for p in marked.find_processes(state) if is_proxy(p))


def is_proxy(process: psutil.Process) -> bool:
    with suppress(psutil.Error):
        return process.environ().get(PART) == "links"
    return False
