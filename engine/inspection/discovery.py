"""Discovery: the services that run already, each as it could be registered."""

import pkgutil
import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from graphlib import TopologicalSorter
from itertools import product
from typing import Any

from engine import kinds
from engine.formats.json_object import Json
from engine.formats.text import in_order, join
from engine.inspection.configuration.programs import stem
from engine.inspection.endpoint import Endpoint
from engine.inspection.grouping import peer_ports, replication
from engine.inspection.grouping.clusters import services_of
from engine.inspection.grouping.entries import entries, leads_to
from engine.inspection.members import helpers
from engine.inspection.members.asking import with_memberships
from engine.inspection.ports.offered_ports import choose_ports
from engine.inspection.ports.protocols import Spoken, recognize, run_in_thread, spoken_without_answer
from engine.inspection.sources import search
from engine.inspection.sources.containers import Containers
from engine.inspection.sources.processes import Processes
from engine.inspection.workers import is_named_worker, is_store
from engine.parameters import build
from engine.target import WORKER, Node, Target
from engine.target.connection import Connection

Group = list[tuple[Endpoint, Spoken]]
Members = dict[tuple[str, str], Group]  # the ports of each node, by its group and member
LIST_ALL = "Enter a URL that lists all hosts."


@dataclass(frozen=True)
class Discovered:
    """A service as it could be registered.

    `source` says where it was found, `about` what runs there, `project` what it belongs to; `missing` are fields that
    only people know. `answers` tells whether its nodes answered a check, and `advice` what to do if they are out of
    reach. `other_ports` are ports of its nodes that no service is offered for, such as those of metrics.
    `calls` are the addresses that a worker is connected to. `health_paths` are those of Actuator that answer.
    """

    service: Target
    source: str
    about: str
    missing: tuple[str, ...] = ()
    answers: bool = True
    project: str = ""
    advice: str = ""
    other_ports: tuple[int, ...] = ()
    calls: tuple[str, ...] = ()
    health_paths: tuple[str, ...] = ()
    elsewhere: tuple[str, ...] = ()  # addresses in its settings that belong to no discovered service
    roles: dict[str, str] = field(default_factory=dict)  # such as `primary` or `follower`, by node name
    election: str = ""  # a sentence that says what elects the leader
    unreached: dict[str, str] = field(default_factory=dict)  # the reason for each member that is left out
    read_entries: tuple[str, ...] = ()  # given addresses of balancers that lead to replicas or Sentinels

    @property
    def heading(self) -> str:
        """Returns the line that a terminal shows above the service's nodes: its name, kind and what runs there."""
        return ", ".join(filter(None, [f"{self.service.name}: {self.service.kind}", self.about]))

    def document(self) -> Json:
        """Returns the service's document for registering it, without the environment and `max_down`, which stay as they
        are.
        """
        document: dict[str, Any] = dict(self.service.to_dict())
        return {key: value for key, value in document.items() if key not in ("environment", "max_down")}

    def to_dict(self) -> Json:
        lists = {
            "missing": list(self.missing),
            "other_ports": list(self.other_ports),
            "calls": list(self.calls),
            "health_paths": list(self.health_paths),
            "elsewhere": list(self.elsewhere),
            "read_entries": list(self.read_entries),
        }
        return {**vars(self), **lists, "service": self.document()}


@dataclass(frozen=True)
class Discovery:
    """The services, those that others need first; and why a source has none, by the name of the source."""

    services: tuple[Discovered, ...]
    problems: dict[str, str]
    main: Discovered | None = None  # of a cluster that was found from an address: the service with the data
    is_out_of_reach: bool = (
        False  # it runs in pods that this host can't reach; its only problem has the remedy
    )

    def to_dict(self) -> Json:
        main = {"main": self.main.service.name} if self.main else {}
        return {
            "services": [service.to_dict() for service in self.services],
            "problems": self.problems,
            **main,
        }


