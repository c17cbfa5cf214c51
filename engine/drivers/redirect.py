"""Connections to a container, led through a link proxy of their own by the kernel, in the container's network."""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import ClassVar, TypeVar

from engine import proxy, state
from engine.drivers import control
from engine.drivers.kernel import Kernel
from engine.drivers.shared.queued_packets import QUEUED, QueuedPackets, resolve_node_ips
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.host import actor, processes
from engine.host.network import networks, nft, packet_queue
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Effect, Pids, ReadBack
from engine.target.disturbances import LinkDisturbance

T = TypeVar("T")


@dataclass(frozen=True)
class Redirect(QueuedPackets):
    """A link proxy in the network of a container. Included with containers that run on this host."""

    chosen: ClassVar[bool] = False
    shows_effect: ClassVar[bool] = True
    beside: ClassVar[tuple[str, ...]] = ("docker", "pod")

    def why_not_inject(self, node: Node) -> str:
        own = control(node)
        if own is None or (why := own.why_not_inject(node)):
            return why if own else "The node has no driver."
        try:
            if not _is_in_host_network(node):  # there it depends on the fault
                self.capture_redirect(node)
        except EngineError as error:
            return str(error)
        return ""

    def why_not_disturb(self, node: Node, how: LinkDisturbance) -> str:
        if QUEUED.isdisjoint(how) and _is_in_host_network(node):
            return str(_shared_network_error(node))
        return "" if node.protocol == "tcp" else f"{node.name} uses UDP, but only TCP can be redirected."

    def victim(self, node: Node) -> str:
        return f"new connections to {node.address}"

    def capture_redirect(self, node: Node) -> Captured:
        """Records the container's network and port. Raises Refused if it can't be redirected, Unreachable if down."""
        if not (pids := _pids(node)):
            raise Unreachable(
                f"No process of {node.name} was found on this host.",
                "Use the ssh driver with `local: {docker: …}`.",
            )
        namespace = networks.namespace_inode(pids[0])
        if networks.is_host_namespace(namespace):
            raise _shared_network_error(node)
        networks.inside(f"/proc/{pids[0]}/ns/net", nft.refuse_unreadable)
        port = _container_port(node, networks.listening_ports(pids, pids[0]))
        if port in networks.lifeline_ports(pids[0]):
            raise Refused(
                f"Port {port} of {node.name} is needed to reach this host or chaosboard, so chaosboard won't redirect it."
            )
        host, _ = split_address(node.own_address)
        addresses = networks.addresses(f"/proc/{pids[0]}/ns/net")
        if not addresses:
            raise Refused(f"{node.name} has no network, so nothing connects to it.")
        inside = host if host in addresses else next((a for a in addresses if ":" not in a), addresses[0])
        return {
            "namespace": namespace,
            "process": processes.identity(pids[0]),
            "name": node.name,
            "port": port,
            "forwarded": networks.is_forwarded(f"/proc/{pids[0]}/ns/net", resolve_node_ips(node)),
            "upstream": f"[{inside}]:{port}" if ":" in inside else f"{inside}:{port}",
        }

    def capture_queue(
        self, node: Node, peers: Sequence[Node], between: str, how: LinkDisturbance
    ) -> Captured | None:
        return Kernel().capture_queue(node, peers, between, how) if _is_in_host_network(node) else None

    def standing(self, captured: Captured) -> str:
        """Returns the mark of the redirect that covers this port for the whole run, or ""."""
        redirects = networks.inside(_namespace_path(captured), nft.redirects)
        return next(
            (mark for mark, port, _ in redirects if port == captured["port"] and self.stands(mark)), ""
        )

    def stands(self, mark: str) -> bool:
        """Returns whether the actor with this mark keeps its redirect for the whole run."""
        with suppress(EngineError):
            return _call_proxy(mark, {"do": "hello"}).get("stands", False)
        return False

    def can_delay_packets(self) -> bool:
        """Returns whether the packet queue can add latency, which unlike a proxy resets no connection."""
        return packet_queue.available()

    # The work of an actor, as long as `alive()`. The proxy is not there on every system.

    def redirect(self, captured: Captured, how: LinkDisturbance, alive: Callable[[], bool]) -> None:
        """Applies the fault to the port's traffic while `alive()`, by packet queue or proxy. Runs in the actor."""
        place, port, mark = _namespace_path(captured), captured["port"], os.environ[state.MARK]
        forwarded = captured.get("forwarded", False)
        if captured.get("queued"):
            from engine.proxy.packet_queues import delayed

            delayed.serve(place, port, mark, how, alive, actor.acting, forwarded=forwarded)
        else:
            from engine.proxy.links import redirected

            redirected.serve(
                place, port, captured["upstream"], mark, how, alive, actor.acting, forwarded=forwarded
            )

    def stand(self, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Keeps a link proxy in front of the port while `alive()`, also across restarts. Runs in the actor."""
        from engine.proxy.links import redirected

        port, mark, moved = (
            captured["port"],
            os.environ[state.MARK],
            _Follower(node, captured).find_new_network,
        )
        redirected.stand(
            _namespace_path(captured),
            port,
            captured["upstream"],
            mark,
            moved,
            alive,
            actor.acting,
            forwarded=captured.get("forwarded", False),
        )

    # `captured["through"]` is the mark of a standing redirect; without it, the fault has an actor of its own.

    def disturb_through(self, captured: Captured, mark: str, how: LinkDisturbance, until: float) -> None:
        _call_proxy(captured["through"], {"do": "disturb", "mark": mark, "how": how, "until": until})

    def redirect_effect(self, captured: Captured, mark: str) -> Effect:
        if not (through := captured.get("through")):
            return self.queue_effect(captured, mark)
        try:
            return proxy.effect(_call_proxy(through, {"do": "read", "count": True}), mark)
        except proxy.Gone:
            return Effect(False, interrupted=True)

    def unredirect(self, captured: Captured, mark: str) -> None:
        from engine.proxy import in_container

        through = captured.get("through")
        with suppress(EngineError):  # `unredirected` tells what is left
            _call_proxy(through or mark, {"do": "clear", "mark": mark})  # passes on what is held back
            if not through:
                _call_proxy(mark, {"do": "close"})
        if not through:
            actor.end(mark)
            in_container.forget(mark)
            run_in_networks(captured, lambda: nft.drop(mark), everywhere=captured.get("stands", False))

    def unredirected(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the fault, and any proxy and firewall rules of its own, are gone."""
        name, port = captured["name"], captured["port"]
        if through := captured.get("through"):
            with suppress(proxy.Gone):
                if mark in _call_proxy(through, {"do": "read"})["marks"]:
                    return ReadBack(False, f"connections to port {port} of {name} still have the fault")
            return ReadBack(True, f"connections to port {port} of {name} work normally again")
        if left := actor.describe_processes(mark):
            return ReadBack(False, f"the link proxy of the fault is still there: {join(left)}")
        if not (
            tables := run_in_networks(
                captured, lambda: nft.read(mark), everywhere=captured.get("stands", False)
            )
        ):
            return ReadBack(True, f"the network of {name} is gone, and its redirection with it")
        if any(tables):
            return ReadBack(False, f"connections to port {port} of {name} are still redirected")
        return ReadBack(True, f"connections reach port {port} of {name} directly again")


class _Follower:
    """Finds the new network of a container that was started again."""

    def __init__(self, node: Node, captured: Captured) -> None:
        self._node = node
        self._process = captured["process"]
        self._namespace = captured["namespace"]
        self._home = networks.namespace_inode()

    def find_new_network(self) -> str:
        """Returns the path of the container's new network namespace once after each restart, or else ""."""
        if processes.status(self._process) != "gone":
            return ""
        with suppress(EngineError, OSError):
            for pid in _pids(self._node)[:1]:
                place, namespace = f"/proc/{pid}/ns/net", networks.namespace_inode(pid)
                if namespace == self._namespace or (namespace != self._home and networks.addresses(place)):
                    self._process = processes.identity(pid)
                    before, self._namespace = self._namespace, namespace
                    return "" if namespace == before else place
        return ""


def _call_proxy(mark: str, order: proxy.Order) -> proxy.Answer:
    from engine.proxy import in_container

    return in_container.call(mark, order)


def _pids(node: Node) -> list[int]:
    own = control(node)
    return own.pids(node) if isinstance(own, Pids) else []


def _is_in_host_network(node: Node) -> bool:
    with suppress(EngineError):  # `capture_redirect` tells of a node that is down
        return any(networks.is_host_namespace(networks.namespace_inode(pid)) for pid in _pids(node)[:1])
    return False


def _shared_network_error(node: Node) -> Refused:
    return Refused(
        f"{node.name} shares the network of its host, so its connections can't be redirected.",
        "Inject the fault into another service's calls to it.",
    )


def _namespace_path(captured: Captured) -> str:
    if not (place := networks.path(captured["namespace"])):
        raise Unreachable(f"The network of {captured['name']} is gone.", "The process may have exited.")
    return place


def run_in_networks(captured: Captured, work: Callable[[], T], *, everywhere: bool) -> list[T]:
    """Runs `work` in the captured network and, if `everywhere`, in all: a redirect may follow a restart."""
    first = networks.path(captured["namespace"])
    results = [networks.inside(first, work)] if first else []
    for place in networks.all_namespaces().values() if everywhere else ():
        with suppress(Refused):  # that network has just ended, or the redirect could not enter it either
            results.append(networks.inside(place, work))
    return results


def _container_port(node: Node, listening: list[int]) -> int:
    """Returns the node's port inside its container, which may differ from the published one."""
    _, port = split_address(node.own_address)
    if port in listening:
        return port
    if len(listening) == 1:
        return listening[0]
    what = "listens on no port" if not listening else f"does not listen on port {port}"
    raise Refused(f"{node.name} {what}, so nothing can be redirected.", "Use the container's own address.")
