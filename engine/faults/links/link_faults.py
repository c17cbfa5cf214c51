"""The bases of faults on a link, which differ only in how they disturb it.

What passes between clients and a node is disturbed by the link proxy, where the node has one; between nodes, or
where it has none, packet by packet. Connections to a container are redirected to a link proxy, or for latency held
in a packet queue: `captured["redirect"]` is there in that case.

With `to`, the fault is on the calls that the node makes, and `captured["calls"]` is there.
"""

import os
import time
from abc import abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from importlib import import_module
from typing import Any, ClassVar, Protocol, runtime_checkable

from engine.drivers import Driver, driver_for, why_not_supported
from engine.errors import Refused
from engine.faults import Fault, Part, other_nodes
from engine.formats.text import join
from engine.host import actor
from engine.parameters import param, parameters
from engine.state import MARK
from engine.target import Node, Target
from engine.target.capabilities import (
    Calls,
    Captured,
    CountsLink,
    CountsPackets,
    Delayed,
    Effect,
    Either,
    Needs,
    Network,
    Packets,
    Queueing,
    ReadBack,
    Redirect,
    Shaping,
    ways_of,
)
from engine.target.destination import Destination
from engine.target.disturbances import LINK_PROXY, PACKET_QUEUE, LinkDisturbance, PacketDisturbance

BETWEEN = ("clients", "peers", "all")
_TURNED = {"to-node": "from-node", "from-node": "to-node"}


@runtime_checkable
class _Decrypts(Protocol):
    def why_not_decrypted(self, node: Node, to: Destination) -> str: ...


@runtime_checkable
class _NamesWay(Protocol):
    def calls_mechanism(self, captured: Captured, how: LinkDisturbance) -> str: ...


