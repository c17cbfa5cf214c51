"""Resolves the nodes of one service, on the host that controls them. Nothing here reads the database."""

from contextlib import suppress
from dataclasses import replace

from celery import shared_task

from apps import rights, sites
from engine import drivers
from engine.drivers.shared import backends
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host.footprints import Footprint, of_address, of_server
from engine.host.process_tracking import host_snapshot
from engine.target import Node, Target

NAMED_SITES = ("http", "grpc")  # kinds whose servers route by host name, also without TLS


def footprints_of_nodes(service: Target, site: str, *, find: bool = False) -> list[Footprint]:
    """Returns the sockets, processes and containers of each node. With `find`, the selector is run anew."""
    if any(_is_elsewhere(node, site) for node in service.nodes):
        document = replace(service, journeys=()).to_dict()
        try:
            return [Footprint.from_dict(one) for one in sites.ask(site, _at_this_site, document, find)]
        except EngineError:
            return [footprint_as_spelled(node, site) for node in service.nodes]
    with suppress(EngineError):
        if find and service.nodes and all(map(_may_ask, service.nodes)):
            service = drivers.find(service)
    return [
        _footprint_of_addresses(node) | _footprint_of_parameters(node) | _footprint_from_driver(node)
        for node in service.nodes
    ]


@shared_task(name="targets.footprints")  # type: ignore[untyped-decorator]  # Celery has no types
def _at_this_site(document: Json, find: bool) -> list[Json]:
    with host_snapshot.taken():
        return [
            footprint.to_dict()
            for footprint in footprints_of_nodes(Target.from_dict(document), "", find=find)
        ]


def footprint_of_entry(service: Target, *, look_up: bool = True) -> Footprint:
    """Returns only the socket of the entry address, because one load balancer may have a port for each team."""
    return _footprint_of_sockets(service.entry_node, look_up) if service.entry_node else Footprint()


def _footprint_of_addresses(node: Node, *, look_up: bool = True) -> Footprint:
    """Returns the node's sockets, and the process of this host that answers there."""
    found = _footprint_of_sockets(node, look_up)
    if node.control == "memory":
        return found.as_near()  # simulated nodes listen nowhere, so two of them may have one address
    if node.address and node.protocol == "tcp":
        found |= of_server(node.own_address, look_up=look_up)
    return found


def of_fixed_addresses(node: Node, site: str) -> Footprint:
    """Returns what the node's addresses lead to without asking a name server."""
    return Footprint() if _is_elsewhere(node, site) else _footprint_of_addresses(node, look_up=False)


def footprint_as_spelled(node: Node, site: str) -> Footprint:
    """Returns what is known of a node without asking a driver, a name server or another host."""
    return (
        Footprint()
        if _is_elsewhere(node, site)
        else of_fixed_addresses(node, site) | _footprint_of_parameters(node)
    )


def _is_elsewhere(node: Node, site: str) -> bool:
    """Returns whether the node is local to another live site. One that is off counts as this site."""
    return site not in sites.here() and drivers.is_local(node) and site in host_snapshot.once(sites.others)()


def _footprint_of_sockets(node: Node, look_up: bool) -> Footprint:
    by_name, local = node.kind in NAMED_SITES or node.connection.tls, drivers.is_local(node)
    addresses = filter(None, (node.address, node.upstream))
    return Footprint.union(of_address(a, look_up=look_up, by_name=by_name, local=local) for a in addresses)


def _footprint_of_parameters(node: Node) -> Footprint:
    """Identifies the node by its driver's parameters, which is all that is known of a stopped worker."""
    worker = replace(node, address="", upstream="")
    key = backends.node_key(worker)
    found = Footprint.of([f"driver {key} {sites.here()[1] if drivers.is_local(worker) else ''}"])
    return found if node.portless else found.as_near()


def _footprint_from_driver(node: Node) -> Footprint:
    with suppress(EngineError):  # the node does not run, or its host does not answer
        if _may_ask(node) and (driver := drivers.control(node)):
            return driver.footprint(node)
    return Footprint()


def _may_ask(node: Node) -> bool:
    """Returns whether the settings allow the login or kubeconfig that the node's driver uses. Raises BadInput."""
    driver = drivers.control(node)
    return not (driver and driver.anywhere and rights.problems(driver.privileges("driver"), ""))
