"""Probes check nodes. They change nothing there, except for writes of one key that carries `MARK`."""

import math
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple

from engine.formats.json_object import Json
from engine.kinds import REGISTRY as KINDS
from engine.kinds import Failover
from engine.parameters import param
from engine.records.samples import Status
from engine.registry import Registry
from engine.target import Node, Target, normalize_address
from engine.target.connection import Connection
from engine.target.followers import Follower
from engine.wire import Overload, WireError

MARK = "chaosboard"


class Reading(NamedTuple):
    """The result of one check."""

    ok: bool
    error: str = ""  # in words
    why: Status = Status.BAD  # the status if it is not ok
    by: str = ""  # the server that answered behind a load balancer, if the answer names it
    took: int = 0  # ns from the request to the last byte of the answer, if the probe measures it

    @property
    def status(self) -> Status:
        return Status.OK if self.ok else self.why


GOOD = Reading(True)


# what reading one may raise
ODD_ANSWER = (ArithmeticError, AttributeError, LookupError, TypeError, ValueError)


def unanswered(error: WireError | OSError) -> Reading:
    return Reading(False, str(error), Status.OVERLOAD if isinstance(error, Overload) else Status.CONNECTION)


def untested_reading(why: str) -> Reading:
    """Returns the reading of a check that could not be made. The node is neither up nor down."""
    return Reading(False, why, Status.UNTESTED)


def too_late(timeout: float) -> Reading:
    return Reading(False, f"no answer within {timeout:g} s", Status.TIMEOUT)


class View(NamedTuple):
    """What a node says of itself and of the leader, by the system's own ids and not by node names."""

    me: str
    leader: str | None
    term: int | None = None  # of the leader, in systems that count terms
    position: int | None = None  # in the replicated log, in bytes, if the system reports it
    log: str = ""  # the file that `position` is in, where the log consists of several
    follows: bool = False  # it replicates, though `leader` may be unknown or an address that no node has
    behind: str = ""  # why it has not caught up with its leader, if the system says so
    is_delayed: bool = False  # it applies changes late on purpose
    has_copy: bool = True  # of the topic, stream, queue or index that `leader` is about


class Session(ABC):
    """Checks one node, over connections that it keeps."""

    @abstractmethod
    async def look(self) -> Reading:
        """Checks the node. Never raises: errors are readings. The caller sets the timeout."""

    def explain(self, reading: Reading) -> Reading:
        """Returns the reading of a failed check, with its cause if the session knows more."""
        return reading

    def sampled_at(self) -> int | None:
        """Returns when the stored measurements that the last check read were taken, in monotonic ns."""
        return None

    async def version(self) -> str:
        """Returns product and version, as in `Valkey 9.1.2`, or "" if unknown. Raises WireError."""
        return ""

    async def cluster(self) -> str:
        """Returns a text that all members of the node's cluster share, or "". Raises WireError."""
        return ""

    async def advertised(self) -> list[str]:
        """Returns the `host:port` of all nodes, as this one tells its clients. Raises WireError."""
        return []

    async def failover(self) -> Failover | None:
        """Returns how long a failover may take by the node's settings, or None. Raises WireError."""
        return None

    async def failover_when_cut_off(self) -> Failover | None:
        """Returns how long a failover may take if the leader keeps running behind a partition."""
        return await self.failover()

    async def _follower(self) -> Follower:
        """Returns which kind of follower the node is while another one is the leader. Raises WireError."""
        return Follower()

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        """Yields the node's settings by name, in parts. After an error, the earlier parts still count.

        `names` are those that the kind lists. The run drops all others, except for `kinds.SETUP`.
        """
        yield {}

    @abstractmethod
    async def close(self) -> None: ...


class Leads(ABC):
    """A session with a system that has a leader."""

    @abstractmethod
    async def view(self) -> View:
        """Asks the node who it is and who leads. Raises WireError if it does not answer."""


class Leadership(NamedTuple):
    """How the leader of a service is watched."""

    every: float = 0.0  # the least seconds between two questions to a node during a run
    overlap: float = 0.0  # seconds for which a deposed leader may still claim the role, if terms are unknown