def discover() -> Discovery:
    """Returns the running services that all sources know. One that two sources know is listed once."""
    searched = search()
    known: dict[str, Endpoint] = {}
    sources: dict[str, str] = {}
    for answer in searched:
        for endpoint in answer.endpoints:
            if known.setdefault(endpoint.key, endpoint) is endpoint:
                sources[endpoint.key] = answer.source.label
    services = _without_clients(_services(_without_strays(list(known.values())), sources))
    return Discovery(services, {answer.source.label: answer.problem for answer in searched if answer.problem})


def _without_strays(endpoints: Sequence[Endpoint]) -> list[Endpoint]:
    """Drops each process without a port, unless it calls a service that was found, a database or a broker."""
    served = {address for e in endpoints for address in (e.address, *e.known_at)}
    return [
        e
        for e in endpoints
        if e.address
        or e.known_at
        or e.noun != "pid"
        or any(call in served or (":" in call and is_store(call)) for call in e.calls)
    ]


def _without_clients(found: Sequence[Discovered]) -> tuple[Discovered, ...]:
    """Drops the processes that call only web services, which are taken for a user's scripts unless they are named as
    workers.
    """
    kind_of = {one.service.name: one.service.kind for one in found}

    def is_client(one: Discovered) -> bool:
        service, node = one.service, one.service.nodes[0]
        if service.kind != WORKER or node.control != "process" or any(map(is_store, one.calls)):
            return False
        if any(service.name in other.service.depends_on for other in found):  # it serves a Unix socket
            return False
        if "pid_file" in node.control_params:  # pm2 runs it
            return False
        named = is_named_worker([service.name, str(node.control_params.get("match", ""))])
        return not named and all(kind_of[name] == "http" for name in service.depends_on)

    return tuple(one for one in found if not is_client(one))


def described(endpoints: Iterable[Endpoint], source: str) -> tuple[Discovered, ...]:
    """Returns the services of endpoints that were read from a document."""
    endpoints = list(endpoints)
    return _services(endpoints, dict.fromkeys((e.key for e in endpoints), source))


def of_endpoints(endpoints: Sequence[Endpoint], *, ask: bool) -> tuple[Discovered, ...]:
    """Groups the endpoints of processes and containers into services. Without `ask`, no port is contacted."""
    sources = {e.key: (Containers if e.noun == "container" else Processes).label for e in endpoints}
    return _services(endpoints, sources, ask=ask) if endpoints else ()


def free_name(wanted: str, taken: Container[str]) -> str:
    """Returns `wanted`, or if that is taken, the first free one of `wanted-2`, `wanted-3` and so on."""
    name, number = wanted, 1
    while name in taken:
        number += 1
        name = f"{wanted}-{number}"
    return name


async def _recognize_ports(endpoints: Sequence[Endpoint]) -> Group:
    """Returns each endpoint with the protocol that it speaks, regrouped by the rules of its kind."""
    ports = await recognize(endpoints)
    for kind in sorted({spoken.kind for _, spoken in ports}):
        if regroup := kinds.facts_of(kind).regroup:
            ports = await pkgutil.resolve_name(regroup)(kind, ports)
    return await with_memberships(ports)


def _services(
    endpoints: Iterable[Endpoint], sources: Mapping[str, str], *, ask: bool = True
) -> tuple[Discovered, ...]:
    ports = (
        run_in_thread(_recognize_ports(list(endpoints)))
        if ask
        else [(e, spoken_without_answer(e)) for e in endpoints]
    )
    return services_of_ports(ports, sources)


