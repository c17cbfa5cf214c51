"""Finds the cluster that an application's URL leads to, and keeps what the URL says about its clients."""

import re
from collections.abc import Sequence
from dataclasses import replace

from engine import kinds, stores
from engine.drivers.kubernetes import contexts
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.inspection.discovery import Discovery
from engine.inspection.endpoint import Endpoint
from engine.inspection.members import from_outside
from engine.inspection.members.in_pods import Way, services_in
from engine.inspection.members.local import Local
from engine.inspection.members.search import services_at
from engine.inspection.members.to_pods import Lookup
from engine.inspection.ports.protocols import run_in_thread
from engine.inspection.sources.kubernetes import Kubernetes
from engine.inspection.workloads.pod_ports import PodPorts
from engine.parameters import dump
from engine.target import split_address, urls
from engine.target.urls import Url

SOURCE = "URL"
UNVERIFIED = "A certificate is not trusted, so chaosboard does not verify it. To change that, name its CA file in the URL."


def cluster_at(url: Url, text: str) -> Discovery:
    """Returns the services of the cluster. `text` is the URL as the user wrote it.

    Raises ValueError if the URL does not say which primary or which namespace it means.
    """
    if urls.is_store(url.kind) and (inside := from_outside.port_forward_target(url.addresses[0])):
        why = f"{url.addresses[0]} is a forwarded port, which reaches one pod and can't follow a failover."
        return _out_of_reach(Discovery((), {}), f"{why} {from_outside.remedy(text, inside)}")
    connection = {name: value for name, value in url.connection.items() if name != "url_options"}
    first_login = {"user": "", "password": ""} | url.sentinel_login if url.sentinel_login else {}
    given, local = _endpoints(url, url.addresses, connection | first_login), Local.read()
    lookup = Lookup(given, local)
    of_servers = {name: connection.get(name, "") for name in first_login}
    if not (ways := lookup.ways):
        found = _add_url_details(
            url, _behind_balancer(_discover_on_hosts(url, given, connection, local), lookup.ports, of_servers)
        )
        has_pods = found.main and "kubernetes" in found.main.service.selector
        problems = {Kubernetes.label: lookup.problem} if lookup.problem and not has_pods else {}
        return replace(found, problems=found.problems | problems)
    url = replace(url, addresses=[way.address for way in ways])
    usable = [replace(way.given, address=way.address) for way in ways]
    _check_primary(url, usable)
    found = services_in(lookup.ports, ways, of_servers, Kubernetes.label)
    main, first = found.main, ways[0].behind[0]
    is_heard = main and (main.answers or main.missing or main.roles)
    is_cut_off = not is_heard and run_in_thread(from_outside.are_out_of_reach(lookup.ports.cluster_of(first)))
    if is_cut_off or not main:  # a load balancer may still answer, or a pooler for servers elsewhere
        found = _discover_on_hosts(url, usable, connection, local)
    if is_cut_off:
        inside = from_outside.Inside([way.inside for way in ways], first.project, contexts.Cluster())
        why = f"Can't reach the pods of {first.service} in the namespace {first.project} from this host."
        return _out_of_reach(_add_url_details(url, found), f"{why} {from_outside.remedy(text, inside)}")
    return _add_url_details(url, found)


def _check_primary(url: Url, given: Sequence[Endpoint]) -> None:
    """Raises ValueError if the servers watch several primaries, and the URL selects none of them."""
    for store in stores.load_parts("primary_choice"):
        run_in_thread(store.check_primary(url, given))


def _discover_on_hosts(url: Url, given: Sequence[Endpoint], connection: Json, local: Local) -> Discovery:
    _check_primary(url, given)
    found = services_at(given, SOURCE, local)
    if url.sentinel_login and found.main and not found.main.service.connection.sentinel:
        found = _with_both_logins(url, found, connection | {"sentinel": ""})
    return found


def _behind_balancer(found: Discovery, ports: PodPorts, of_servers: Json) -> Discovery:
    """Returns the service as pods if its servers turn out to be pods, as behind an Ingress or a Service without a
    selector.
    """
    if not (plain := found.main):
        return found
    service = plain.service
    if not (behind := [port for node in service.nodes for port in ports.at([node.host], node.port)]):
        return found
    address = service.entry or behind[0].address
    given = Endpoint("", address, "", kind=service.kind, connection=dump(service.connection))
    in_pods = services_in(ports, [Way(given, address, behind, is_of_pod=True)], of_servers, Kubernetes.label)
    if not (old := in_pods.main):
        return found
    main = replace(old, service=replace(old.service, entry=service.entry), read_entries=plain.read_entries)
    return Discovery(tuple(main if one is old else one for one in in_pods.services), {}, main)


def _add_url_details(url: Url, found: Discovery) -> Discovery:
    if found.main and not found.main.service.connection.verify and url.connection.get("verify", True):
        found = replace(found, problems=found.problems | {"TLS": UNVERIFIED})
    return _with_clients(url, found)


def _out_of_reach(found: Discovery, problem: str) -> Discovery:
    """Marks the discovery as out of reach. A server that answers at the URL's own address is kept, since it can be
    monitored.
    """
    kept = found if found.main and found.main.answers else Discovery((), {})
    return replace(kept, problems={Kubernetes.label: problem}, is_out_of_reach=True)


def _endpoints(url: Url, addresses: Sequence[str], connection: Json) -> list[Endpoint]:
    host = split_address(url.addresses[0])[0]
    name = re.sub(r"^www\.|[.:].*$", "", host) if not host[:1].isdigit() else ""
    return [Endpoint(name, one, addresses[0], one, kind=url.kind, connection=connection) for one in addresses]


def _with_both_logins(url: Url, found: Discovery, of_servers: Json) -> Discovery:
    """Repeats the search from the found nodes, with the Sentinels' login for Sentinels and `of_servers` for the rest."""
    given: list[Endpoint] = []
    for service in sorted(
        (one.service for one in found.services), key=lambda one: bool(one.connection.sentinel)
    ):
        connection = dump(service.connection) if service.connection.sentinel else of_servers
        given += _endpoints(url, [node.address for node in service.nodes], connection)
    return services_at(given, SOURCE)


def _with_clients(url: Url, found: Discovery) -> Discovery:
    """Stores the URL's hosts and options in the store's connection, unless the URL is that of a manager's API."""
    if found.main is None or not urls.is_store(kind := found.main.service.kind):
        return found
    if not (urls.is_store(url.kind) or (url.kind == "http" and kinds.facts_of(kind).front_page)):
        return found
    hosts = [address for address in url.addresses if address not in found.main.read_entries]
    of_clients = {"url_hosts": hosts, "url_options": url.connection.get("url_options", {})}
    service = replace(found.main.service, connection=found.main.service.connection.over(of_clients))
    main, problems = replace(found.main, service=service), dict(found.problems)
    if url.ignored and (main.answers or main.missing):
        noun = "options" if url.ignored[1:] else "option"
        problems[SOURCE] = f"chaosboard ignores the {noun} {join(url.ignored)}."
    return Discovery(tuple(main if one is found.main else one for one in found.services), problems, main)
