"""Drivers control nodes. This module finds a service's nodes, and the driver for a fault."""

from contextlib import suppress
from dataclasses import replace
from functools import cache

from engine.drivers.shared.base import REGISTRY, Driver, Life, Selector, control, drivers_of
from engine.drivers.shared.roles import Roles
from engine.drivers.ssh.remote_engine import (
    ANSWER_TIMEOUTS,
    Message,
    RemoteAnswer,
    RemoteDriver,
    RemoteRecord,
    answer_timeout,
)
from engine.errors import BadInput, EngineError, Fix, Problem, Refused
from engine.formats.text import join
from engine.host.process_tracking import host_snapshot
from engine.parameters import Privilege, build, dump
from engine.target import WORKER, Node, Target, kind_of, normalize_address, placeholder_address
from engine.target.capabilities import (
    WORDS,
    Either,
    Enclose,
    Exec,
    Filter,
    KeepDown,
    Needs,
    Network,
    Packets,
    Queueing,
    Redirect,
    Shaping,
    ways_of,
)

__all__ = [
    "ANSWER_TIMEOUTS",
    "REGISTRY",
    "Driver",
    "Life",
    "Message",
    "RemoteAnswer",
    "RemoteDriver",
    "RemoteRecord",
    "Roles",
    "Selector",
    "addresses",
    "answer_timeout",
    "called_at",
    "control",
    "driver_for",
    "drivers_of",
    "drivers_offering",
    "find",
    "follow",
    "is_local",
    "privileges_of",
    "selector_of",
    "selectors",
    "why_not_supported",
]
INCOMING = frozenset(
    {Filter, Network, Packets, Queueing, Redirect, Shaping}
)  # capabilities that act on a node's port
_NODES = {  # what the common drivers control
    "process": "processes",
    "systemd": "systemd units",
    "docker": "containers",
    "kubernetes": "Kubernetes pods",
    "pod": "Kubernetes pods",
}


def privileges_of(node: Node, where: str) -> list[Privilege]:
    """Lists the driver's settings that use chaosboard's own rights. Raises BadInput."""
    own = control(node)
    return own.privileges(f"{where}.{node.control}") if own else []


def is_local(node: Node) -> bool:
    """Returns whether the node's address or driver, such as a pid, is valid on one host only."""
    if node.upstream or node.address.startswith(("127.", "localhost:", "[::1]")):
        return True
    return node.control in REGISTRY and not REGISTRY.get(node.control).anywhere


def addresses(node: Node) -> list[str]:
    """All addresses by which the members of a service may know `node`."""
    try:
        own = control(node)
    except BadInput:
        own = None
    known = [node.address, node.upstream, *node.aliases, *(own.known_at() if own else ())]
    return [normalize_address(address) for address in known if address]


def called_at(node: Node) -> list[str]:
    """Returns the node's addresses, plus those that its container engine or cluster reports."""
    known = addresses(node)
    with suppress(EngineError):
        if not node.portless and (own := control(node)):
            known += own.called_at(node)
    return known


def selectors() -> dict[str, type[Selector]]:
    """Maps each driver that can find nodes by itself to its selector class."""
    return {name: cls.finder for name, cls in REGISTRY if cls.finder}


def selector_of(target: Target) -> Selector | None:
    """Builds the service's selector, or returns None if it lists its nodes. Raises BadInput."""
    if not target.selector:
        return None
    name, params = next(iter(target.selector.items()))
    if not (selector := REGISTRY.get(name, "selector").finder):
        why = f"The {name} driver can't find nodes by itself. Use one of {', '.join(selectors())}, or list the nodes."
        raise BadInput([Problem("selector", why)])
    return build(selector, params, f"selector.{name}")


def find(target: Target) -> Target:
    """Returns the service with the nodes that its selector finds now, or unchanged without one.

    If nothing matches any more, the known nodes stay, without addresses. Raises BadInput for a wrong selector,
    EngineError where it can't be asked, and Refused where nothing, or one of its names, has never matched.
    """
    if (selector := selector_of(target)) is None:
        return target
    found = selector.nodes_for(target.kind, target.nodes)
    kind = target.kind if target.nodes else kind_of(found, target.kind)
    if kind != WORKER:
        found = _mark_portless_absent(found, selector)
    if not found and not target.nodes:
        raise Refused("The selector matches nothing.", "Start the service, or change the selector.")
    if not target.nodes and (why := selector.why_incomplete(found)):
        raise Refused(why, "Start the service, or change the selector.")
    nodes = _keep_known_placement(found, target.nodes) or tuple(node.gone() for node in target.nodes)
    return replace(target, nodes=nodes, kind=kind, selector={next(iter(target.selector)): dump(selector)})


def _keep_known_placement(found: tuple[Node, ...], known: tuple[Node, ...]) -> tuple[Node, ...]:
    """Copies each node's zone and host, which a user may have set, unless it moved to another host."""
    before = {node.name: node for node in known}
    return tuple(
        replace(node, zone=old.zone or node.zone, machine=old.machine)
        if (old := before.get(node.name)) and node.machine in ("", old.machine)
        else node
        for node in found
    )


