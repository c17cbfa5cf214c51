"""What the engine asks of a failover manager."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar, NamedTuple, Self

from engine import kinds
from engine.formats.json_object import Json
from engine.host.managers.failover import Failover as Starter
from engine.kinds import Failover, Finding, Remedy, Safeguard
from engine.target import Node, Target
from engine.target.capabilities import Captured, ReadBack
from engine.target.connected import Connected
from engine.target.connection import Connection


class Elector(NamedTuple):
    """A part of a manager that calls the nodes, as one node sees it."""

    id: str
    host: str  # of the elector's end of its connection
    port: int
    silent_for: float  # seconds since its last request, at most
    with_clients: bool  # chaosboard's own requests come from the same host
    with_node: bool  # another node of the service is on that host


class Listing(NamedTuple):
    """The members of a cluster, as its manager lists them. All of it comes from a server, so it is untrusted."""

    cluster_name: str
    names: dict[str, str]  # of the members, by the address for clients
    urls: list[str]  # of the manager's API, as `Connection.manager` has them
    note: str = ""


class Identity(NamedTuple):
    """What a manager's API says of the one server that it runs."""

    name: str
    scope: str  # the name of the cluster
    system: str  # tells clusters of the same name apart
    host: str
    port: int


class Quorum(NamedTuple):
    members: int
    setting: str = ""  # that asks for more than a majority


class Demotion(NamedTuple):
    text: str = ""  # a clause that says what happened; empty if there was nothing to wait for
    is_forced: bool = False  # the manager did not demote the node, so chaosboard did


@dataclass(frozen=True)
class Demoter(Connected, ABC):
    """Waits until a manager has demoted a node that returned with its unchanged command, as a second leader.

    Its methods raise EngineError, or ImportError on a host without a client.
    """

    @abstractmethod
    def watches(self, address: str) -> bool: ...

    @abstractmethod
    def settle(self, own: str, names: Mapping[str, Sequence[str]]) -> Demotion:
        """Returns once the server at `own` is not a second leader. `names` has the names of each server's address."""


@dataclass(frozen=True)
class Switchover(ABC):
    """Moves the leader through a manager. `captured` has what `Manager.capture` returned. Methods raise EngineError."""

    captured: Captured

    @abstractmethod
    def leader(self) -> str:
        """Returns the name or address of the node that the manager calls the leader now."""

    @abstractmethod
    def hand_over(self) -> str:
        """Asks for the switchover, and returns the new leader."""

    @abstractmethod
    def successor(self) -> str:
        """Returns the new leader, or "" while the former one still leads."""

    def hand_back(self) -> None:
        """Asks for the former leader again. A manager that can't do that refuses `back` in `capture`."""
        raise NotImplementedError

    @abstractmethod
    def led(self) -> ReadBack:
        """Returns whether the cluster has one leader, which the former one follows."""


