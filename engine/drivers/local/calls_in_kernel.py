"""Calls that the kernel of this host hands to an actor, `engine.proxy.outgoing`. It needs root."""

import ipaddress
import os
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

from engine import proxy, state
from engine.drivers import control
from engine.drivers.local.node_pids import callers_of, key_of
from engine.drivers.redirect import run_in_networks
from engine.errors import EngineError, Refused
from engine.formats.text import join
from engine.host import actor, processes
from engine.host.dns import host_names
from engine.host.namespaces import OWN_NETWORK
from engine.host.network import networks, nft, packet_queue, ports
from engine.host.network.segments import pack_address, text_of
from engine.host.process_tracking import host_snapshot, newcomers
from engine.target import Node, join_address, split_address
from engine.target.capabilities import Captured, Contained
from engine.target.destination import Destination
from engine.target.disturbances import LinkDisturbance
from engine.wire import reach

MAX_LOOKUPS = 16  # at the same time
LOOPBACK = ("127.0.0.1", "::1")


def why_no_kernel() -> str:
    """Returns why this host's kernel can't intercept a node's calls, or ""."""
    return str(packet_queue.refusal() or "")


class InKernel:
    """Intercepts a node's calls with kernel rules. `captured["through"]` is the mark of a run-long actor to reuse."""

    def capture(
        self, node: Node, pids: list[int], to: Destination, hows: Sequence[LinkDisturbance]
    ) -> Captured | None:
        """Records what intercepting the node's calls needs. Returns None if this kernel can't do it."""
        if why_no_kernel():
            return None
        from engine.proxy.outgoing.packets import needs_proxy

        namespace = networks.namespace_inode(pids[0])
        addresses = _addresses_for_caller(to, namespace) if to.is_service else list(to.addresses)
        if any("until_lookup" in how for how in hows):
            _refuse_unseen_lookups(node, pids[0], to)
        proxied = any(map(needs_proxy, hows))
        if through := find_standing_actor(node, to, proxied=proxied):
            return {"through": through, "addresses": addresses}
        _refuse_unreadable_rules(pids[0])
        return {
            "namespace": namespace,
            "process": processes.identity(pids[0]),
            "pids": pids,
            "whole": isinstance(control(node), Contained) and not networks.is_host_namespace(namespace),
            "addresses": addresses,
            "found": _resolve_as_node(node, pids[0], to, addresses),
            "proxied": proxied,
            "serves": _dependency_key(node, to),
            "origin": newcomers.origin(pids[0])
            if any(how.keys() & {"answer", "cut"} for how in hows)
            else None,
        }

    def begin(self, captured: Captured, mark: str) -> str:
        """Starts the intercepting actor unless one is reused. Returns a note on connections that it resets."""
        if "through" in captured:
            return ""
        actor.start(mark)
        if not captured["proxied"]:
            return ""
        if not captured.get("stands"):
            return "open connections are reset at its start and closed at its end"
        return (
            f"Calls from {captured['name']} to {captured['to']} use a link proxy. "
            "chaosboard resets these connections once before the baseline, and closes them after the recovery."
        )

    def act(self, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        from engine.proxy import outgoing

        find = partial(callers_of, node, captured["addresses"])
        outgoing.serve(captured, os.environ[state.MARK], find, alive, actor.acting)

    def order(self, node: Node, captured: Captured, mark: str, order: proxy.Order) -> list[proxy.Answer]:
        return [_call_actor(captured.get("through", mark), {**order, "to": captured["addresses"]})]

    def end(self, captured: Captured, mark: str) -> None:
        from engine.proxy import in_container

        if "through" not in captured:
            with suppress(EngineError):  # `left` tells what is left
                _call_actor(mark, {"do": "close"})
            actor.end(mark)
            in_container.forget(mark)
            run_in_networks(captured, lambda: nft.drop(mark), everywhere=captured["whole"])

    def left(self, captured: Captured, mark: str) -> str:
        """Describes the processes and firewall tables that the fault has left behind, or returns ""."""
        if "through" in captured:
            return ""
        tables = run_in_networks(captured, lambda: mark in nft.marks(), everywhere=captured["whole"])
        left = actor.describe_processes(mark)
        return ", ".join([*left, f"the table {nft.table_of(mark)}"] if any(tables) else left)


@host_snapshot.once
def _refuse_unreadable_rules(pid: int) -> None:
    networks.inside(f"/proc/{pid}/ns/net", nft.refuse_unreadable)


def _refuse_unseen_lookups(node: Node, pid: int, to: Destination) -> None:
    """Raises Refused if the node's DNS lookups can't be seen, since its calls would then stay blocked."""
    hosts = [split_address(address)[0].lower() for address in to.addresses]
    names = [host for host in hosts if not pack_address(host) and host != "localhost"]
    if not names and not isinstance(control(node), Contained):
        raise Refused(
            f"Can't move {to.name}: it has no host name.",
            f"Enter the host name that {node.name} uses for it.",
        )
    if why := host_names.why_not_by_dns(pid, names):
        raise Refused(
            f"Can't see the DNS lookups of {node.name}: {why}.",
            "Test it in an environment where it queries a DNS server.",
        )


def _call_actor(mark: str, order: proxy.Order) -> proxy.Answer:
    from engine.proxy import in_container

    return in_container.call(mark, order)


def _dependency_key(node: Node, to: Destination) -> str:
    return f"{key_of(node)} {to.name}"


def find_standing_actor(node: Node, to: Destination, *, proxied: bool = False) -> str:
    """Returns the mark of a running actor that intercepts these calls (with a proxy if `proxied`), or ""."""
    from engine.proxy import in_container

    for mark in in_container.marks():
        with suppress(EngineError):
            answer = _call_actor(mark, {"do": "hello"})
            if answer.get("serves") == _dependency_key(node, to) and (answer["proxied"] or not proxied):
                return mark
    return ""


def _addresses_for_caller(service: Destination, namespace: int) -> list[str]:
    """Returns all addresses at which a caller in the network `namespace` may reach the service.

    A server of this host that listens on all addresses has them all. In another network, loopback is another place.
    """
    here = [host for host in networks.addresses(OWN_NETWORK) if not ipaddress.ip_address(host).is_link_local]
    everywhere = _ports_on_all_addresses()
    known = []
    for host, port in map(split_address, service.addresses):
        known.append((host, port))
        if host in ("localhost", *LOOPBACK) or (port in everywhere and (host in here or is_loopback(host))):
            others = (*LOOPBACK, *here) if port in everywhere else LOOPBACK
            known += [(other, port) for other in others]
    seen = (
        end
        for end in dict.fromkeys(known)
        if namespace == networks.namespace_inode() or not is_loopback(end[0])
    )
    return [join_address(host, port) for host, port in seen]


@host_snapshot.once
def _ports_on_all_addresses() -> set[int]:
    ends = (endpoint.split()[1].split(":") for endpoint in ports.endpoints("self", ports.TCP).values())
    return {int(port, 16) for address, port in ends if not int(address, 16)}


def is_loopback(host: str) -> bool:
    return host == "localhost" or bool(
        (number := pack_address(host)) and ipaddress.ip_address(number).is_loopback
    )


def _resolve_as_node(node: Node, pid: int, to: Destination, addresses: list[str]) -> dict[str, list[str]]:
    """Resolves the host names as the node would. Raises Refused if none resolves or one is protected."""
    ends = [(host.lower(), port) for host, port in map(split_address, addresses)]
    names = sorted({host for host, _ in ends if not pack_address(host)})
    with ThreadPoolExecutor(MAX_LOOKUPS, "names") as pool:
        numbers = pool.map(partial(host_names.look_up, pid), names)
    found = {name: sorted(map(text_of, each)) for name, each in zip(names, numbers, strict=True)}
    reached = [(number, port) for host, port in ends for number in found.get(host, [host])]
    if not reached:
        why = (
            f"it can't resolve {join(names)}" if names else f"{to.name} is on the loopback of another network"
        )
        raise Refused(
            f"Can't resolve {to.name} the way {node.name} does: {why}.",
            f"Set `to` to the host:port that {node.name} calls.",
        )
    for number, port in reached:
        try:
            if not (is_loopback(number) and networks.is_in_other_network(pid)):
                reach.check(number, port)
        except reach.Forbidden as error:
            raise Refused(f"Can't inject faults into calls to {to.name}: {error.strerror}.") from None
    return found
