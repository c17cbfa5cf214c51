"""Workloads: what the clients of a service do during a run, and the checkers for their history."""

from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import TYPE_CHECKING, Any, ClassVar

from engine.formats import units
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.parameters import param
from engine.records.calls import AS_APPLICATION, CONNECT, PLACEMENTS, READ_FROM, Call, DataSpec, Script
from engine.registry import Registry

if TYPE_CHECKING:
    from engine.history import History, Op

Counts = dict[str, int | None]


@dataclass(frozen=True)
class Workload(ABC):
    """The base of all workloads."""

    clients: int = param(4, help="Number of clients.", least=1, most=1000)
    rate: float = param(
        100.0, unit="rate", help="Operations per second, summed over all clients.", least=0.1, most=20_000
    )
    timeout: float = param(2.0, unit="duration", help="Timeout of each operation.", least=0.001, most=60)
    placement: str = param(
        "failover",
        choices=PLACEMENTS,
        help="failover: change the node after an error; rotate: change it with each operation; pinned: never change it.",
    )
    read_from: str = param(
        "leader",
        choices=READ_FROM,
        help=(
            "Which nodes to read from. "
            "Replicas can return stale data, which fails the run only if you expect linearizability."
        ),
    )
    connect: str = param(
        "nodes",
        choices=CONNECT,
        kw_only=True,
        help=(
            "nodes: chaosboard's own clients look for the leader. "
            "application: the store's usual library writes through your application's URL."
        ),
    )
    client: Json = param({}, help="Client options, for example {isolation: serializable} or {wait: 1}.")

    title: ClassVar[str] = ""  # on pages; by default its name with spaces and a capital letter
    keeps: ClassVar[str]  # the kind of data that a client of the service must support
    checkers: ClassVar[tuple[str, ...]]  # their names, the most important one first
    tells_lost: ClassVar[bool] = False  # do its counts include lost writes?

    @property
    def chooses_nodes(self) -> bool:
        """Returns whether the workload's clients connect to particular nodes, and not to an entry address."""
        return self.placement != "failover" or self.read_from != "leader"

    @property
    def connects_as_application(self) -> bool:
        return self.connect == AS_APPLICATION

    @abstractmethod
    def action(self) -> str:
        """Returns a verb phrase for what its clients do, such as `add elements to a set`."""

    @abstractmethod
    def calls(self, dice: Random) -> Iterator[Call]:
        """Yields an endless sequence of calls, which the clients share."""

    def script(self, client: int) -> Script | None:
        """Returns one client's endless calls, if they depend on its answers. With None it uses `calls`."""
        return None

    def with_redelivery(self) -> "Workload":
        """Returns this workload for a service that may deliver a message twice, and out of order."""
        return self

    def final_calls(self) -> list[Call]:
        """Returns the reads to make after all other calls. Each is repeated until it is answered."""
        return []

    def is_write(self, call: Call) -> bool:
        return call.f not in ("read", "get", "dequeue", "drain")

    def read_of(self, write: Call) -> Call | None:
        """Returns a call whose answer shows the acknowledged `write`, or None if there is none."""
        return next((call for call in self.final_calls() if call.key == write.key), None)

    def shows(self, write: Call, answer: Any) -> bool:
        """Returns whether `answer`, the result of `read_of(write)`, has what was written. No other client is active."""
        return answer is not None

    def objects(self) -> tuple[str, ...]:
        """Returns the keys of the objects, or nothing if they are not known in advance."""
        return ()

    def initial_values(self) -> dict[str, int]:
        return {}

    def line(self) -> str:
        """Describes the workload in one line: its clients, what they do, and their rate."""
        where = "" if self.read_from == "leader" else ", reading from replicas"
        return f"{count(self.clients, 'client')} {self.action()}, {units.show(self.rate, 'rate')}{where}"

    def data_spec(self, prefix: str) -> DataSpec:
        """Describes the workload's data. `prefix` keeps that of this run apart from all other data."""
        return DataSpec(
            self.keeps,
            prefix,
            placement=self.placement,
            read_from=self.read_from,
            keys=self.objects(),
            given=self.initial_values(),
            clients=self.clients,
        )

    def lost_writes(self, history: "History") -> "list[Op]":
        """Returns the writes that `counts` calls lost, or none if they are not known one by one."""
        return []

    def overwritten(self, history: "History") -> int:
        """Counts the acknowledged writes that the last reads can't show, since later ones replaced them."""
        return 0

    @abstractmethod
    def counts(self, history: "History") -> Counts:
        """Counts the attempted, acknowledged, failed, unknown, read_back and lost changes; None if unknown."""


REGISTRY: Registry[Workload] = Registry(__name__, Workload, "workload", family="workloads")  # type: ignore[type-abstract]  # the family's base