@dataclass(frozen=True, kw_only=True)
class LinkFault(Fault):
    to: str = param("", help="Affect only the node's calls to this service, or to this host:port.")

    breaks: ClassVar[Part] = "Network"
    needs: ClassVar[Needs] = Either((Network, Redirect))
    continuous: ClassVar[bool] = True
    measures: ClassVar[str] = "connections hit"

    def __post_init__(self) -> None:
        try:
            self.destination  # noqa: B018 - reading it checks it
        except ValueError as error:
            raise ValueError(f"to: {error}") from None

    @property
    def destination(self) -> Destination | None:
        return Destination.read(self.to) if self.to else None

    @classmethod
    def why_not_outgoing(cls, node: Node) -> str:
        """Returns why no driver can inject the fault into the node's outgoing calls, or ""."""
        return why_not_supported(node, Calls)

    def why_not_encrypted(self) -> str:
        """Returns why TLS on the calls to `to` would defeat the fault, or "" if it would not."""
        return ""

    def refuse_encrypted(self, target: Target) -> None:
        """Raises Refused if the fault must read TLS calls to `to`, and may not decrypt them."""
        if not (to := self.destination) or not (why := self.why_not_encrypted()):
            return
        for node in self.candidates(target):
            driver = driver_for(node, Calls)[1]
            if not isinstance(driver, _Decrypts):
                raise Refused(why, f"To decrypt the calls, run chaosboard on the host of {node.name}.")
            if remedy := driver.why_not_decrypted(node, to):
                raise Refused(why, remedy)

    def required(self) -> Needs:
        return Calls if self.to else self.needs

    def whom(self, nodes: Sequence[str]) -> str:
        """Describes where the affected traffic goes: `to n1`, or `from n1 to db`."""
        to = self.destination
        return f"from {join(nodes)} to {to.name}" if to else f"to {join(nodes)}"

    def _add_direction(self, how: LinkDisturbance, direction: str) -> LinkDisturbance:
        """Adds the direction. With `to` it is reversed, since the proxy sees it from the called side."""
        if direction == "both":
            return how
        return {**how, "direction": _TURNED[direction] if self.to else direction}

    @abstractmethod
    def how(self) -> LinkDisturbance:
        """Returns the fault's settings in the form that the link proxy reads."""

    @classmethod
    def accepted_by(cls, driver: type[Driver]) -> bool:
        return any(p.required for p in parameters(cls)) or driver.can_disturb(cls().how())

    def rehearse(self, target: Target) -> None:
        to = self.destination
        for node in self.candidates(target):
            _, driver = driver_for(node, self.required())
            if why := driver.why_not_disturb(node, self.how()):
                raise Refused(why)
            if to and to.addresses and isinstance(driver, Calls):
                self.capture(driver, node)

    def capture(self, driver: Any, node: Node) -> Captured:
        if to := self.destination:
            return {"calls": driver.capture_calls(node, to, [self.how()])}
        if why := driver.why_not_disturb(node, self.how()):
            raise Refused(why)
        if isinstance(driver, Redirect):
            return {"redirect": self._capture_redirect(driver, node)}
        driver.prepare(node)
        return {}

    def _capture_redirect(self, driver: Any, node: Node) -> Captured:
        captured = driver.capture_redirect(node)
        through = driver.standing(captured)
        return {**captured, "through": through, "queued": not through and self.delays_packets(driver)}

    def delays_packets(self, driver: Any) -> bool:
        """Returns whether this is a delay that the driver can add in a packet queue, without a link proxy."""
        return "delay" in self.how() and bool(driver.can_delay_packets())

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        """Injects the fault into the node's calls, its proxy link or a redirect, whichever was captured."""
        began = time.monotonic()
        if "calls" in captured:
            note: str = driver.begin_calls(captured["calls"], mark)
            waited = time.monotonic() - began
            self.prolong(driver, node, captured, mark, until)
            return note or Delayed.by(waited)
        redirect = captured.get("redirect")
        if redirect is None or redirect.get("through"):
            self.prolong(driver, node, captured, mark, until)
            return None
        actor.start(mark)
        if redirect.get("queued"):
            return Delayed.by(time.monotonic() - began)
        return "open connections are reset at its start and its end"

    def starts_actor(self, driver: Driver) -> bool:
        return not self.to and not driver.offers(Network)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        if "calls" in captured:
            driver.carry_calls(node, captured["calls"], alive)
        else:
            driver.redirect(captured["redirect"], self.how(), alive)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return bool(self.to) or driver.offers(CountsLink) or driver.offers(Redirect)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if "calls" in captured:
            hit: Effect = driver.calls_effect(node, captured["calls"], mark)
            return hit
        redirect = captured.get("redirect")
        effect: Effect = (
            driver.redirect_effect(redirect, mark) if redirect else driver.link_effect(node, mark)
        )
        return effect

    def mechanism_of(self, driver: Any, captured: Captured) -> str:
        if "calls" in captured:
            return (
                driver.calls_mechanism(captured["calls"], self.how()) if isinstance(driver, _NamesWay) else ""
            )
        if "redirect" in captured:
            return PACKET_QUEUE if captured["redirect"].get("queued") else LINK_PROXY
        return str(driver.mechanism_for({}))

    def why_not_extend(self, captured: Captured) -> str:
        if "packets" not in captured:
            return ""
        return "This fault's firewall rules expire at a fixed time."

    def prolong(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Applies the fault until `until`, which replaces any earlier end time."""
        if "calls" in captured:
            driver.disturb_calls(node, captured["calls"], mark, self.how(), until)
        elif "redirect" not in captured:
            driver.disturb(node, mark, self.how(), until)  # replaces the disturbance of the same mark
        elif captured["redirect"].get("through"):
            driver.disturb_through(captured["redirect"], mark, self.how(), until)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if "calls" in captured:
            driver.end_calls(node, captured["calls"], mark)
        elif "redirect" in captured:
            driver.unredirect(captured["redirect"], mark)
        else:
            driver.clear(node, mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if "calls" in captured:
            ended: ReadBack = driver.calls_ended(node, captured["calls"], mark)
            return ended
        if "redirect" not in captured:
            answer: ReadBack = driver.cleared(node, mark)
            return answer
        result: ReadBack = driver.unredirected(captured["redirect"], mark)
        return result


@dataclass(frozen=True)
class PacketFault(LinkFault):
    """A fault that may also disturb packets: `captured["packets"]` is there in that case."""

    between: str = param(
        "clients",
        help="Affected traffic: clients, peers (other nodes of the service) or all.",
        choices=BETWEEN,
    )
    needs: ClassVar[Needs] = Either((Network, Packets))
    measures: ClassVar[str] = "connections, datagrams or packets hit"

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.to and self.between != "clients":
            raise ValueError("`to` and `between` both select the traffic. Remove one of them.")

    @abstractmethod
    def packets(self) -> PacketDisturbance:
        """Returns the fault's settings in the form that a packet driver reads."""

    def required(self) -> Needs:
        if self.between == "clients" or not isinstance(self.needs, Either):
            return super().required()
        return next(way for (way,) in ways_of(self.needs) if issubclass(way, Packets))

    def capture_among(self, driver: Any, node: Node, peers: Sequence[Node]) -> Captured:
        if self.to or (self.between == "clients" and isinstance(driver, Network | Redirect)):
            return self.capture(driver, node)
        if why := driver.why_not_disturb(node, self.how()):
            raise Refused(why)
        captured = dict(driver.capture_packets(node, peers))
        is_by_connection = "members" in captured and self.packets().get("cut")
        if self.between == "peers" and not is_by_connection and (why := captured.get("alike")):
            raise Refused(why)
        return {"packets": captured}

    def rehearse(self, target: Target) -> None:
        super().rehearse(target)
        if self.between == "peers":
            for node in self.candidates(target):
                self.rehearse_at(node, other_nodes(target, [node.name]))

    def rehearse_at(self, node: Node, peers: Sequence[Node]) -> None:
        _, driver = driver_for(node, self.required())
        if isinstance(driver, Packets) and self.between == "peers":
            self.capture_among(driver, node, peers)

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        if "packets" not in captured:
            return super().inject(driver, node, captured, mark, until)
        driver.disturb_packets(captured["packets"], mark, self._disturbance(), until)
        return None

    def _disturbance(self) -> PacketDisturbance:
        return {"direction": "both", **self.packets(), "between": self.between}

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        if "packets" not in captured:
            return super().act(driver, node, captured, alive)
        driver.block_connections(captured["packets"], os.environ[MARK], self._disturbance(), alive)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return driver.offers(CountsPackets) or super().measures_effect(driver, node)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if "packets" not in captured:
            return super().effect(driver, node, captured, mark)
        effect: Effect = driver.packet_effect(captured["packets"], mark, self._disturbance())
        return effect

    def mechanism_of(self, driver: Any, captured: Captured) -> str:
        if "packets" not in captured:
            return super().mechanism_of(driver, captured)
        return str(driver.mechanism_for(self._disturbance()))

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if "packets" not in captured:
            return super().heal(driver, node, captured, mark)
        driver.undisturb_packets(captured["packets"], mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if "packets" not in captured:
            return super().read_back(driver, node, captured, mark)
        answer: ReadBack = driver.undisturbed(captured["packets"], mark)
        return answer

    def whose(self, nodes: str) -> str:
        """Describes the affected traffic, such as `between clients and n1`."""
        if to := self.destination:
            return f"between {nodes} and {to.name}"
        return {
            "clients": f"between clients and {nodes}",
            "peers": f"between {nodes} and their peers",
            "all": f"to and from {nodes}",
        }[self.between]


@dataclass(frozen=True)
class ShapingFault(PacketFault):
    """A fault that a packet queue can inject: `captured["queue"]` is there in that case."""

    needs: ClassVar[Needs] = Either((Network, Shaping, Queueing))

    @classmethod
    def load_actor(cls) -> None:
        import_module("engine.proxy.packet_queues.delayed")

    def required(self) -> Needs:
        return super().required() if self.between == "clients" else Either((Shaping, (Packets, Queueing)))

    def announced(self, target: Target) -> str:
        is_partial = any(not (node.control or node.upstream) for node in self.candidates(target))
        line = super().announced(target)
        return f"{line}, for calls from this host" if is_partial and not self.to else line

    def rehearse(self, target: Target) -> None:
        super().rehearse(target)
        for node in self.candidates(target) if self.between != "peers" else ():
            self._capture_queue(driver_for(node, self.required())[1], node, ())

    def _capture_queue(self, driver: Driver, node: Node, peers: Sequence[Node]) -> Captured | None:
        return (
            driver.capture_queue(node, peers, self.between, self.how())
            if isinstance(driver, Queueing)
            else None
        )

    def capture_among(self, driver: Any, node: Node, peers: Sequence[Node]) -> Captured:
        queue = self._capture_queue(driver, node, peers)
        return {"queue": queue} if queue else super().capture_among(driver, node, peers)

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        if "queue" not in captured:
            return super().inject(driver, node, captured, mark, until)
        began = time.monotonic()
        actor.start(mark)
        return Delayed.by(time.monotonic() - began)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        if "queue" not in captured:
            return super().act(driver, node, captured, alive)
        driver.queue_packets(captured["queue"], self.how(), alive)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return driver.offers(Queueing) or super().measures_effect(driver, node)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if "queue" not in captured:
            return super().effect(driver, node, captured, mark)
        effect: Effect = driver.queue_effect(captured["queue"], mark)
        return effect

    def mechanism_of(self, driver: Any, captured: Captured) -> str:
        return PACKET_QUEUE if "queue" in captured else super().mechanism_of(driver, captured)

    def prolong(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        if "queue" not in captured:  # else its actor reads the new end from the undo record
            super().prolong(driver, node, captured, mark, until)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if "queue" not in captured:
            return super().heal(driver, node, captured, mark)
        driver.unqueue(captured["queue"], mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if "queue" not in captured:
            return super().read_back(driver, node, captured, mark)
        answer: ReadBack = driver.unqueued(captured["queue"], mark)
        return answer
