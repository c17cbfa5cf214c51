"""From the addresses that a user gave to the services of their cluster."""

import asyncio
import pkgutil
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from engine import kinds
from engine.formats.text import seconds, shorten
from engine.inspection import discovery
from engine.inspection.configuration.programs import kind_at
from engine.inspection.discovery import LIST_ALL, Discovered, Discovery
from engine.inspection.endpoint import Endpoint
from engine.inspection.members import asking, naming
from engine.inspection.members.found import Found
from engine.inspection.members.local import Local, is_cluster_software, serves
from engine.inspection.members.walk import Walk, prefer_local_endpoint
from engine.inspection.ports.admin_pages import Auxiliary
from engine.inspection.ports.offered_ports import Port
from engine.inspection.ports.protocols import Spoken, recognize, run_in_thread, verifies
from engine.target import split_address
from engine.target.connection import MAX_HOSTS
from engine.target.reported_addresses import ips_of

DEADLINE = 30.0  # seconds for the members of one cluster
MAX_QUOTED = 200  # characters of what a server sent
ALLOW = "Allow this host to connect there, or enter a URL that lists all hosts."
TRUST = "In the URL, name its CA file with ca=PATH, and use the host name that is in its certificate."
UNVERIFIED_MEMBERS = (
    "Some members were not reached with a verified name. "
    "Enter a URL that lists all hosts, by the names in their certificates."
)


def services_at(given: Sequence[Endpoint], source: str, local: Local | None = None) -> Discovery:
    """Discovers the whole cluster that the given endpoints belong to, and the service that elects its leader."""
    walks = run_in_thread(_search(given, local or Local.read()))
    if not walks[0].nodes:
        return Discovery((), {given[0].address: "Skipped: this is an SSH port or a forbidden address."})
    found, problem = services_of(walks, source, given), _why_incomplete(walks[0])
    return replace(found, problems={given[0].address: problem} if problem else {})


def services_of(walks: Sequence[Walk], source: str, given: Sequence[Endpoint] = ()) -> Discovery:
    """Returns the services of the nodes that were found. The first walk has those with the data."""
    ports = [port for number, walk in enumerate(walks) for port in _ports(walk, number)]
    services = discovery.services_of_ports(
        ports, {endpoint.key: source for endpoint, _ in ports}, are_grouped=True
    )
    services = tuple(_with_entry(_with_unreached(one, walks), given, walks[0]) for one in services)
    with_data = min(
        walks[0].nodes, key=lambda node: (node.told.is_helper, not node.spoken.well)
    ).endpoint.address
    main = next(one for one in services if any(node.address == with_data for node in one.service.nodes))
    return Discovery(services, {}, main)


async def _search(given: Sequence[Endpoint], local: Local) -> list[Walk]:
    walks = [walk := await _walk(given, local)]
    if walk.nodes and kinds.facts_of(walk.nodes[0].spoken.kind).coordinated:
        await _add_managers(walk)
        if coordinator := next(_coordinators(walk), None):
            walks.append(await _walk([coordinator], local))
    await asyncio.gather(*map(naming.name_all, walks))
    return walks


async def _walk(given: Sequence[Endpoint], local: Local) -> Walk:
    walk = Walk(local)
    for first in filter(None, await asyncio.gather(*(_ask_given_node(endpoint, walk) for endpoint in given))):
        if not await _follow_api(first, walk):
            await walk.add(first)
    if walk.nodes and kinds.facts_of(walk.nodes[0].spoken.kind).coordinated:
        await _add_managers(walk)  # a manager on this host lists the members on other hosts
    try:
        await asyncio.wait_for(walk.complete(), DEADLINE)
    except TimeoutError:
        walk.is_cut_short = True
    return walk


async def _ask_given_node(given: Endpoint, walk: Walk) -> Found | None:
    """Returns the node at a user's address, even without an answer. For a peer port it finds the clients' port."""
    ips: frozenset[str] = frozenset()
    with suppress(OSError):
        ips = await ips_of(given.address)
    local = walk.local.at(ips, given.port)
    kind = given.kind or (local.kind if local else kind_at(given.port))
    asked = replace(given, kind=kind, logins=local.logins if local else {})
    if not (answers := await recognize([asked])):
        return None
    spoken = answers[0][1]
    endpoint = prefer_local_endpoint(replace(given, service=given.service or spoken.kind), local, spoken)
    is_unrecognized = not spoken.heard or spoken.kind == "tcp"
    if is_unrecognized and local and serves(local, kind or "http"):
        found = await walk.at_client_port(local, local.own_port, kind or "http", spoken.connection)
        if found:
            return found
    is_front = bool(local and not serves(local, spoken.kind))
    return Found(
        *await asking.with_membership(endpoint, spoken, any_software=True), ips, given.address, is_front
    )


async def _follow_api(web: Found, walk: Walk) -> bool:
    """If a web server is the API of another kind, adds that kind's nodes to the walk. Returns whether it did."""
    if web.spoken.kind != "http" or web.spoken.membership or not web.spoken.heard:
        return False
    api = asking.node_at(web.endpoint, "http", web.spoken.connection)
    for kind, facts in kinds.every():
        if facts.members_at_api:
            with suppress(*asking.FAILURES):
                told = await asyncio.wait_for(pkgutil.resolve_name(facts.members_at_api)(api), asking.TIMEOUT)
                await walk.follow_names(replace(web, spoken=Spoken(kind, told.connection, membership=told)))
    return any(node.spoken.kind != "http" for node in walk.nodes)


