"""With these capabilities, a driver disturbs the connections and the packets of a node."""

from collections.abc import Callable, Sequence
from typing import Protocol, runtime_checkable

from engine.formats.json_object import Json
from engine.target import Node
from engine.target._driver_reports import Captured, Effect, ReadBack
from engine.target.destination import Destination
from engine.target.disturbances import LinkDisturbance, PacketDisturbance


@runtime_checkable
class Network(Protocol):
    """Disturb what clients send to a node; `mark` names the disturbance, `until` is epoch seconds."""

    def disturb(self, node: Node, mark: str, how: LinkDisturbance, until: float) -> None: ...
    def clear(self, node: Node, mark: str) -> None: ...
    def cleared(self, node: Node, mark: str) -> ReadBack: ...


@runtime_checkable
class Redirect(Protocol):
    """Lead new connections to a node through a link proxy of their own, which disturbs them.

    `redirect` does so as long as `alive()`, in a process of its own that may be killed.
    """

    def capture_redirect(self, node: Node) -> Captured: ...
    def redirect(self, captured: Captured, how: LinkDisturbance, alive: Callable[[], bool]) -> None: ...
    def unredirect(self, captured: Captured, mark: str) -> None: ...
    def unredirected(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Calls(Protocol):
    """Measure and disturb the connections that a node opens to one destination, and those of no other caller.

    `hows` are all disturbances that will be asked for. `begin_calls` may start an actor, which runs `carry_calls`. It
    returns what the node notices of that, or "". `end_calls` removes the disturbance too.
    """

    def capture_calls(self, node: Node, to: Destination, hows: Sequence[LinkDisturbance]) -> Captured: ...
    def begin_calls(self, captured: Captured, mark: str) -> str: ...
    def carry_calls(self, node: Node, captured: Captured, alive: Callable[[], bool]) -> None: ...
    def disturb_calls(
        self, node: Node, captured: Captured, mark: str, how: LinkDisturbance, until: float
    ) -> None: ...
    def calls_effect(self, node: Node, captured: Captured, mark: str) -> Effect: ...
    def measure_calls(self, node: Node, captured: Captured, mark: str) -> list[Json]: ...
    def end_calls(self, node: Node, captured: Captured, mark: str) -> None: ...
    def calls_ended(self, node: Node, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Packets(Protocol):
    """Disturb the packets that a node exchanges with others, whatever the protocol.

    `peers` are other nodes. `until` is epoch seconds, enforced where the packets are disturbed. A node may have
    several disturbances at once, each with its own `mark`.
    """

    def capture_packets(self, node: Node, peers: Sequence[Node]) -> Captured: ...
    def disturb_packets(
        self, captured: Captured, mark: str, how: PacketDisturbance, until: float
    ) -> None: ...
    def undisturb_packets(self, captured: Captured, mark: str) -> None: ...
    def undisturbed(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class CutsCoordinator(Protocol):
    """With Packets: also disturb the link of a node to the store that holds the leader's lock, as Patroni's etcd.

    Returns what `capture_packets` gave, and under `coordinators` the addresses that it has found.
    Under `electors`, it may add the programs that call the node, such as Sentinels. Raises Refused.
    """

    def with_coordinators(self, node: Node, captured: Captured) -> Captured: ...


@runtime_checkable
class Enclose(Protocol):
    """With Packets: cut a node off from everything but the nodes `inside`, also from all that it calls.

    The node needs no port. The result takes the place of what `capture_packets` returns.
    """

    def capture_enclosed(self, node: Node, peers: Sequence[Node], inside: Sequence[Node]) -> Captured: ...


@runtime_checkable
class Shaping(Protocol):
    """As Packets, and `how` may also hold latency, duplicates, reordering or corruption.

    The methods are the same, but a driver may offer only Packets, as on a kernel without netem.
    """

    def capture_packets(self, node: Node, peers: Sequence[Node]) -> Captured: ...
    def disturb_packets(
        self, captured: Captured, mark: str, how: PacketDisturbance, until: float
    ) -> None: ...
    def undisturb_packets(self, captured: Captured, mark: str) -> None: ...
    def undisturbed(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Queueing(Protocol):
    """Delay, duplicate, reorder or corrupt a node's packets in a queue. `between` is as in PacketDisturbance.

    `capture_queue` returns None where the driver has a better way. `queue_packets` works as long as `alive()`, in a
    process of its own that may be killed.
    """

    def capture_queue(
        self, node: Node, peers: Sequence[Node], between: str, how: LinkDisturbance
    ) -> Captured | None: ...
    def queue_packets(self, captured: Captured, how: LinkDisturbance, alive: Callable[[], bool]) -> None: ...
    def queue_effect(self, captured: Captured, mark: str) -> Effect: ...
    def unqueue(self, captured: Captured, mark: str) -> None: ...
    def unqueued(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class Filter(Protocol):
    """As Packets, and a cut may be of single ports, or answer the sender: {"cut": True, "ports": [2380], "answer": "reset"}.

    `tell_apart` changes nothing; it raises Refused where such packets cannot be told from others, or cannot occur.
    """

    def capture_packets(self, node: Node, peers: Sequence[Node]) -> Captured: ...
    def tell_apart(self, captured: Captured, how: PacketDisturbance) -> None: ...
    def disturb_packets(
        self, captured: Captured, mark: str, how: PacketDisturbance, until: float
    ) -> None: ...
    def undisturb_packets(self, captured: Captured, mark: str) -> None: ...
    def undisturbed(self, captured: Captured, mark: str) -> ReadBack: ...


@runtime_checkable
class CountsLink(Protocol):
    """Count what a disturbance of Network has hit."""

    def link_effect(self, node: Node, mark: str) -> Effect: ...


@runtime_checkable
class CountsPackets(Protocol):
    """Count what a disturbance of Packets has hit; `how` is what it does to them."""

    def packet_effect(self, captured: Captured, mark: str, how: PacketDisturbance) -> Effect: ...
