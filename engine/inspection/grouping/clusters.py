"""Which nodes are one service. What they say of themselves counts most, then their connections, then their likeness."""

from collections.abc import Mapping, Sequence
from itertools import permutations

from engine import kinds, probes
from engine.inspection.endpoint import Endpoint
from engine.inspection.grouping import replication
from engine.inspection.ports.protocols import Spoken

Member = tuple[str, str]  # the group of a node that its source guessed, and its name in that group
Ports = Sequence[tuple[Endpoint, Spoken]]


def services_of(nodes: Mapping[Member, Ports]) -> dict[Member, str]:
    """Returns a key for each node, which is the same for the nodes of one service. Each node comes with its ports, the
    main one first.
    """
    told = {member: cluster for member, ports in nodes.items() if (cluster := _cluster_key(*ports[0]))}
    in_group: dict[str, set[str]] = {}
    for (group, _), cluster in told.items():
        in_group.setdefault(group, set()).add(cluster)
    services, guessed = {}, _guess_groups(nodes)
    for member, ports in nodes.items():
        alike = in_group.get(member[0], set())
        is_silent = len(alike) == 1 and not ports[0][1].well  # such as a member that is starting
        services[member] = told.get(member) or (min(alike) if is_silent else guessed[member])
    clusters = set(told.values())
    for pair in (*_connected_pairs(nodes), *_replication_pairs(nodes), *_pairs_naming_each_other(nodes)):
        kept, merged = sorted((services[member] for member in pair), key=lambda name: name not in clusters)
        if merged not in clusters:
            services = {member: kept if name == merged else name for member, name in services.items()}
    return services


def _guess_groups(nodes: Mapping[Member, Ports]) -> dict[Member, str]:
    """Returns a guessed group for each node. Stores that only look alike hold different data, so they must also be
    connected.

    Two are connected if one calls the other, or both call a third. Replicas of one compose service stay together.
    """
    groups = {member: member[0] for member in nodes}
    first_at: dict[tuple[str, str], Member] = {}
    for member, ((endpoint, spoken), *_) in nodes.items():
        if spoken.kind == "http" and spoken.membership:  # the agents and servers of Consul start alike
            groups[member] += spoken.membership.cluster
        if endpoint.sockets is None or not _is_store(endpoint, spoken):
            continue
        groups[member] = " ".join(member)
        addresses = filter(None, (*_without_helper_ports(endpoint.sockets, spoken.kind), endpoint.alias))
        joined = {groups[first_at.setdefault((member[0], address), member)] for address in addresses}
        groups = {other: groups[member] if name in joined else name for other, name in groups.items()}
    return groups


def _without_helper_ports(sockets: frozenset[str], kind: str) -> list[str]:
    """Drops the addresses of helpers that unrelated nodes may share, such as a port mapper. `_connected_pairs` covers
    these ports later.
    """
    facts = kinds.facts_of(kind)
    shared = tuple(f":{port}" for port in facts.auxiliary_ports.get("", ()) if facts.meshed)
    return [address for address in sockets if not address.endswith(shared)]


def _is_store(endpoint: Endpoint, spoken: Spoken) -> bool:
    facts = kinds.facts_of(spoken.kind)
    if endpoint.balances or endpoint.program in facts.poolers:
        return False
    return probes.REGISTRY.get(probes.usual_for(spoken.kind)).leads


def _software(endpoint: Endpoint, spoken: Spoken) -> str:
    """Returns a port's kind and program, or "" for a balancer. A proxy answers like the servers behind it, but runs
    another program.
    """
    return "" if endpoint.balances else f"{spoken.kind} {endpoint.program}"


def _cluster_key(endpoint: Endpoint, spoken: Spoken) -> str:
    """Returns a key for the cluster that the node reports, or "". It has the project, since two compose projects often
    use the same stock name.
    """
    software = _software(endpoint, spoken)
    return f"{software} in {endpoint.project}/{spoken.cluster}" if software and spoken.cluster else ""


def _replication_pairs(nodes: Mapping[Member, Ports]) -> list[tuple[Member, Member]]:
    """Returns each (primary, replica) pair. Pods are left out, since a selector finds only one workload."""
    members = {ports[0][0].key: member for member, ports in nodes.items()}
    stores = [
        main for main, *_ in nodes.values() if _is_store(*main) and "kubernetes" not in main[0].selector
    ]
    return [(members[source.key], members[replica.key]) for replica, source in replication.pairs(stores)]


def _pairs_naming_each_other(nodes: Mapping[Member, Ports]) -> list[tuple[Member, Member]]:
    """Returns the pairs of nodes, except pods, that report the same cluster and of which one lists the other."""
    told = [
        (member, endpoint, spoken.membership)
        for member, ((endpoint, spoken), *_) in nodes.items()
        if spoken.membership and spoken.membership.cluster and "kubernetes" not in endpoint.selector
    ]
    return [
        (member, other)
        for (member, endpoint, own), (other, named, its) in permutations(told, 2)
        if (own.cluster, endpoint.program, endpoint.project) == (its.cluster, named.program, named.project)
        and named.names(endpoint).union(its.own_addresses).intersection(own.members)
    ]


def _connected_pairs(nodes: Mapping[Member, Ports]) -> list[tuple[Member, Member]]:
    """Returns the pairs in which one node calls any port of the other, for kinds whose nodes all interconnect."""
    software = {
        member: name
        for member, ports in nodes.items()
        if kinds.facts_of(ports[0][1].kind).meshed and (name := _software(*ports[0]))
    }
    owners = {
        (name, address): member
        for member, name in software.items()
        for endpoint, _ in nodes[member]
        for address in (endpoint.address, endpoint.alias, *endpoint.known_at)
    }
    return [
        (member, owners[name, call])
        for member, name in software.items()
        for call in sorted(nodes[member][0][0].calls)
        if (name, call) in owners
    ]
