"""The workload of a cluster that serves an address, with all that it calls."""

import socket
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from engine.drivers.kubernetes import client
from engine.errors import EngineError
from engine.inspection.checks import check_entry, unreachable
from engine.inspection.discovery import Discovered, Discovery, described
from engine.inspection.endpoint import Endpoint
from engine.inspection.sources.kubernetes import Kubernetes
from engine.inspection.workloads.services import bracket_ipv6, without_domain
from engine.target import Node
from engine.target.connection import Connection

LOOPBACK = ("127.0.", "[::1]")


def behind(node: Node) -> Discovery:
    """Discovers the Kubernetes workload that serves the node's address, and all that it calls. The workload comes last."""
    addresses, source = aliases(node) if client.is_configured() else set(), Kubernetes()
    if not addresses or any(address.startswith(LOOPBACK) for address in addresses):
        return Discovery((), {})
    try:
        endpoints = list(source.endpoints())
    except EngineError as error:
        return Discovery((), {source.label: error.message})
    problems = {source.label: source.problem} if source.problem else {}
    serving = [e for e in endpoints if not addresses.isdisjoint((e.address, *e.known_at))]
    found = described(_with_called(serving, endpoints), source.label) if serving else ()
    own = {endpoint.address for endpoint in serving}
    fronts = [one for one in found if any(each.address in own for each in one.service.nodes)]
    if not fronts:
        return Discovery((), problems)
    front = fronts[0]
    ports = replace(front.service, kind="tcp", connection=Connection())
    if len(unreachable(ports, with_faults=False)) == len(ports.nodes):
        why = (
            f"Can't reach the pods of {front.service.name}. Run chaosboard in the cluster, or on its network."
        )
        return Discovery((), {source.label: why})
    by_name, needed = {one.service.name: one for one in found}, [front.service.name]
    for name in needed:
        needed += [other for other in by_name[name].service.depends_on if other not in needed]
    others = [_limit_to_reachable(one) for one in found if one.service.name in needed[1:]]
    if addresses.isdisjoint(own):  # a pod's own address is no entry address
        scheme = "https://" if node.connection.tls else "http://"
        is_same_scheme = node.connection.tls == front.service.connection.tls
        entry = node.address if is_same_scheme else scheme + node.address
        front = replace(front, service=replace(front.service, entry=entry))
    return Discovery((*others, front), problems)


def aliases(node: Node) -> set[str]:
    """Returns the node's address as discovery writes that of a Service, and with each IP address of its host."""
    short = without_domain(node.host)
    hosts = {bracket_ipv6(short) if short == node.host else f"{short}.svc"}
    with suppress(OSError):
        hosts |= {bracket_ipv6(str(info[4][0])) for info in socket.getaddrinfo(node.host, node.port)}
    return {f"{host}:{node.port}" for host in hosts}


def _with_called(serving: Sequence[Endpoint], endpoints: Sequence[Endpoint]) -> list[Endpoint]:
    """Returns the endpoints of the serving workloads and of all that they call, directly or indirectly."""
    groups = list(dict.fromkeys(endpoint.group for endpoint in serving))
    for group in groups:
        calls = {call for endpoint in endpoints if endpoint.group == group for call in endpoint.calls}
        called = (e.group for e in endpoints if not calls.isdisjoint((e.address, e.alias, *e.known_at)))
        groups += [other for other in dict.fromkeys(called) if other not in groups]
    return [endpoint for endpoint in endpoints if endpoint.group in groups]


def _limit_to_reachable(found: Discovered) -> Discovered:
    """Checks only the port of a service that lacks a login or doesn't answer, and drops an entry address that this host
    can't reach.
    """
    service = found.service
    if (found.missing or not found.answers) and service.kind != "tcp":
        service = replace(service, connection=service.connection.over({"port_only": True}))
    if (entry := check_entry(service)) and not entry.reachable:
        service = replace(service, entry="")
    return replace(found, service=service)