@dataclass(frozen=True)
class Manager(ABC):
    """Replaces a failed leader. In each method, `pids` are the node's processes on this host, the main one first."""

    label: ClassVar[str] = ""  # the name of the product, which a run stores as the `setup` of its nodes
    manages: ClassVar[str] = ""  # the kind of service
    rank: ClassVar[int] = 2  # until a node has been asked, the manager with the lowest rank is assumed
    # An SQL condition that is true on the servers that it manages, and that every user may ask for.
    condition: ClassVar[str] = "false"
    is_operator: ClassVar[bool] = False  # its members are pods, which only the Kubernetes API lists
    status_port: ClassVar[int] = 0  # of its `processes`, which both its operator and the kubelet call
    parameters_at: ClassVar[str] = ""  # where the server's own settings are changed, if not on each node

    # As in `Kind`, whose own entries come after these
    admin_page: ClassVar[bytes] = b""
    auxiliary_ports: ClassVar[Mapping[str, tuple[int, ...]]] = {}
    settings: ClassVar[tuple[str, ...]] = ()
    safeguards: ClassVar[tuple[Safeguard, ...]] = ()
    advice: ClassVar[Mapping[Finding, Remedy]] = {}

    starter: ClassVar[type[Starter] | None] = None  # if it alone may start a server
    demoter: ClassVar[type[Demoter] | None] = None  # if it demotes a former leader that has returned
    demotes_within: ClassVar[float] = 0.0  # seconds for which it may leave two leaders
    demotion_fix: ClassVar[str] = ""  # what to do if it has not demoted a former leader
    when_detached: ClassVar[str] = ""  # a clause that says what it does to a replica that was detached

    @classmethod
    def for_kind(cls, facts: kinds.Kind) -> Self | None:
        """Returns the manager if a service of this kind can have it."""
        return cls() if isinstance(facts, kinds.REGISTRY.get(cls.manages)) else None

    @property
    @abstractmethod
    def coordinator(self) -> str:
        """Returns the name that plans and reports use for the programs that this manager needs to elect a leader."""

    def is_named_by(self, connection: Connection) -> bool:
        """Returns whether the connection alone shows that the service has this manager."""
        return False

    def is_coordinator(self, service: Target) -> bool:
        """Returns whether this dependency of the store is what the manager needs to elect a leader."""
        return False

    def quorum(self, members: int, settings: Mapping[str, str]) -> Quorum:
        """Returns how many of the coordinator's members a failover needs."""
        return Quorum(members // 2 + 1)

    async def members(self, node: Node, hosts: Sequence[str], cluster_name: str) -> Listing | None:
        """Lists the members of the node's cluster, or returns None if the manager is not found. `hosts` are those that
        the server may run on.

        This method and the next two may raise the errors of a malformed answer, such as KeyError.
        """
        return None

    async def members_at(self, url: str, connection: Connection) -> Listing | None:
        """Lists the members through the manager's API at this URL, or returns None if another web server is there."""
        return None

    async def identity(
        self, url: str, connection: Connection, addresses: Collection[str], port: int
    ) -> Identity | None:
        """Returns what the manager's API at this URL says of its server, or None if it is no such API. Its peers know it
        at one of `addresses`, or by its `port`.
        """
        return None

    async def read_settings(self, node: Node, pids: Sequence[int] = ()) -> Json:
        """Returns the manager's settings. Without a `condition`, it returns nothing for a node that it doesn't manage.

        Raises EngineError, or the errors of the store's client.
        """
        return {}

    @abstractmethod
    def failover(self, settings: Json, *, survives: bool = False) -> Failover:
        """Returns how long a failover may take. Defaults stand in for the settings that were not read.

        The manager `survives` if the failure ends only the server beside it.
        """

    def failover_when_cut_off(self, settings: Json) -> Failover:
        """Returns how long a failover may take if the leader still runs, but is cut off or silent."""
        return self.failover(settings)

    def processes(self, pids: Sequence[int]) -> list[int]:
        """Returns the manager's processes that serve only this node."""
        return []

    def coordinators(self, pids: Sequence[int]) -> list[str]:
        """Returns the addresses at which the manager of this node keeps or checks the leader's lock."""
        return []

    def electors(self, node: Node) -> list[Elector]:
        """Returns the manager's parts that call the node. Raises Unreachable, or Refused if the node hides them."""
        return []

    def rehearse_switchover(self, node: Node) -> None:  # noqa: B027 - most managers have nothing to check
        """Raises Refused if it manages the node, and chaosboard lacks a right for `switchover`."""

    def capture(
        self,
        node: Node,
        peers: Sequence[Node] = (),
        pids: Sequence[int] = (),
        to: str = "",
        back: bool = False,
    ) -> Captured:
        """Returns what `switchover` needs, or nothing if the store must move its leader itself. Raises Refused."""
        return {}

    def switchover(self, captured: Captured) -> Switchover | None:
        """Returns the switchover for `captured`, or None unless this manager's `capture` gave it."""
        return None
