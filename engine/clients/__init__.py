"""Clients: how a workload uses one kind of system.

A client's file is named like the kind of its target; its fields are its options. Workloads and clients share the
names of what a system can keep (`set`, `register`, …) and of the operations on it. A client never sends an operation
twice: retries would hide what the system did. Only the libraries in `application` retry, as they do for their users.
"""

import asyncio
import itertools
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import ClassVar

from engine import credentials, kinds
from engine.clients.shared.places import DataPlace
from engine.formats.json_object import Json
from engine.parameters import parameters
from engine.records.calls import COUNTER, Answer, Call, DataSpec, Place
from engine.registry import Registry
from engine.target import Target
from engine.target.connection import sealed
from engine.target.http import REQUESTS, seal_request
from engine.wire import NotSent, WireError
from engine.wire.closing import Closing

LIFETIME = 24 * 3600  # seconds after which a system deletes the data of a load process that died
EVERYTHING = frozenset(
    {
        "register",
        "cas-register",
        "kv",
        "set",
        "queue",
        "counter",
        "bank",
        "list-append",
        "rw-register",
    }
)


class Failed(Exception):
    """The operation certainly did not happen."""


class Unknown(Exception):
    """The operation may have happened, or may still happen."""


class Gone(Failed):
    """The leader answers that the workload's `container`, such as `stream` or `table`, does not exist."""

    def __init__(self, container: str) -> None:
        super().__init__(f"the {container} no longer exists")
        self.container = container


class Behind(Failed):
    """A replica reports that it has not yet applied all that its leader had."""


class Unsupported(Failed):
    """The system, or this login, can't read one node's own copy. Trying again does not help."""


def outcome(error: WireError) -> Failed | Unknown:
    """Returns Failed if a broken request was never sent, and otherwise Unknown: it may have happened."""
    return Failed(str(error)) if isinstance(error, NotSent) else Unknown(str(error))


@contextmanager
def changing_nothing() -> Iterator[None]:
    """Turns a lost or late answer into Failed, for a request that only reads and so has no effect."""
    try:
        yield
    except Unknown as unknown:
        raise Failed(str(unknown)) from None
    except asyncio.CancelledError:
        raise Failed("no answer in time") from None


def first_line(error: BaseException) -> str:
    """Returns the first line of the error's text, or else the name of its type."""
    return (str(error).strip().splitlines() or [type(error).__name__])[0]


class Session(Closing):
    """One client's connections. It runs one operation at a time, which may be canceled."""

    asked: str = ""  # the name of the node that got the last operation
    keys_read: int = 0  # the keys that its last reads have got one by one; the next call continues there

    @abstractmethod
    async def call(self, call: Call) -> Answer:
        """Performs one operation and returns its answer. Raises Failed or Unknown.

        If it is canceled before it can have changed anything, it raises Failed instead of CancelledError.
        """


