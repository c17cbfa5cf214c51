"""The service behind a URL, with its driver where it runs on this host. No other server is asked."""

import socket
from contextlib import suppress
from dataclasses import replace

from engine import kinds
from engine.errors import BadInput, EngineError, Problem
from engine.formats.json_object import Json
from engine.host import processes
from engine.host.network import listening
from engine.host.sockets import address_owners
from engine.inspection import _places, discovery
from engine.inspection.configuration.programs import kind_at
from engine.inspection.discovery import Discovered
from engine.inspection.endpoint import Endpoint
from engine.inspection.members.local import is_cluster_software
from engine.inspection.ports.protocols import healthy_pages, run_in_thread
from engine.inspection.sources import processes as of_processes
from engine.inspection.sources.containers import Containers
from engine.target import Target, split_address, urls

MAX_PORTS = 5  # beside its own, that are asked for a health page


def service_at_url(url: str) -> Discovered:
    """Returns the service behind a URL, with its driver if it runs on this host. It keeps the URL's address, scheme, path
    and login, and sends nothing.

    Raises BadInput for a wrong URL.
    """
    if "://" not in url and not urls.is_url(url):
        raise BadInput([Problem("url", "Enter a full URL, such as http://127.0.0.1:8000.")])
    try:
        plain = Target.from_dict({"name": "service", "nodes": [{"address": url}]})
    except BadInput as error:
        raise BadInput([Problem("url", error.problems[0].message)]) from None
    node = plain.nodes[0]
    for found in discovery.of_endpoints(_local_endpoints(node.host, node.port)[:1], ask=False):
        own = replace(found.service.nodes[0], address=node.address)
        service = replace(plain, name=found.service.name, nodes=(own,))
        return replace(found, service=service, missing=(), answers=True)
    name = f"service-{node.port}" if not node.host.strip("0123456789.") or ":" in node.host else node.host
    return Discovered(replace(plain, name=name, nodes=(replace(node, name=name),)), "Address", node.address)


def is_data_store(service: Target) -> bool:
    """Returns whether the service is a database or broker, by its kind, program or port. It sends nothing."""
    node = service.nodes[0]
    if service.kind != "http":
        return bool(kinds.facts_of(service.kind).membership)
    by_port = Endpoint("", node.address, "", kind=kind_at(node.port))
    return is_cluster_software(next(iter(_local_endpoints(node.host, node.port)), by_port))


def health_pages(service: Target) -> list[Json]:
    """Returns the working health pages that the settings of the service's process name, as connection fields."""
    node = service.nodes[0]
    pages = next((endpoint.health_pages for endpoint in _local_endpoints(node.host, node.port)), ())
    return run_in_thread(healthy_pages(node.address, service.connection, pages)) if pages else []


def other_ports(service: Target) -> list[int]:
    """Returns the other ports of the service's process or container that discovery may ask, such as a management port."""
    node = service.nodes[0]
    own = next(iter(_local_endpoints(node.host, node.port)), None)
    if own is None or own.balances:
        return []
    if own.inside:
        addresses = [
            e.address for e in Containers().endpoints() if (e.group, e.member) == (own.group, own.member)
        ]
    else:
        addresses = next((s.listens for s in listening.servers() if own.address in s.listens), [])
    host = split_address(own.address)[0]
    ports = {port for at, port in map(split_address, filter(None, addresses)) if at == host}
    return sorted(filter(of_processes.may_ask, ports - {node.port}))[:MAX_PORTS]


def _local_endpoints(host: str, port: int) -> list[Endpoint]:
    """Returns the endpoints of the container or process at this address. A container comes first, since its engine's
    proxy may hold the port.
    """
    try:
        hosts = {str(info[4][0]) for info in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)}
    except OSError:
        return []
    is_local = any(map(processes.is_local, hosts))
    at = {listening.reachable_address(each, port) for each in hosts}
    everywhere = {f"127.0.0.1:{port}"} if address_owners.is_also_at_loopback(host, port) else set()
    with suppress(EngineError):
        known = at | everywhere
        if found := [e for e in Containers().endpoints() if not known.isdisjoint((e.address, *e.known_at))]:
            return found
    servers = [s for s in listening.servers() if s.pid and is_local and _places.is_server(s.pid)]
    for wanted in (at, everywhere):
        for server in servers:
            if addresses := [address for address in server.listens if address in wanted]:
                return of_processes.of_server(server.pid, addresses)
    return []