async def _add_managers(walk: Walk) -> None:
    """Gives the nodes the names, the API and the calls of their failover manager."""
    kind = walk.nodes[0].spoken.kind
    if regroup := kinds.facts_of(kind).regroup:
        apis = await recognize(
            [port for node in walk.nodes for port in walk.local.manager_ports(node.endpoint)]
        )
        ports = await pkgutil.resolve_name(regroup)(
            kind, [*((n.endpoint, n.spoken) for n in walk.nodes), *apis]
        )
        for node, (endpoint, spoken) in zip(walk.nodes, ports, strict=False):
            if spoken.connection != node.spoken.connection:
                endpoint, spoken = await asking.with_membership(endpoint, spoken, any_software=True)
            node.endpoint, node.spoken = endpoint, spoken
    if urls := sorted({url for node in walk.nodes for url in node.spoken.connection.get("manager", ())}):
        for node in walk.nodes:
            node.spoken = replace(node.spoken, connection=node.spoken.connection | {"manager": urls})


def _coordinators(walk: Walk) -> Iterator[Endpoint]:
    """Yields the stores that the nodes' managers are connected to, without a login."""
    for node in walk.nodes:
        for address in sorted(node.endpoint.calls) if node.spoken.connection.get("manager") else ():
            with suppress(ValueError):  # the name of a compose service
                host, port = split_address(address)
                store = walk.local.at([host], port) or Endpoint("", address, "", kind=kind_at(port))
                if store.kind != node.spoken.kind and is_cluster_software(store):
                    yield Endpoint("", address, "", address, kind=store.kind)


def _ports(walk: Walk, number: int) -> Iterator[Port]:
    """Yields the ports of all found nodes, with one group for the servers and one for their helpers."""
    for is_helper in (False, True):
        nodes = [node for node in walk.nodes if node.told.is_helper == is_helper]
        group = f"{number} {is_helper}"
        selector = discovery.common_selector([node.endpoint for node in nodes]) if nodes else {}
        for node in nodes:
            endpoint = replace(node.endpoint, group=group, selector=selector)
            if not endpoint.driver:
                endpoint = replace(endpoint, service=nodes[0].endpoint.service)
            yield endpoint, node.spoken
            for other in walk.local.ports_of(endpoint):
                if other.own_port != endpoint.own_port:
                    yield replace(other, group=group), Spoken("tcp", auxiliary=Auxiliary.YES)


def _with_entry(found: Discovered, given: Sequence[Endpoint], walk: Walk) -> Discovered:
    """Sets the balancer in front of the servers as their entry address. With several addresses, clients use the URL's
    list instead.
    """
    addresses = {node.address for node in found.service.nodes}
    has_data = any(node.endpoint.address in addresses and not node.told.is_helper for node in walk.nodes)
    if not (has_data and walk.fronts):
        return found
    if all(front.told.is_read_only or front.told.is_helper for front in walk.fronts):
        return replace(found, read_entries=tuple(front.given for front in walk.fronts))
    entry = given[0].address if len(given) == 1 else ""
    return replace(found, service=replace(found.service, entry=entry))


def _with_unreached(found: Discovered, walks: Sequence[Walk]) -> Discovered:
    """Adds the members that the service's nodes name but that were not reached, each with the reason."""
    address = found.service.nodes[0].address
    for walk in walks:
        for node in walk.nodes:
            if node.endpoint.address == address:
                missed = walk.unreached(of_helpers=node.told.is_helper)
                if (
                    len({other.told.is_helper for other in walk.nodes}) == 1
                ):  # no second service can list them
                    missed |= walk.unreached(of_helpers=not node.told.is_helper)
                quoted = {
                    shorten(name, MAX_QUOTED): shorten(why, MAX_QUOTED)
                    for name, why in sorted(missed.items())
                }
                return replace(found, unreached=quoted)
    return found


def _why_incomplete(walk: Walk) -> str:
    first = walk.nodes[0].spoken
    if walk.is_cut_short:
        return f"The search stops after {MAX_HOSTS} addresses or {seconds(DEADLINE)}. Add the other nodes by hand."
    if verifies(first.connection) and walk.unreached(of_helpers=False):
        return UNVERIFIED_MEMBERS
    for node in walk.nodes:
        own = node.told.own_addresses if node.given and node.told.role and not node.endpoint.driver else ()
        if own and not any(address.endswith(f":{node.endpoint.port}") for address in own):
            address = shorten(own[0], MAX_QUOTED)
            return f"{node.given} may be a balancer: its server can't be reached at {address}. {ALLOW}"
    if (
        walk.cluster_name
        or any(node.spoken.membership for node in walk.nodes)
        or "" not in kinds.facts_of(first.kind).membership
    ):
        return ""
    if "password" in first.missing:
        return (
            "Nodes may be missing: the server lists its members only after a login. Add the login to the URL."
        )
    why = shorten(first.problem, MAX_QUOTED).rstrip(".") or "no answer"
    return f"Can't ask the server for its members: {why}. {TRUST if first.is_untrusted else LIST_ALL}"