def services_of_ports(
    asked: Group, sources: Mapping[str, str], *, are_grouped: bool = False
) -> tuple[Discovered, ...]:
    """Groups recognized ports into named services with their dependencies. With `are_grouped`, each group of endpoints is
    exactly one service.
    """
    asked = helpers.link_helpers(asked)
    members: Members = {}
    for endpoint, spoken in asked:
        members.setdefault((endpoint.group, endpoint.member), []).append((endpoint, spoken))
    running = [endpoint for endpoint, _ in asked if endpoint.sockets or endpoint.noun == "pid"]
    chosen = {
        member: choose_ports(peer_ports.mark_peer_ports(ports, running)) for member, ports in members.items()
    }
    alike: dict[str, list[Group]] = {}
    main_first = {member: [chosen[member][0], *ports] for member, ports in members.items()}
    service_of = {member: member[0] for member in members} if are_grouped else services_of(main_first)
    for member, service in service_of.items():
        alike.setdefault(service, []).append(chosen[member])
    names = _name_groups(group for nodes in alike.values() for group in _by_protocol(nodes))
    rest = {name: list(_all_own_endpoints(group, members, chosen)) for name, group in names.items()}
    owners: dict[str, set[str]] = {}
    for name, known in rest.items():
        for endpoint in known:
            for address in filter(None, (endpoint.address, endpoint.alias, *endpoint.known_at)):
                owners.setdefault(address, set()).add(name)
    needs = _needs(names, owners)
    services: dict[str, Discovered] = {}
    in_front = entries(names)
    configured = (item for group in names.values() for e, _ in group for item in e.configured.items())
    logins = {owner: login for address, login in configured if login for owner in owners.get(address, ())}
    for name in _needed_first(needs):
        needed = [services[other].service for other in sorted(needs[name])]
        unoffered = tuple(sorted({e.own_port for e in rest[name]} - {e.own_port for e, _ in names[name]}))
        found = _build_service(name, names[name], needed, sources, logins.get(name, {}))
        target = replace(found.service, entry=in_front.get(name, ""))
        services[name] = replace(found, service=target, other_ports=unoffered)
    return tuple(services.values())


def _all_own_endpoints(group: Group, members: Members, chosen: Members) -> Iterator[Endpoint]:
    """Yields all endpoints of a service's nodes, except those at the ports of other services."""
    for own, _ in group:
        member = own.group, own.member
        others = {endpoint.own_port for endpoint, _ in chosen[member]} - {own.own_port}
        yield from (endpoint for endpoint, _ in members[member] if endpoint.own_port not in others)


def _by_protocol(nodes: Sequence[Group]) -> list[Group]:
    """Splits alike nodes into one group for each service that they offer. Each node lists its main port first."""
    groups = {(group[0][1].kind, 0): group for group in _by_kind([ports[0] for ports in nodes])}
    for ports in nodes:
        for i, (endpoint, spoken) in enumerate(ports[1:], 1):
            earlier = sum(other.kind == spoken.kind for _, other in ports[:i])
            groups.setdefault((spoken.kind, earlier), []).append((endpoint, spoken))
    return list(groups.values())


def _by_kind(nodes: Group) -> list[Group]:
    """Groups the nodes by kind of service. A node that failed its check joins the first group."""
    groups: dict[str, Group] = {}
    for endpoint, spoken in sorted(nodes, key=lambda node: -node[1].rank):
        if groups and not spoken.well:
            spoken = replace(next(iter(groups.values()))[0][1], well=False)
        groups.setdefault(spoken.kind, []).append((endpoint, spoken))
    return list(groups.values())


def _name_groups(groups: Iterable[Group]) -> dict[str, Group]:
    """Gives each group a unique name. If two stores want the same name, the one that is called keeps it."""
    groups = list(groups)
    called = {call for group in groups for e, _ in group for call in (*e.calls, *e.configured)}
    in_use = [any(e.address in called and spoken.kind != "http" for e, spoken in group) for group in groups]
    wanted = _wanted_names(groups)
    names: dict[str, int] = {}
    for i in sorted(range(len(groups)), key=lambda i: not in_use[i]):
        names[free_name(wanted[i], names)] = i
    by_port = [
        sorted(group, key=lambda pair: (pair[0].port, in_order(pair[0].node or pair[0].member)))
        for group in groups
    ]
    return {name: _primary_first(by_port[names[name]]) for name in sorted(names, key=names.__getitem__)}


