"""Connections to the nodes of an SQL server, and which of the nodes is the primary."""

import asyncio
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from engine.clients import Failed, Unknown
from engine.clients.shared.following import Lookout
from engine.clients.shared.leadership import Answers, Claim, Leadership, Silence, successor
from engine.records.calls import DataSpec, Place

FIND_TIMEOUT = 1.0  # seconds to connect to a node, and as many for its answer whether it is the primary
T = TypeVar("T")
Rows = list[tuple[Any, ...]]
Key = tuple[int, bool]  # the number of a node, and whether the connection is only for reads


class SqlError(Exception):
    """An error that the server reported.

    `sure`: the statement, and its transaction, certainly did not happen.
    `mild`: only the transaction lost against another one; server and connection are fine.
    `no_table`: the statement's table does not exist.
    """

    def __init__(self, message: str, *, sure: bool, mild: bool = False, no_table: bool = False) -> None:
        super().__init__(message)
        self.sure = sure
        self.mild = mild
        self.no_table = no_table


class ConnectionLost(Exception):
    """The connection could not be made, or broke."""


class Connection(ABC):
    """A connection that commits each statement by itself."""

    @abstractmethod
    async def ask(self, query: str, *values: Any) -> Rows:
        """Runs a statement, and returns its rows. Raises SqlError or ConnectionLost."""

    @abstractmethod
    async def changed(self, query: str, *values: Any) -> int:
        """Runs a statement, and returns how many rows it changed. Raises SqlError or ConnectionLost."""

    @property
    @abstractmethod
    def is_open(self) -> bool:
        """Tells whether the library still considers the connection usable."""

    @property
    @abstractmethod
    def in_transaction(self) -> bool: ...

    @abstractmethod
    def cut(self) -> None:
        """Breaks the connection: a pending call raises ConnectionLost at once, and the server rolls back."""

    @abstractmethod
    def drop(self) -> None:
        """Closes the connection without telling the server. No call may be pending."""


class Replication(ABC, Generic[T]):
    """How one kind of server reports its progress. All methods raise SqlError or ConnectionLost."""

    @abstractmethod
    async def lineage(self, connection: Connection) -> str:
        """Returns an ID that differs between servers that are known not to be copies of each other."""

    async def make_current(self, connection: Connection) -> None:
        """In a group, makes the connection's reads wait for what other members have committed."""

    @abstractmethod
    async def position(self, primary: Connection) -> T:
        """Returns a replication position that lies after all of the primary's commits. Raises Unsupported."""

    @abstractmethod
    async def require(self, replica: Connection, goal: T) -> None:
        """Raises Behind, Unsupported or Failed unless the replica has applied everything up to `goal`."""


class GroupPlace(Place):
    """A client's place among the `members` of a group that all take writes.

    With failover and fewer clients than members, a client alternates between several until its first error.
    """

    def __init__(self, members: list[int], number: int, use: DataSpec) -> None:
        super().__init__(len(members), number, use.placement)
        self.members = members
        self.share = deque(range(number, len(members), use.clients or len(members)))

    def next(self) -> int:
        """Returns the number of the node for the client's next operation."""
        if self.share and self.placement == "failover":
            self.at = self.share[0]
            self.share.rotate()
        return self.members[super().next()]

    def failed(self) -> None:
        """Notes an error, after which the client no longer alternates between members."""
        self.share.clear()
        super().failed()


@dataclass(eq=False)
class Server:
    """One node."""

    name: str
    connect: Callable[[bool], Awaitable[Connection]]  # True: only for reads. Raises SqlError, ConnectionLost
    claim: Callable[[Connection], Awaitable[Claim]]


class PrimaryFinder:
    """Asks all nodes at once which one is the primary; clients that ask meanwhile share the answer."""

    def __init__(self, servers: list[Server], leadership: Leadership, replication: Replication[Any]) -> None:
        self.servers = servers
        self.leadership = leadership
        self.replication = replication
        self.lookout = Lookout(self.answers)
        self.asking: asyncio.Task[Answers] | None = None

    async def find(self, *, certain: bool = False) -> int:
        """Returns the number of the node that is likely, or certainly, the primary. Raises Failed."""
        decide = self.leadership.certain if certain else self.leadership.likely
        return self.number(decide(await self.answers()))

    def successor_of(self, primary: int) -> int:
        """Returns the node that is already known to have replaced this primary, or else the primary."""
        name = successor(self.lookout.latest() or {}, self.servers[primary].name)
        return primary if name is None else self.number(name)

    def number(self, name: str) -> int:
        return [server.name for server in self.servers].index(name)

    def place_at(self, name: str) -> Place:
        return Place(len(self.servers), self.number(name), "pinned")

    async def answers(self) -> Answers:
        """Returns each node's claim to be the primary. Concurrent callers share one round of questions."""
        if self.asking is None or self.asking.done():
            self.asking = asyncio.get_running_loop().create_task(self._ask_all())
        return await asyncio.shield(self.asking)

    async def _ask_all(self) -> Answers:
        answers = await asyncio.gather(*map(_ask_for_claim, self.servers))
        return {server.name: answer for server, answer in zip(self.servers, answers, strict=True)}


async def _ask_for_claim(server: Server) -> Claim | Silence:
    """Asks the server on a new connection whether it is the primary. Returns Silence if that fails."""
    connection = None
    try:
        async with asyncio.timeout(FIND_TIMEOUT):
            connection = await server.connect(True)  # a standby refuses some settings for writes
        deadline = asyncio.get_running_loop().call_later(FIND_TIMEOUT, connection.cut)
        try:
            return await server.claim(connection)
        finally:
            deadline.cancel()
    except (SqlError, ConnectionLost, TimeoutError) as error:
        return Silence(str(error) or "no answer in time")
    finally:
        if connection:
            connection.drop()


