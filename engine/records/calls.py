"""The calls that a workload makes through a client, and the answers."""

import time
from collections.abc import Generator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

PLACEMENTS = ("failover", "rotate", "pinned")
READ_FROM = ("leader", "replicas")
AS_APPLICATION = "application"
CONNECT = ("nodes", AS_APPLICATION)
FIRST_SIDE_VALUE = (
    1_000_000_000  # no workload counts that far: see `engine.run.child_processes.test_clients.side_clients`
)
MISMATCH = "mismatch"  # the error of a compare-and-set that met another value, which is thus a read
INSUFFICIENT = "not enough in the account"  # the error of a transfer that the rules of a bank refuse
BUSY = "another client has the lock"
NOT_HOLDER = "the client no longer has the lock"
FENCED = "the fencing token is outdated"
LOCK_REFUSALS = (BUSY, NOT_HOLDER, FENCED)  # errors that a working lock service answers with
COUNTER = "counter"  # the key that the holders of a lock update in the stall test


class Call(NamedTuple):
    """One operation: its name, its argument and the key of its object; None where there is only one object."""

    f: str
    value: Any = None
    key: str | None = None


class Answer(NamedTuple):
    """`version` is the number that the store gave to the value, where it tells one."""

    value: Any
    version: int | None = None


# The calls of one client. It yields None to skip a turn, and is sent each answer, or None after an error.
Script = Generator[Call | None, Answer | None, None]


@dataclass(frozen=True)
class DataSpec:
    """The data of a workload: `what` kind it is, and the `prefix` under which this run keeps it.

    `keys` are the objects, where they are known in advance; `given` is the first value of each.
    """

    what: str
    prefix: str
    placement: str = "failover"
    read_from: str = "leader"
    keys: tuple[str, ...] = ()
    given: dict[str, int] = field(default_factory=dict)
    clients: int = 0  # how many use it; 0 if unknown
    # In Unix seconds. Clients put it into names, so that a later run can open the same data.
    began: int = field(default_factory=lambda: int(time.time()), compare=False, repr=False)


class Place:
    """The node to which a client sends its next call; `placement` is one of PLACEMENTS."""

    def __init__(self, nodes: int, number: int, placement: str) -> None:
        self.nodes = nodes
        self.placement = placement
        self.at = number % nodes

    def next(self) -> int:
        if self.placement == "rotate":
            self.at = (self.at + 1) % self.nodes
        return self.at

    def failed(self) -> None:
        """Moves on to the next node after a bad answer, if the placement is failover."""
        if self.placement == "failover":
            self.at = (self.at + 1) % self.nodes