def _wanted_names(groups: Sequence[Group]) -> list[str]:
    """Returns a name for each group. Balancers of the same name get their backend's as a prefix, as in `db-haproxy`."""
    plain = [_common_name([e.service for e, _ in _primary_first(group)]) for group in groups]
    wanted = []
    for name, ((front, spoken), *_) in zip(plain, groups, strict=True):
        is_ambiguous = front.balances and plain.count(name) > 1
        behind = [
            other
            for other, group in zip(plain, groups, strict=True)
            if is_ambiguous and other != name and leads_to(front, spoken, group)
        ]
        wanted.append(f"{min(behind)}-{name}" if behind else name)
    return wanted


def _primary_first(group: Group) -> Group:
    """Sorts replicas to the end of the group. Nodes that have names of their own keep their order."""
    roles = replication.roles(group)
    return sorted(group, key=lambda pair: not pair[0].node and roles.get(pair[0].key) == "replica")


def _common_name(names: Sequence[str]) -> str:
    """Returns the name that the nodes have in common: `pg` for pg1 and pg2, and `db` for db-primary and db-replica."""
    if len(set(names)) == 1:
        return names[0]
    stems = {stem(name) for name in names}
    return stems.pop() if len(stems) == 1 else re.sub(r"(?<=\D)\d+", "", names[0], count=1)


def _needs(names: Mapping[str, Group], owners: Mapping[str, set[str]]) -> dict[str, set[str]]:
    """Returns the services that each one needs, without cycles. In a cycle, a balancer's call counts most and a variable
    least.
    """
    needs: dict[str, set[str]] = {name: set() for name in names}
    needed_by: dict[str, set[str]] = {name: set() for name in names}
    balancers_first = sorted(names, key=lambda name: not names[name][0][0].balances)
    for is_seen, name in product((True, False), balancers_first):
        above, pending = {name}, [name]
        while pending:
            further = needed_by[pending.pop()] - above
            above |= further
            pending += further
        calls = {call for e, _ in names[name] for call in (e.calls if is_seen else e.configured)}
        needs[name] |= {owner for call in calls for owner in owners.get(call, ())} - above
        for other in needs[name]:
            needed_by[other].add(name)
    return needs


def _needed_first(needs: Mapping[str, set[str]]) -> list[str]:
    depths: dict[str, int] = {}
    for name in TopologicalSorter(needs).static_order():
        depths[name] = 1 + max((depths[needed] for needed in needs[name]), default=0)
    return sorted(needs, key=depths.__getitem__)


def _build_service(
    name: str, group: Group, needed: Sequence[Target], sources: Mapping[str, str], login: Json
) -> Discovered:
    """Builds the discovered service of a group. A caller's user and database (`login`) are proposed if it refuses the
    default user.
    """
    first, spoken = group[0]
    told = {endpoint.key: own.membership for endpoint, own in group if own.membership}
    roles = replication.roles(group) | {key: own.role for key, own in told.items() if own.role}
    nodes = [
        Node(
            name=node_name,
            address=endpoint.address,
            control=next(iter(endpoint.driver), ""),
            control_params=next(iter(endpoint.driver.values()), {}),
            aliases=endpoint.aliases,
        )
        for node_name, (endpoint, _) in zip(_node_names(name, group), group, strict=True)
    ]
    connection = build(Connection, (login if "user" in spoken.missing else {}) | spoken.connection)
    health_ports = {page.get("port") for endpoint, _ in group for page in endpoint.health_pages[:1]}
    if connection.port and len(health_ports) > 1:  # one port can't stand for all nodes
        connection = replace(connection, port=None, path="", port_only=True)
    behind = next((other.connection for other in needed if other.kind == spoken.kind), None)
    if first.balances and behind and not connection.user:
        connection = replace(connection, user=behind.user, database=behind.database)
    return Discovered(
        service=Target(
            name,
            tuple(nodes),
            spoken.kind,
            depends_on=tuple(other.name for other in needed),
            connection=connection,
            selector=common_selector([endpoint for endpoint, _ in group]),
        ),
        source=next(sources[endpoint.key] for endpoint, _ in group if endpoint.key in sources),
        about=_about([endpoint for endpoint, _ in group]),
        missing=tuple(name for name in spoken.missing if name != "user" or not connection.user),
        answers=all(spoken.well for _, spoken in group),
        project=first.project,
        health_paths=spoken.health_paths if connection.path else (),
        calls=tuple(sorted({call for e, _ in group if not e.address for call in e.calls if ":" in call})),
        elsewhere=first.elsewhere,
        roles={node.name: roles[e.key] for node, (e, _) in zip(nodes, group, strict=True) if e.key in roles},
        advice=next(filter(None, _advice(group)), ""),
        election=next((own.election for own in told.values() if own.election), ""),
    )


