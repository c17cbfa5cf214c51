"""Capabilities: what a driver can do to a node. A driver offers a capability by having its methods.

`captured` is a JSON mapping with all that a capability needs to act and to undo. It is stored in the undo record
before the driver acts, and another process may use it, on another day.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol, TypedDict, runtime_checkable

from engine.formats.json_object import Json
from engine.target import Node
from engine.target._driver_reports import Captured as Captured
from engine.target._driver_reports import Delayed as Delayed
from engine.target._driver_reports import Effect as Effect
from engine.target._driver_reports import ReadBack as ReadBack
from engine.target._driver_reports import Usage as Usage
from engine.target._network_capabilities import Calls as Calls
from engine.target._network_capabilities import CountsLink as CountsLink
from engine.target._network_capabilities import CountsPackets as CountsPackets
from engine.target._network_capabilities import CutsCoordinator as CutsCoordinator
from engine.target._network_capabilities import Enclose as Enclose
from engine.target._network_capabilities import Filter as Filter
from engine.target._network_capabilities import Network as Network
from engine.target._network_capabilities import Packets as Packets
from engine.target._network_capabilities import Queueing as Queueing
from engine.target._network_capabilities import Redirect as Redirect
from engine.target._network_capabilities import Shaping as Shaping


class ActionCall(TypedDict):
    """A call of a third-party function, as in a Chaos Toolkit extension."""

    function: str  # module.name
    arguments: Json


@dataclass(frozen=True)
class Either:
    """Several capabilities of which one is enough; the first that a driver offers is used."""

    ways: tuple[type | tuple[type, ...], ...]


Needs = type | tuple[type, ...] | Either  # a tuple: one driver must offer all of them


def ways_of(needs: Needs) -> list[tuple[type, ...]]:
    """Returns the alternative sets of capabilities, any one of which meets `needs`."""
    ways = needs.ways if isinstance(needs, Either) else (needs,)
    return [way if isinstance(way, tuple) else (way,) for way in ways]


@runtime_checkable
class Metered(Protocol):
    """Read what a node uses under the limits of Limit; None where it has no control group now."""

    def usage(self, captured: Captured, mark: str) -> Usage | None: ...


@runtime_checkable
class Revive(Protocol):
    """Start a node again that has ended under a fault which was not meant to end it.

    `capture_life` returns what `start` and `works` of Restart need.
    """

    def capture_life(self, node: Node) -> Captured: ...


@runtime_checkable
class Kill(Protocol):
    """End a node by a signal, and start it again."""

    def capture(self, node: Node) -> Captured: ...
    def signal(self, captured: Captured, signal: str) -> None: ...
    def start(self, node: Node, captured: Captured) -> None: ...
    def running(self, node: Node, captured: Captured) -> ReadBack: ...
    def works(self, node: Node, captured: Captured) -> ReadBack: ...


@runtime_checkable
class Crash(Protocol):
    """Signal a container that its kubelet starts again, so that nothing is to be rolled back on this host."""

    def crash(self, signal: str) -> None: ...


@runtime_checkable
class KeepDown(Protocol):
    """Keep a node that was killed from being started again by its supervisor.

    `keep_down` does so as long as `alive()`, in a process of its own that may be killed. `let_restart` comes after it,
    before `start`.
    """

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None: ...
    def let_restart(self, captured: Captured) -> None: ...


@runtime_checkable
class Pause(Protocol):
    """Freeze the processes of a node, and let them go on."""

    def capture(self, node: Node) -> Captured: ...
    def pause(self, captured: Captured) -> None: ...
    def unpause(self, captured: Captured) -> None: ...
    def unpaused(self, captured: Captured) -> ReadBack: ...


@runtime_checkable
class Freeze(Protocol):
    """Pause a node through an actor, which runs `freeze` as long as `alive()`. `pause` then only waits for it."""

    def freeze(self, captured: Captured, alive: Callable[[], bool]) -> None: ...


@runtime_checkable
class Restart(Protocol):
    """Stop a node gracefully, after `grace` seconds by force, and start it again."""

    def capture(self, node: Node) -> Captured: ...
    def stop(self, captured: Captured, grace: float) -> None: ...
    def start(self, node: Node, captured: Captured) -> None: ...
    def running(self, node: Node, captured: Captured) -> ReadBack: ...
    def works(self, node: Node, captured: Captured) -> ReadBack: ...


@runtime_checkable
class Host(Protocol):
    """The node runs on this host, so that its files, mounts and processes can be reached."""

    def host(self) -> str: ...


@runtime_checkable
class Family(Protocol):
    """The node consists of processes of this host: the main one first, then its descendants."""

    def capture(self, node: Node) -> Captured: ...
    def family(self, captured: Captured) -> list[dict[str, int]]: ...


@runtime_checkable
class Contained(Protocol):
    """The node is a container of this host: its processes and the control groups that limit it are reached from here."""

    def capture(self, node: Node) -> Captured: ...
    def family(self, captured: Captured) -> list[dict[str, int]]: ...
    def groups(self, captured: Captured) -> list[str]: ...


@runtime_checkable
class Process(Protocol):
    """The node consists of processes of this host, among others: see Host and Family."""

    def host(self) -> str: ...
    def capture(self, node: Node) -> Captured: ...
    def family(self, captured: Captured) -> list[dict[str, int]]: ...


@runtime_checkable
class Pids(Protocol):
    """The node's processes are visible on this host, the main one first; they are only inspected."""

    def pids(self, node: Node) -> list[int]: ...


