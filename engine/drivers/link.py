"""The link between clients and a node, carried by the link proxy of this host."""

import socket
import time
from dataclasses import dataclass
from typing import ClassVar

from engine import proxy, state
from engine.drivers import Driver
from engine.errors import EngineError, Refused, Unreachable
from engine.host import processes
from engine.target import Node, split_address
from engine.target.capabilities import Effect, ReadBack
from engine.target.disturbances import LINK_PROXY, LinkDisturbance, PacketDisturbance

RESET_TIME = 0.2  # seconds for the proxy to meet all connections of a link


@dataclass(frozen=True)
class Link(Driver):
    """The link proxy between clients and the node. Included with nodes that have an upstream address."""

    chosen: ClassVar[bool] = False

    def why_not_inject(self, node: Node) -> str:
        """Why the link proxy cannot listen on the node's address; "" where it can, or already does."""
        host, port = split_address(node.address)
        if node.address == node.own_address:
            return f"{node.name} has its own address as upstream; the proxy would forward to itself."
        if not processes.is_this_host(host):
            return f"{host} is not this host; the link proxy can only listen here."
        try:
            listening = node.address in proxy.call(state.root(), {"do": "hello"})["links"]
        except Unreachable:
            listening = False
        if listening:
            return ""
        if node.protocol == "udp":
            return _why_not_bind(host, port)
        if pid := processes.holder(port):
            return f"Port {port} is used by {processes.describe(pid)}, so the link proxy can't listen on it."
        return ""

    def why_not_disturb(self, node: Node, how: LinkDisturbance) -> str:
        from engine.proxy import disturbance

        for toxic in disturbance.toxics("", how, 0):
            if node.protocol not in toxic.kind.protocols:
                return (
                    f"{toxic.type.replace('_', '-')} works only on {toxic.kind.protocols[0].upper()} "
                    f"links, but {node.name} uses {node.protocol.upper()}."
                )
        return ""

    def victim(self, node: Node) -> str:
        return f"the link {node.address} → {node.upstream}"

    def prepare(self, node: Node) -> bool:
        """Makes the link proxy forward the node's address. Returns False if it already did."""
        if why := self.why_not_inject(node):
            raise Refused(why)
        proxy.ensure(state.root())
        answer = proxy.call(state.root(), {"do": "open", "listen": node.address, "upstream": node.upstream})
        return bool(answer["opened"])

    def release(self, node: Node) -> None:
        try:
            proxy.call(state.root(), {"do": "close", "listen": node.address})
        except EngineError:
            return  # no proxy, no link

    def mechanism_for(self, how: PacketDisturbance) -> str:
        return LINK_PROXY

    def disturb(self, node: Node, mark: str, how: LinkDisturbance, until: float) -> None:
        message: proxy.Order = {
            "do": "disturb",
            "listen": node.address,
            "mark": mark,
            "how": how,
            "until": until,
        }
        proxy.call(state.root(), message)

    def reset_unparsed(self, node: Node) -> None:
        """Resets the HTTP/2 connections from before an upgrade of the proxy, as any fault on requests would."""
        self.disturb(node, "preflight", {"http_delay": {"share": 0.0}}, time.time() + RESET_TIME)

    def link_effect(self, node: Node, mark: str) -> Effect:
        try:
            order: proxy.Order = {"do": "read", "listen": node.address, "count": True}
            return proxy.effect(proxy.call(state.root(), order), mark)
        except EngineError as error:
            hangs = isinstance(error, Unreachable) and not isinstance(error, proxy.Gone)
            return Effect(None if hangs else False)

    def clear(self, node: Node, mark: str) -> None:
        try:
            proxy.call(state.root(), {"do": "clear", "listen": node.address, "mark": mark})
        except Unreachable:
            return  # the disturbance lives in the proxy and died with it

    def cleared(self, node: Node, mark: str) -> ReadBack:
        """Verifies that the link proxy no longer applies the fault."""
        try:
            marks = proxy.call(state.root(), {"do": "read", "listen": node.address})["marks"]
        except proxy.Gone:
            return ReadBack(True, "the proxy is gone, and its faults with it")
        except Unreachable as error:
            return ReadBack(None, str(error))
        except EngineError:
            return ReadBack(True, "the link is closed, and nothing is left on it")
        if mark in marks:
            return ReadBack(False, f"the link {node.address} still has the fault")
        return ReadBack(True, f"the fault is gone from the link {node.address}")


def _why_not_bind(host: str, port: int) -> str:
    """Returns why a UDP socket can't bind to host:port, or "" if it can."""
    try:
        with socket.socket(
            socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM
        ) as datagrams:
            datagrams.bind((host, port))
    except OSError as error:
        why = (error.strerror or str(error)).lower()
        return f"The link proxy can't listen for UDP on {host}:{port}: {why}."
    return ""