def _node_names(service: str, group: Group) -> list[str]:
    """Returns the names that the nodes have of their own, and numbers for the others."""
    own = [endpoint.node for endpoint, _ in group]
    names = [name if own.count(name) == 1 else "" for name in own]
    numbered = f"{service}{'-' if service[-1:].isdigit() else ''}"
    for i, name in enumerate(names):
        names[i] = name or free_name(f"{numbered}{i + 1}" if group[1:] else service, names)
    return names


def _advice(group: Group) -> Iterator[str]:
    """Yields the advice for a group's unreachable or missing nodes, the most urgent first."""
    yield from (endpoint.advice for endpoint, spoken in group if not (spoken.well or spoken.missing))
    for membership in filter(None, (spoken.membership for _, spoken in group)):
        if membership.size > len(group):
            yield f"Nodes are missing: found {len(group)} of at least {membership.size}. {membership.remedy or LIST_ALL}"
        yield membership.note


def common_selector(endpoints: Sequence[Endpoint]) -> dict[str, Json]:
    """Returns the first node's selector with the compose services of all nodes, or {} if that would miss a node."""
    selector = endpoints[0].selector
    if any(e.group != endpoints[0].group and _scope(e.selector) != _scope(selector) for e in endpoints):
        return {}
    if "service" not in selector.get("docker", {}):
        return selector
    services = {name for endpoint in endpoints for name in endpoint.selector["docker"]["service"]}
    return {"docker": {**selector["docker"], "service": sorted(services, key=in_order)}}


def _scope(selector: Mapping[str, Json]) -> Mapping[str, Json]:
    """Returns the selector without the names of its compose services."""
    return {"docker": {**selector["docker"], "service": None}} if "docker" in selector else selector


def _about(endpoints: Sequence[Endpoint]) -> str:
    """Describes what runs there, as in `gunicorn, pid 4711 and 4712`."""
    endpoints = [endpoint for endpoint in endpoints if endpoint.noun] or endpoints
    first = endpoints[0]
    members = join([endpoint.member for endpoint in endpoints])
    return f"{first.program}, {first.noun} {members}" if first.noun else first.program


def as_worker(document: Json) -> Json:
    """Returns the service's document as that of a worker, once a user has said that it has no port."""
    return {
        **document,
        "kind": WORKER,
        "nodes": [{**node, "address": ""} for node in document.get("nodes", ())],
    }


def located(document: Json, port: int) -> Json:
    """Returns the service's document with the port that a user has entered, and with the kind that answers there."""
    nodes = []
    for node in document["nodes"]:
        address, driver = node["address"], node.get("driver") or {}
        if not Endpoint("", address, "").port:
            address = f"{address}:{port}"
        if "ssh" in driver:
            driver = {"ssh": {**driver["ssh"], "local": {"process": {"port": port}}}}
        nodes.append({**node, "address": address, "driver": driver})
    kind, connection = document.get("kind", ""), document.get("connection") or {}
    kind = "" if kind == "tcp" else kind
    first = Endpoint(document["name"], nodes[0]["address"], "", kind=kind, connection=connection)
    spoken = [spoken for _, spoken in run_in_thread(recognize([first]))] if first.port else []
    there: Json = {"kind": spoken[0].kind, "connection": spoken[0].connection} if spoken else {}
    return {**document, **there, "nodes": nodes}