@runtime_checkable
class Wrap(Protocol):
    """Restart a node with changed environment variables, or with a command before its own.

    In `environ`, None removes a variable. `start`, as in Restart, starts the node as it was.
    """

    def capture(self, node: Node) -> Captured: ...
    def stop(self, captured: Captured, grace: float) -> None: ...
    def start(self, node: Node, captured: Captured) -> None: ...
    def start_in(
        self, node: Node, captured: Captured, environ: Mapping[str, str | None], before: Sequence[str]
    ) -> None: ...
    def running(self, node: Node, captured: Captured) -> ReadBack: ...


@runtime_checkable
class Limit(Protocol):
    """Limit the processor time or memory of a node.

    `cpu` is in processors (0.2 is a fifth of one), `memory` in bytes; None leaves the limit as it is.
    """

    def capture_limits(self, node: Node) -> Captured: ...
    def limit(self, captured: Captured, mark: str, cpu: float | None, memory: int | None) -> None: ...
    def unlimit(self, captured: Captured, mark: str) -> None: ...
    def unlimited(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Isolate(Protocol):
    """Disconnect a node from all its networks, and connect it again."""

    def capture_networks(self, node: Node) -> Captured: ...
    def isolate(self, captured: Captured, mark: str) -> None: ...
    def rejoin(self, captured: Captured, mark: str) -> None: ...
    def rejoined(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Evict(Protocol):
    """Ask the cluster to evict a node, as for maintenance, which it may refuse; then wait for the replacement."""

    def capture(self, node: Node) -> Captured: ...
    def evict(self, captured: Captured) -> None: ...
    def start(self, node: Node, captured: Captured) -> None: ...
    def running(self, node: Node, captured: Captured) -> ReadBack: ...


@runtime_checkable
class Delete(Protocol):
    """Ask the cluster to delete a node with its own hooks and grace period, and wait for the replacement."""

    def capture(self, node: Node) -> Captured: ...
    def delete(self, captured: Captured) -> None: ...
    def has_stop_hook(self, node: Node) -> bool: ...
    def start(self, node: Node, captured: Captured) -> None: ...
    def running(self, node: Node, captured: Captured) -> ReadBack: ...


@runtime_checkable
class Scale(Protocol):
    """Change the number of replicas to which a node belongs, and restore it."""

    def capture_scale(self, node: Node) -> Captured: ...
    def scale(self, captured: Captured, mark: str, replicas: int, until: float) -> None: ...
    def unscale(self, captured: Captured, mark: str) -> None: ...
    def unscaled(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Cordon(Protocol):
    """Keep new pods off the machine of a node; `drain` also evicts those that run there."""

    def capture_cordon(self, node: Node, drain: bool) -> Captured: ...
    def cordon(self, captured: Captured, mark: str, until: float) -> None: ...
    def uncordon(self, captured: Captured, mark: str) -> None: ...
    def uncordoned(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Exec(Protocol):
    """Run a command inside a node, and later `undo`, the command that reverts it; each for at most `seconds`."""

    def capture_exec(self, node: Node) -> Captured: ...
    def execute(
        self, captured: Captured, mark: str, command: Sequence[str], undo: Sequence[str], seconds: float
    ) -> str: ...
    def unexecute(self, captured: Captured, mark: str, undo: Sequence[str], seconds: float) -> None: ...
    def unexecuted(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Shell(Protocol):
    """Find and signal processes by the shell of a container. `matching` is None where its pod was replaced."""

    def matching(self, captured: Captured, text: str) -> list[int] | None: ...
    def signal_within(self, captured: Captured, pids: Sequence[int], signal: str) -> None: ...


@runtime_checkable
class Apply(Protocol):
    """Have the cluster's own chaos operator inject a fault; `resource` is {kind, spec}, without selector and end."""

    def capture_resource(self, node: Node, resource: Mapping[str, Any]) -> Captured: ...
    def apply(self, captured: Captured, mark: str, until: float) -> None: ...
    def withdraw(self, captured: Captured, mark: str) -> None: ...
    def withdrawn(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Lead(Protocol):
    """Transfer the leadership of a service to another node.

    `to` is the name of the new leader ("": any node); `back` says that `hand_back` will be called later. `settle`
    completes or reverts a transfer that was interrupted, in any process.
    """

    def capture_lead(self, node: Node, to: str, back: bool) -> Captured: ...
    def hand_over(self, captured: Captured) -> str: ...
    def settle(self, captured: Captured) -> None: ...
    def hand_back(self, captured: Captured) -> None: ...
    def led(self, captured: Captured) -> ReadBack: ...


@dataclass(frozen=True)
class Server:
    """What the server behind an address says of itself."""

    place: str  # its own host and port, as far as it tells them
    id: str  # differs between the servers of a cluster, and may change at a restart
    uptime: float  # seconds
    takes_writes: bool
    keeps_place: bool = False  # its standby starts with the same disk and address, as in Cloud SQL


@runtime_checkable
class Identify(Protocol):
    """Ask which server answers at a node's address, over a new connection. Raises EngineError without an answer."""

    def identify(self, node: Node) -> Server: ...


@runtime_checkable
class Members(Protocol):
    """Add a member to a service that never starts, and remove it."""

    def capture_members(self, node: Node) -> Captured: ...
    def add_member(self, captured: Captured, mark: str) -> None: ...
    def remove_member(self, captured: Captured, mark: str) -> None: ...
    def removed(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Follow(Protocol):
    """Detach a replica from its primary, and attach it again."""

    def capture_following(self, node: Node) -> Captured: ...
    def detach(self, captured: Captured) -> str: ...
    def attach(self, captured: Captured) -> None: ...
    def follows(self, captured: Captured) -> ReadBack: ...


@runtime_checkable
class Lock(Protocol):
    """Make the writes to a store wait. `hold_lock` does so as long as `alive()`, in a process that may be killed."""

    def capture_lock(self, node: Node, table: str, database: str) -> Captured: ...
    def hold_lock(
        self, captured: Captured, mark: str, alive: Callable[[], bool], ready: Callable[[], None]
    ) -> None: ...
    def is_locked(self, captured: Captured, mark: str) -> bool: ...
    def unlock(self, captured: Captured, mark: str) -> None: ...


@runtime_checkable
class Sessions(Protocol):
    """Make the new sessions of a store's user read-only, and end sessions by the ids that `sessions` gives."""

    def offers_tls(self, node: Node) -> bool: ...
    def capture_sessions(self, node: Node, user: str, database: str) -> Captured: ...
    def set_read_only(self, captured: Captured, *, on: bool) -> None: ...
    def is_read_only(self, captured: Captured) -> bool: ...
    def sessions(self, captured: Captured) -> list[str]: ...
    def end_sessions(self, captured: Captured, sessions: Sequence[str]) -> None: ...


@runtime_checkable
class Act(Protocol):
    """Call third-party functions by name.

    `capture_act` raises Refused where one of the calls is impossible. `look` returns whether the function's result is
    within the tolerance, and the result.
    """

    def capture_act(self, node: Node, calls: Sequence[ActionCall]) -> Captured: ...
    def call(self, captured: Captured, call: ActionCall, mark: str = "") -> None: ...
    def look(self, captured: Captured, call: ActionCall, tolerance: Any) -> tuple[bool, Any]: ...


WORDS: dict[type, str] = {
    Kill: "kill", KeepDown: "keep down", Pause: "pause", Restart: "restart", Network: "inject network faults into",
    Redirect: "redirect the connections of", Calls: "reach the outgoing calls of",
    Packets: "block the packets of", Filter: "cut single ports of", Shaping: "delay or change the packets of",
    Enclose: "cut off", Host: "work on the host of", Family: "find the processes of", Pids: "find the processes of",
    Contained: "enter", Process: "find the processes of",
    Wrap: "change the environment of",
    Limit: "limit the resources of", Isolate: "disconnect", Delete: "delete",
    Evict: "evict", Scale: "scale", Cordon: "cordon the Kubernetes node of", Exec: "run a command in",
    Apply: "apply a chaos resource to", Shell: "run a shell in",
    Lead: "change the leader of", Members: "change the members of", Follow: "detach",
    Act: "call actions on", Lock: "lock a table of", Sessions: "change the sessions of",
    Identify: "identify the server behind",
}  # fmt: skip