@dataclass(eq=False)
class Dataset(ABC):
    """The data of one run in the system, under a prefix of its own."""

    target: Target
    use: DataSpec
    kept: str = field(default="", kw_only=True)  # why `remove` leaves the data; "" if it removes it
    # Client numbers for `prepare` and `remove`, so that each attempt begins at another node
    attempts: Iterator[int] = field(default_factory=itertools.count, init=False, repr=False)
    # Whether `_remove_abandoned` also deletes `kept` data, for which a later run calls it after LIFETIME
    _is_kept_by_record: ClassVar[bool] = False

    def follow(self, target: Target) -> None:
        """Makes future sessions use the nodes' new addresses in `target`."""
        self.target = target

    def place(self, number: int) -> Place:
        """Returns the choice of nodes to which the client `number` sends its operations."""
        return Place(len(self.target.nodes), number, self.use.placement)

    def pinned_to(self, node: str) -> Place:
        """Returns a choice of nodes that always picks this node."""
        names = [each.name for each in self.target.nodes]
        return Place(len(names), names.index(node), "pinned")

    def from_replicas(self, last: bool) -> bool:
        """Returns whether a session reads from replicas. The `last` session never does."""
        return self.use.read_from == "replicas" and not last

    @abstractmethod
    def session(self, number: int, *, last: bool = False) -> Session:
        """Returns a session for the client `number`. The `last` one reads the final state from the leader.

        Where it can't tell the leader from a deposed one, it raises Failed.
        """

    def leader_options(self) -> dict[str, str]:
        """Returns the connection options with which the probe finds this data's leader, as in {"queue": "a"}.

        It is called after `prepare`, and the kind must list these options. Empty if one leader has all data.
        """
        return {}

    async def serving(self) -> list[str]:
        """Returns the nodes that would answer this workload now, or [] if unknown. Raises Failed or Unknown."""
        return []

    async def holders(self) -> list[str]:
        """Returns the nodes that should have a copy of the data, with the leader. Raises Failed or Unknown."""
        return [node.name for node in self.target.nodes]

    async def other_shards(self) -> dict[str, "Dataset"]:
        """Returns a set on each shard, by a name such as `partition 1`. A shard with all the workload's data gets none.

        It is called after `prepare`, and `remove` deletes these sets too. Raises Failed or Unknown.
        """
        return {}

    async def replica(self, node: str) -> Session:
        """Returns a session that answers the final calls from this node's own copy, and changes no data.

        It is opened after all writes have ended. Raises Behind until the node reports that it has caught up,
        Unsupported, or else Failed or Unknown. `drain` lists the queue without emptying it, and `txn` only reads.
        """
        raise Unsupported("this client can't read a single replica")

    @abstractmethod
    async def prepare(self) -> None:
        """Sets up the data before the first session. It may be repeated. Raises Failed or Unknown."""

    @abstractmethod
    async def remove(self) -> None:
        """Deletes the run's data from the service. Raises Failed or Unknown."""

    async def _remove_abandoned(self, operations: int) -> None:
        """Deletes the data of a dead run that made at most `operations` calls. Needs no `prepare`."""
        await self.remove()

    def _can_update(self) -> bool:
        """Returns whether its sessions also write and read single keys beside a set. Queues have no keys."""
        return self.target.kind in REGISTRY.built_in() and kinds.facts_of(self.target.kind).workload == "set"

    def _reads_each_key(self) -> bool:
        """Returns whether a read of a set takes a request for each element.

        Then its sessions also answer a read of some elements, whose value is as in {"first": 3, "last": 10}.
        """
        return False

    def data_place(self) -> DataPlace:
        """Returns where the data is, so that a person can remove it if it stays behind."""
        return DataPlace(f"the keys that begin with `{self.use.prefix}`")


@dataclass(frozen=True)
class Client(ABC):
    keeps: ClassVar[frozenset[str]]
    replicas: ClassVar[str] = ""  # why it cannot read from replicas; "" if it can
    libraries: ClassVar[tuple[str, ...]] = ()  # modules that are imported before the setup's timeout begins
    redelivers: ClassVar[bool] = False  # its queues promise each message at least once, and no order
    _has_leases: ClassVar[bool] = False  # its locks expire. Otherwise they end with their session
    _usage_reader: ClassVar[str] = ""  # names its `Reader`: see `engine.clients.usage`
    _library: ClassVar[str] = ""  # names the `Library` of its test clients: see `engine.clients.application`

    @abstractmethod
    def open(self, target: Target, use: DataSpec) -> Dataset:
        """Returns a workload's dataset. `use.what` must be in `keeps`, and `why_not_supported` be empty."""

    def for_service(self, target: Target) -> "Client":
        """Returns this client with the options that it takes from the service's connection. Raises Refused."""
        return self

    def why_not_supported(self, use: DataSpec) -> str:
        """Returns why the client can't do what `use` asks, or "" if it can."""
        if use.what == "lock" and COUNTER in use.keys and not self._has_leases:
            return "This lock lasts as long as its session, so it has no lease to outlast. Remove stall."
        if use.read_from != "replicas":
            return ""
        if use.what == "queue" and not self.replicas:
            return "A dequeue changes the queue, so it can't be sent to a replica. Use read_from: leader."
        return self.replicas


REGISTRY: Registry[Client] = Registry(__name__, Client, "client", family="clients")  # type: ignore[type-abstract]  # the family's base


def sealed_options(options: Json) -> Json:
    """Seals the logins among a workload's client options, before it is known which client reads them.

    An option that a plug-in's client takes as plain text stays as it is.
    """
    found: Json = {}
    for name, value in options.items():
        if name == "password" and isinstance(value, str):
            found[name] = credentials.seal(value)
        elif name == "headers" and isinstance(value, dict):
            found[name] = value | {
                key: text for key, text in sealed(value).items() if text != str(value[key])
            }
        elif name in REQUESTS and isinstance(value, str):
            found[name] = seal_request(value)
    if options | found == options:
        return options
    plug_ins = (client for kind, client in REGISTRY if kind not in REGISTRY.built_in())
    plain = {each.name for client in plug_ins for each in parameters(client) if not each.secret}
    return options | {name: value for name, value in found.items() if name not in plain}
