"""Finds the cluster behind an address in Kubernetes. The API server lists its pods, and each pod tells its role."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from engine import kinds
from engine.formats.json_object import Json
from engine.inspection.discovery import Discovered, Discovery
from engine.inspection.endpoint import Endpoint
from engine.inspection.members import asking, search
from engine.inspection.members.found import Found
from engine.inspection.members.local import Local
from engine.inspection.members.walk import Walk, with_port
from engine.inspection.ports.protocols import recognize, run_in_thread, verifies
from engine.inspection.sources.processes import BALANCERS
from engine.inspection.workloads.pod_ports import PodPorts
from engine.target import split_address
from engine.wire.dial import is_address


@dataclass(frozen=True)
class Way:
    """An address of the user, in a form that this host can use, with the ports of pods that it leads to."""

    given: Endpoint
    address: str
    behind: Sequence[Endpoint]
    is_of_pod: bool  # it is the pod's own name or IP address
    inside: str = ""  # the address as a pod of any namespace would write it


def services_in(ports: PodPorts, ways: Sequence[Way], of_servers: Json, source: str) -> Discovery:
    """Returns the store behind the user's addresses, with its pods and helpers, or nothing for mere poolers.

    `of_servers` is the servers' login, if the helpers have another one.
    """
    walk = run_in_thread(_Search(ports, of_servers).walk(ways))
    if not walk.nodes:
        return Discovery((), {})
    found = search.services_of([walk], source)
    services = tuple(_with_entry(one, ways, walk, ports) for one in found.services)
    main = next(new for old, new in zip(found.services, services, strict=True) if old is found.main)
    return Discovery(services, {}, main)


def _with_entry(found: Discovered, ways: Sequence[Way], walk: Walk, ports: PodPorts) -> Discovered:
    """Sets the user's Service as the servers' entry address, unless it may miss the leader. Helpers get a Service in any
    case.
    """
    addresses = {node.address for node in found.service.nodes}
    own = [node for node in walk.nodes if node.endpoint.address in addresses]
    fronts = [way for way in ways if not way.is_of_pod]
    if own[0].told.is_helper:  # their pods get new addresses, which open clients would never learn
        given = (way.address for way in fronts if way.behind[0].address in addresses)
        entry = next(given, "") or ports.cluster_ip(own[0].endpoint)
        return replace(found, service=replace(found.service, entry=entry))
    missing = tuple(way.address for way in fronts if _may_miss_leader([*walk.nodes, *walk.fronts], way))
    to_helpers = any(
        node.told.is_helper and node.endpoint.key == ways[0].behind[0].key for node in walk.nodes
    )
    entry = fronts[0].address if fronts and not (ways[1:] or missing or to_helpers) else ""
    return replace(found, service=replace(found.service, entry=entry), read_entries=missing)


def _may_miss_leader(nodes: Sequence[Found], way: Way) -> bool:
    """Tells whether a Service may send a write to a node that refuses it."""
    keys = {port.key for port in way.behind}
    behind = [node for node in nodes if node.endpoint.key in keys and not node.told.is_helper]
    if any(node.told.is_read_only for node in behind):
        return True
    has_one_writer = any(kinds.facts_of(node.spoken.kind).replicator for node in behind)
    is_unknown = not all(node.spoken.membership for node in behind)
    has_replicas = len({node.told.role for node in behind}) > 1
    return len(behind) > 1 and has_one_writer and (is_unknown or has_replicas)


@dataclass
class _Search:
    ports: PodPorts
    of_servers: Json
    found: Walk = field(default_factory=lambda: Walk(Local(())))
    _asked: set[str] = field(default_factory=set)

    async def walk(self, ways: Sequence[Way]) -> Walk:
        given, nodes = ways[0].given, self.found.nodes
        connection, host = given.connection, split_address(given.address)[0]
        if verifies(connection) and not is_address(host):  # no certificate has the IP address of a pod
            connection = {"server_name": host} | connection
        nodes += await self._ask_pods([port for way in ways for port in way.behind], given.kind, connection)
        for node in nodes:  # the list grows
            await self._add_named_members(node)
        self.found.fronts = [node for node in nodes if _is_front(node, nodes)]
        self.found.nodes = [_name_after_pod(node) for node in nodes if node not in self.found.fronts]
        with suppress(TimeoutError):  # members outside of Kubernetes
            await asyncio.wait_for(self.found.complete(), search.DEADLINE)
        return self.found

    async def _add_named_members(self, teller: Found) -> None:
        """Adds the pods of the members that a node names. A pooler names its server as its own address."""
        told, kind = teller.told, teller.spoken.kind
        for name in (*told.own_addresses, *told.members, *told.related):
            connection = teller.spoken.connection
            if name in told.related:
                login = self.of_servers if told.is_helper else {}
                connection = connection | login | told.related_connection
            with suppress(ValueError):
                named = self.ports.named(with_port(name, teller), teller.endpoint.project)
                if named := [port for port in named if port.project == teller.endpoint.project]:
                    self.found.skip(name)
                    self.found.nodes += await self._ask_pods(named, kind, connection)

    async def _ask_pods(self, ports: Sequence[Endpoint], kind: str, connection: Json) -> list[Found]:
        """Asks all pods of the clusters of these ports, each only once."""
        new = {e.key: e for port in ports for e in self.ports.cluster_of(port) if e.key not in self._asked}
        self._asked.update(new)
        asked = [
            replace(e, kind=kind or e.kind, connection=e.connection | connection, balances=False)
            for e in new.values()
        ]
        answers = await recognize(asked)  # a balancer passes the questions on to a server
        told = await asyncio.gather(*(asking.with_membership(*one, any_software=True) for one in answers))
        return [Found(e, spoken, frozenset({split_address(e.address)[0]})) for e, spoken in told]


def _is_front(node: Found, nodes: Sequence[Found]) -> bool:
    """Returns whether the pod is a pooler or balancer: a known one, or a Deployment's that reports another pod's ID."""
    endpoint = node.endpoint
    if endpoint.software in (*BALANCERS, *kinds.facts_of(node.spoken.kind).poolers):
        return True
    ids = {other.told.node_id for other in nodes if other.endpoint.group != endpoint.group} - {""}
    return "workload" in endpoint.driver["kubernetes"] and node.told.node_id in ids


def _name_after_pod(node: Found) -> Found:
    """Names a node after its pod. Its Service and its calls are left out, since the search knows them better."""
    endpoint = node.endpoint
    node.endpoint = replace(
        endpoint,
        service=f"{endpoint.service}-{node.told.role}" if node.told.is_helper else endpoint.service,
        node=endpoint.member if "pod" in endpoint.driver["kubernetes"] else "",
        entry="",
        alias="",
        calls=frozenset(),
    )
    return node