class Connections(ABC):
    """The connections of one client, of which one operation at a time uses one.

    No other operation ever uses the connection of one that was abandoned.
    """

    last = False  # whether they serve the final read
    current: Connection | None = None  # the one in use
    asked = ""  # the name of its node

    def begin(self) -> None:  # noqa: B027 - a single connection has nothing to reset
        """Resets the state of the last operation, before the next one starts."""

    @abstractmethod
    async def to_primary(self) -> Connection:
        """Returns the connection for writes. Raises Failed."""

    async def to_any_node(self) -> Connection:
        """Returns a connection for reads. Raises Failed."""
        return await self.to_primary()

    @abstractmethod
    def forget(self) -> None:
        """Takes note that the connection in use broke, or answered with an error that is not a conflict."""

    @abstractmethod
    def take_idle(self) -> "Connections":
        """Moves all but the connection in use to new Connections, for the next operation."""

    @abstractmethod
    def close(self) -> None: ...


class NodeConnections(Connections):
    """Connects to each node directly, and looks for the primary again after an error."""

    def __init__(
        self,
        finder: PrimaryFinder,
        place: Place,
        connections: dict[Key, Connection] | None = None,
        *,
        last: bool = False,
        group: GroupPlace | None = None,
        looks_out: bool = False,
    ) -> None:
        self.finder = finder
        self.last = last  # for the final read, which needs a primary that is beyond doubt and up to date
        self.group = group  # takes the place of the primary
        self.looks_out = looks_out  # moves to a new primary while the old one still answers
        self.place = place
        self.connections = connections or {}
        self.primary: int | None = None
        self.current_key: Key | None = None  # set already while it is being made
        self._has_moved = False  # in this operation

    def begin(self) -> None:
        self.current = self.current_key = None
        self._has_moved = False

    async def to_primary(self) -> Connection:
        if self.group:
            return await self._connect(self.group.next())
        if self.primary is None:
            self.primary = await self.finder.find(certain=self.last)
        elif self.looks_out:
            self.primary = self.finder.successor_of(self.primary)
        return await self._connect(self.primary)

    async def to_any_node(self) -> Connection:
        return await self._connect(self.place.next(), only_reads=True)

    async def _connect(self, node: int, *, only_reads: bool = False) -> Connection:
        """Returns the connection to the node, and opens it first if needed. Raises Failed."""
        key = self.current_key = (node, only_reads)
        self.asked = self.finder.servers[node].name
        if key not in self.connections:
            try:
                self.connections[key] = await self.finder.servers[node].connect(only_reads)
                if self.last:
                    self.current = self.connections[key]
                    await self.finder.replication.make_current(self.current)
            except (SqlError, ConnectionLost) as error:
                self.forget()
                raise Failed(str(error)) from None
        self.current = self.connections[key]
        return self.current

    def forget(self) -> None:
        """Closes the connection in use, and asks again which node is the primary."""
        self.primary = self.current = None
        self._move_on()
        if self.current_key is not None and (connection := self.connections.pop(self.current_key, None)):
            connection.drop()

    def take_idle(self) -> "Connections":
        idle = {key: connection for key, connection in self.connections.items() if key != self.current_key}
        self.connections = {
            key: connection for key, connection in self.connections.items() if key == self.current_key
        }
        self._move_on()
        return NodeConnections(
            self.finder, self.place, idle, last=self.last, group=self.group, looks_out=self.looks_out
        )

    def _move_on(self) -> None:
        """Moves the client on to another node after a failure, at most once for each operation."""
        if self._has_moved:  # an abandoned operation fails a second time when its connection is cut
            return
        self._has_moved = True
        self.place.failed()
        if self.group:
            self.group.failed()

    def close(self) -> None:
        for connection in self.connections.values():
            connection.drop()
        self.connections.clear()


async def run_at_node(
    finder: PrimaryFinder,
    name: str,
    act: Callable[[Connection], Awaitable[T]],
    *,
    only_reads: bool = False,
    current: bool = False,
) -> T:
    """Runs `act` on a new connection to the node. Raises Failed or Unknown.

    With `current`, its reads wait for what other members of a group have committed.
    """
    connections = NodeConnections(finder, finder.place_at(name), last=current)
    connections.primary = finder.number(name)

    async def run() -> T:
        return await act(await (connections.to_any_node() if only_reads else connections.to_primary()))

    task = asyncio.get_running_loop().create_task(run())
    try:
        return await asyncio.shield(task)
    except (SqlError, ConnectionLost) as error:
        raise Unknown(str(error)) from None
    finally:
        close_after(task, connections)


def close_after(task: "asyncio.Task[Any]", connections: Connections) -> None:
    """Ends `task` by cutting its connection, and closes `connections` when it is done.

    Closed earlier, a file descriptor could be another connection's while the task still waits for it. And a
    canceled task would first ask the server to cancel the query, and wait for that.
    """
    task.add_done_callback(lambda task: _close(task, connections))
    if connections.current:
        connections.current.cut()
    else:
        task.cancel()


def _close(task: "asyncio.Task[Any]", connections: Connections) -> None:
    connections.close()
    if not task.cancelled():
        task.exception()  # marks it as seen, or asyncio logs it
