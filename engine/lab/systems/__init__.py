"""The systems of the lab: each is one file that lays out its servers and tells when they serve."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import ClassVar, Protocol

from engine.formats.json_object import Json
from engine.lab.programs import Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.parameters import param
from engine.registry import Registry
from engine.target import TargetOptions


class ClusterServers(Protocol):
    """What a system needs of the cluster that runs it: its servers, and how to start and await them."""

    site: Site
    servers: list[Server]

    @property
    def nodes(self) -> list[Server]:
        """The servers that clients use."""

    def group(self, name: str) -> list[Server]: ...

    def launch(self, servers: Iterable[Server]) -> None: ...

    def wait(self, condition: Callable[[], bool] | None = None) -> None:
        """Waits for the condition, or for `System.ready`; raises CannotRun."""


@dataclass(frozen=True)
class System(ABC):
    """`kinds` names the probe for each group of servers; "" is the group that clients use."""

    kinds: ClassVar[Mapping[str, str]]
    needs: ClassVar[tuple[Program, ...]]
    linked: ClassVar[str]  # between whom link proxies are, in words
    depends: ClassVar[Mapping[str, tuple[str, ...]]] = {}  # by group: the groups that it needs to do its work
    stateless: ClassVar[tuple[str, ...]] = ()  # the groups that keep no data beyond that of a test

    nodes: int = param(3, help="how many nodes", least=1, most=9)

    @property
    def seats(self) -> int:
        """The number of places that the system needs."""
        return self.nodes

    @property
    def names(self) -> list[str]:
        return [f"n{i + 1}" for i in range(self.nodes)]

    @classmethod
    def missing(cls) -> list[Program]:
        """The programs that this machine lacks."""
        return [program for program in cls.needs if not program.find()]

    @abstractmethod
    def lay_out(self, site: Site) -> list[Server]:
        """Makes directories and configuration of the servers; raises CannotRun where a program is missing."""

    def connection(self, site: Site, group: str) -> Json:
        """How clients reach a group of servers, as `engine.target.connection` has it."""
        return {}

    def described(self, site: Site, name: str, group: str) -> TargetOptions:
        """Returns further keys for the document of a group, such as its journeys. `name` is that of the cluster."""
        return {}

    def form(self, cluster: ClusterServers) -> None:
        """Starts the servers and waits until they serve."""
        cluster.launch(cluster.servers)
        cluster.wait()

    @abstractmethod
    def ready(self, cluster: ClusterServers) -> bool:
        """Returns whether all servers of the system are up and serve."""


REGISTRY: Registry[System] = Registry("engine.lab.systems", System, "system", part="lab", of_stores=True)  # type: ignore[type-abstract]  # the family's base
