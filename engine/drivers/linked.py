"""Processes of this host whose peers reach them through link proxies: topologies without root."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import ClassVar, cast

from engine import proxy, state
from engine.drivers import control
from engine.drivers.link import Link
from engine.drivers.local import followed_node, node_managers
from engine.drivers.local.node_pids import pids_of
from engine.drivers.process import Process
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.disturbances import LINK_PROXY, LinkDisturbance, PacketDisturbance

ARROW = "->"
CLIENTS = ""  # the link proxy's name for everybody who is no member
_TURNED = {"both": "both", "to-node": "from-node", "from-node": "to-node"}


@dataclass(frozen=True)
class Linked(Process):
    """A process on this host whose peer traffic also uses link proxies. Allows partitions without root."""

    example: ClassVar = {"pid_file": "/run/n1.pid", "doors": ["127.0.0.1:12380 -> 127.0.0.1:2380"]}
    finder: ClassVar = None

    doors: list[str] = param(
        [], help="Peer address and listen address, for example 127.0.0.1:12380 -> 127.0.0.1:2380."
    )
    companions: list[str] = param([], unit="paths", help="PID files of other processes of the same node.")

    def __post_init__(self) -> None:
        super().__post_init__()
        if not self.doors:
            raise ValueError(
                "set doors to the addresses at which peers reach the node, or use the process driver"
            )
        for listen, upstream in self._doors():
            split_address(listen)
            split_address(upstream)

    def _doors(self) -> Iterator[tuple[str, str]]:
        """Yields (proxy address, node address) for each link through which peers reach the node."""
        for door in re.sub(rf"\s*{ARROW}\s*", ARROW, " ".join(self.doors)).replace(",", " ").split():
            listen, _, upstream = door.partition(ARROW)
            yield listen, upstream

    def proxy_addresses(self) -> list[str]:
        return [listen for listen, _ in self._doors()]

    def _why_not_node(self, node: Node, pid: int) -> str:
        """Returns why the process does not serve the node's real address behind the link proxy, or ""."""
        behind = dict(self._doors()).get(node.own_address)
        return super()._why_not_node(replace(node, upstream=behind) if behind else node, pid)

    def known_at(self) -> list[str]:
        return self.proxy_addresses()

    def members(self, node: Node) -> list[str | int]:
        """Returns the pid files or pids by which the link proxy recognizes the node's processes."""
        if self.pid_file or self.command:
            return [str(self._pid_file_path()), *self.companions]
        return [self.find(node), *self.companions]

    def why_not_disturb(self, node: Node, how: LinkDisturbance) -> str:
        return Link().why_not_disturb(node, how)

    @classmethod
    def can_disturb(cls, how: LinkDisturbance) -> bool:
        return not Link().why_not_disturb(Node("", ""), how)  # as for any node that is reached by TCP

    def prepare(self, node: Node) -> bool:
        """Starts the node and opens its proxy links, if needed. Returns whether it did either."""
        started = super().prepare(node)
        for listen, upstream in self._doors():
            started |= Link().prepare(Node(node.name, listen, upstream))
        return started

    def release(self, node: Node) -> None:
        for listen in self.proxy_addresses():
            Link().release(Node(node.name, listen))
        super().release(node)

    # Capabilities: packets, shaping

    def capture_packets(self, node: Node, peers: Sequence[Node]) -> Captured:
        """Records the links and processes of the node and its peers. Raises Refused if their connections look alike,
        Unreachable if one is down.
        """
        self.prepare(node)
        own = list(self.proxy_addresses())
        if node.upstream and node.address not in own:
            own.append(node.address)
        captured: Captured = {
            "name": node.name,
            "own": own,
            "doors": self.proxy_addresses(),
            "peers": {},
            "members": {node.name: self.members(node)},
        }
        for peer in peers:
            driver = control(peer)
            if not isinstance(driver, Linked):
                raise Refused(
                    f"{peer.name} has no `doors` setting, so traffic from {node.name} to it bypasses the link proxy.",
                    "Give it the linked driver too.",
                )
            driver.prepare(peer)
            captured["peers"][peer.name] = driver.proxy_addresses()
            captured["members"][peer.name] = driver.members(peer)
        captured["followed"] = {each.name: _capture_processes(each) for each in (node, *peers)}
        for name, followed in captured["followed"].items():
            captured["members"][name] += [manager["pid"] for manager in followed["manager"]]
        self._register_members(captured)
        return captured

    def with_coordinators(self, node: Node, captured: Captured) -> Captured:
        """Raises Refused if the node uses a coordinator such as etcd, whose traffic bypasses the proxy."""
        if found := node_managers.coordinators(pids_of(node)):
            raise Refused(
                f"The `linked` driver can't cut {node.name} off from the coordinator at {join(found)}.",
                "Use the `process` driver as root, or set `coordinator: keep`.",
            )
        return captured

    def _register_members(self, captured: Captured) -> None:
        for listen in (*captured["doors"], *_peer_links(captured)):
            proxy.call(state.root(), {"do": "tell_apart", "listen": listen, "members": captured["members"]})

    def mechanism_for(self, how: PacketDisturbance) -> str:
        return LINK_PROXY

    def disturb_packets(self, captured: Captured, mark: str, how: PacketDisturbance, until: float) -> None:
        between, way, what = (
            how.get("between", "peers"),
            how.get("direction", "both"),
            _to_link_disturbance(how),
        )
        self._register_members(captured)  # a restarted proxy has forgotten the members
        for listen, openers in _affected_callers(captured, between).items():
            turned = way if listen in captured["own"] else _TURNED[way]
            order: proxy.Order = {
                "do": "disturb",
                "listen": listen,
                "mark": mark,
                "how": {**what, "direction": turned},
                "until": until,
            }
            if openers is not None:
                order["openers"] = openers
            proxy.call(state.root(), order)

    def packet_effect(self, captured: Captured, mark: str, how: PacketDisturbance) -> Effect:
        links = (Node(captured["name"], listen) for listen in (*captured["own"], *_peer_links(captured)))
        effects = [Link().link_effect(link, mark) for link in links]
        if any(effect.holds is None for effect in effects):
            return Effect(None)
        return Effect.total(effects) or Effect(False)

    def undisturb_packets(self, captured: Captured, mark: str) -> None:
        for listen in (*captured["own"], *_peer_links(captured)):
            with suppress(EngineError):  # the link or the proxy is gone; `undisturbed` tells what is left
                proxy.call(state.root(), {"do": "clear", "listen": listen, "mark": mark})

    def undisturbed(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that no proxy link of the node or its peers still has the fault."""
        left = []
        for listen in (*captured["own"], *_peer_links(captured)):
            try:
                answer = proxy.call(state.root(), {"do": "read", "listen": listen})
            except proxy.Gone:
                return ReadBack(True, "the link proxy is gone, and its faults with it")
            except Unreachable as error:
                return ReadBack(None, str(error))
            except EngineError:
                continue  # the link is closed, and nothing is left on it
            if mark in answer["marks"]:
                left.append(listen)
        if left:
            return ReadBack(False, f"the links {', '.join(left)} still have the fault")
        return ReadBack(True, f"the fault is gone from the links of {captured['name']} and its peers")


def _capture_processes(node: Node) -> Json:
    with suppress(EngineError):  # the node is down
        return followed_node.capture(node, pids_of(node))
    return followed_node.capture(node, [])


def _to_link_disturbance(how: PacketDisturbance) -> LinkDisturbance:
    """Converts a packet fault's settings for the link proxy, without `between` and `direction`."""
    names = {"latency": "delay"}
    what = {names.get(key, key): value for key, value in how.items() if key not in ("between", "direction")}
    return cast("LinkDisturbance", what)


def _peer_links(captured: Captured) -> list[str]:
    return [listen for doors in captured["peers"].values() for listen in doors]


def _affected_callers(captured: Captured, between: str) -> dict[str, list[str] | None]:
    """Maps each link to the callers whose connections get the fault. None means all callers."""
    name, peers, doors = captured["name"], list(captured["peers"]), captured["doors"]
    at_doors = {"peers": peers, "clients": [CLIENTS], "all": [*peers, CLIENTS]}.get(between)
    if at_doors is None:
        raise EngineError(f"Unknown value for `between`: {between!r}.")
    openers: dict[str, list[str] | None] = dict.fromkeys(doors, at_doors)
    if between != "peers":
        openers |= {listen: None for listen in captured["own"] if listen not in doors}
    if between != "clients":
        openers |= {listen: [name] for listen in _peer_links(captured)}
    return openers