def nodes_param() -> Any:
    """Declares a probe's parameter `nodes`: whether any node or all of them must respond."""
    return param("any", choices=("any", "all"), help="Nodes that must respond for the service to be up.")


@dataclass(frozen=True)
class Probe(ABC):
    leads: ClassVar[bool] = False  # sessions also are `Leads`
    # A leader that is cut off from the majority can't acknowledge writes, so its stale claim does no harm.
    needs_quorum: ClassVar[bool] = False
    _entry_needs_leader: ClassVar[bool] = False  # clients can't write if their address leads to a follower
    _has_lasting_leader: ClassVar[bool] = True  # False if only a topic or queue of a run has one
    # As the facts of a kind with these names, for a plug-in that has no kind.
    programs: ClassVar[tuple[str, ...]] = ()
    ports: ClassVar[tuple[int, ...]] = ()
    libraries: ClassVar[
        tuple[str, ...]
    ] = ()  # modules that are imported before the first check's timeout begins
    connects: ClassVar[bool] = True  # to the node's address
    _leaves_work: ClassVar[bool] = True  # a check that timed out may still wait at the node
    _delays_shutdown: ClassVar[bool] = False  # a server that shuts down may wait for an idle connection
    indirect: ClassVar[bool] = False  # it shows that the service runs, not what its users get
    is_kind: ClassVar[bool] = True  # a service can be of this kind, so the probe needs no parameters
    usual_every: ClassVar[float] = 0.1  # seconds, where an experiment gives none
    usual_timeout: ClassVar[float] = 1.0  # likewise

    def __init_subclass__(cls) -> None:
        """Gives a built-in probe the programs and ports of its kind."""
        name = REGISTRY.name_of(cls)
        if REGISTRY.modules.get(name) == cls.__module__ and name in KINDS.built_in():
            cls.programs, cls.ports = KINDS.get(name).programs, KINDS.get(name).ports

    @classmethod
    def leadership(cls, connection: Connection) -> Leadership | None:
        """Returns how to watch the leader, or None if the probe can't find it with this connection."""
        return Leadership(overlap=math.inf if cls.needs_quorum else 0.0) if cls.leads else None

    @property
    def needs_port(self) -> bool:
        """Returns whether the probe needs a node's address to check it."""
        return self.connects

    @property
    def per_node(self) -> bool:
        """Returns whether each node is checked. If not, one check counts for all nodes."""
        return True

    @property
    def joins(self) -> str:
        """Returns `any` if one healthy node makes the service healthy, or `all` if every node must be."""
        return str(getattr(self, "nodes", "any"))

    def reach(self) -> "Probe":
        """Returns a variant of the probe that passes if the system answers at all, in whatever state."""
        return self

    def line(self, connection: Connection) -> str:
        """Describes one check in a few words and without secrets, as in `GET /books`, or returns ""."""
        return ""

    @abstractmethod
    def session(self, node: Node) -> Session: ...


REGISTRY: Registry[Probe] = Registry("engine.probes", Probe, "probe", family="probes")  # type: ignore[type-abstract]  # the family's base
__all__ = [
    "GOOD",
    "MARK",
    "ODD_ANSWER",
    "REGISTRY",
    "Leadership",
    "Leads",
    "Probe",
    "Reading",
    "Session",
    "View",
    "kinds",
    "leadership_of",
    "nodes_param",
    "normalize_address",
    "too_late",
    "unanswered",
    "untested_reading",
    "usual_for",
]


def kinds() -> list[str]:
    """Returns the names of all kinds of service."""
    return sorted({*KINDS.names(), *(name for name, probe in REGISTRY if probe.is_kind)})


def leadership_of(service: Target) -> Leadership | None:
    """Returns how to watch the service's leader, or None if its probe can't find one."""
    return REGISTRY.get(service.kind).leadership(service.connection) if service.kind in REGISTRY else None


def usual_for(kind: str) -> str:
    """Returns the name of the probe that checks a service of this kind by default."""
    return kind if kind in REGISTRY and REGISTRY.get(kind).is_kind else "tcp"