def _mark_portless_absent(found: tuple[Node, ...], selector: Selector) -> tuple[Node, ...]:
    """Marks each node without a port as absent. Raises Refused if the selector has no port."""
    if getattr(selector, "port", "") is None:
        raise Refused("The selector has no port.", f"Enter a port, or use the type {WORKER}.")
    return tuple(
        replace(node, address=placeholder_address(node.name)) if node.portless else node for node in found
    )


def follow(target: Target) -> Target:
    """Returns the service with each node at its current address. Raises the errors of `find`."""
    now = {node.name: node for node in find(target).nodes}
    return replace(target, nodes=tuple(now.get(node.name) or node.gone() for node in target.nodes))


def driver_for(node: Node, needs: Needs) -> tuple[str, Driver]:
    """Returns (name, driver) of a driver of `node` that offers all `needs`, or raises why none does."""
    refused, deferred, ways = None, None, list(ways_of(needs))
    if node.portless:
        ways = [way for way in ways if INCOMING.isdisjoint(way)]
        if not ways:
            raise Refused(
                f"{node.name} has no port, so it has no incoming traffic.",
                "Inject the fault into its calls to another service instead.",
            )
    for wanted in ways:
        for name, driver in drivers_of(node):
            if all(driver.offers(capability) for capability in wanted):
                if missing := next(filter(driver.why_not_offered, wanted), None):
                    refused = driver, missing
                elif any(map(driver.defers, wanted)):
                    deferred = deferred or (name, driver)
                else:
                    return name, driver
    if deferred:
        return deferred
    if refused:
        raise refused[0].error_for(node, refused[1])
    for wanted in ways if (own := control(node)) else ():
        if own and (remedy := own.remedy_for(wanted)):
            raise Refused(
                f"The {node.control} driver can't inject faults inside {node.name} by itself.", remedy
            )
    raise _build_unsupported_error(node, ways)


@host_snapshot.once
def why_not_supported(node: Node, needs: Needs) -> str:
    """Returns why no driver of `node` offers the capabilities in `needs`, or "" if one does."""
    try:
        driver_for(node, needs)
    except (BadInput, EngineError) as error:
        return str(error)
    return ""


def _build_unsupported_error(node: Node, ways: list[tuple[type, ...]]) -> Refused:
    """Returns the error that explains why none of the node's drivers can inject a fault."""
    able = drivers_offering(Either(tuple(ways)))
    if ways[0] == (Network,) and (node.control or (Packets,) not in ways):
        return Refused(
            "This fault needs a proxy in front of the service.",
            "Inject the fault into the calls that another service makes to this service instead.",
        )
    if ways[0] == (Filter,):
        return Refused(
            f"Can't block single ports of {node.name}, or reject its traffic: that needs firewall rules on its host.",
            "Remove `ports` and `answer`.",
        )
    if ways[0] == (Enclose,) and node.control:
        return Refused(
            f"The {node.control} driver can't cut {node.name} off: that needs firewall rules on its host.",
            "Use a driver that reaches that host as root, or choose another fault.",
        )
    if ways[0] == (Exec,):
        return Refused(
            "This fault runs a command only inside Kubernetes pods.",
            "To fail a managed store over from this host, use “Failover command”.",
        )
    if kinds := sorted({kind for name in able for kind in REGISTRY.get(name).kinds}):
        return Refused(f"This fault works only on services of type {join(kinds)}.")
    if not node.control:
        return Refused(
            f"chaosboard knows only the address of {node.name}, which is not enough for this fault.",
            "Edit the service and choose the node's process or container.",
            fix=Fix("driver"),
        )
    nodes = list(dict.fromkeys(words for name, words in _NODES.items() if name in able))
    if nodes and _NODES.get(node.control) not in nodes:
        return Refused(
            f"{'Keeping a node down' if KeepDown in ways[0] else 'This fault'} works only on {join(nodes)}."
        )
    others = [name for name in able if REGISTRY.get(name).chosen and name != node.control]
    return Refused(
        f"The {node.control} driver can't {WORDS.get(ways[0][0], 'inject this fault into')} {node.name}.",
        f"Use the driver {' or '.join(others)}." if others else "",
    )


def drivers_offering(needs: Needs) -> list[str]:
    """Returns the names of the drivers that implement `needs`, even if not on this host."""
    drivers: list[tuple[str, type]] = list(REGISTRY)  # mypy takes no narrower class for hashable
    return [name for name, cls in drivers if _has_methods(cls, needs)]


@cache  # the editor asks for each fault, node and driver
def _has_methods(driver: type, needs: Needs) -> bool:
    """Returns whether the driver class has all methods of one of the alternatives in `needs`."""
    ways = [
        [name for capability in wanted for name in vars(capability) if not name.startswith("_")]
        for wanted in ways_of(needs)
    ]
    return any(all(hasattr(driver, method) for method in way) for way in ways)
