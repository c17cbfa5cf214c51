"""Gives the endpoints of pods their entry addresses, kinds, health paths and calls."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from engine import kinds
from engine.inspection.endpoint import Endpoint
from engine.inspection.formats.reading import Field, number
from engine.inspection.ports import traffic
from engine.inspection.workloads import probes
from engine.inspection.workloads.hosts import Named
from engine.inspection.workloads.services import Names, Port, Service, without_domain
from engine.inspection.workloads.variables import Settings
from engine.target.connection import SCHEMES

WEB = ("", "http", "grpc")
MAX_ELSEWHERE = 20  # addresses of one pod
_FOR_READERS = re.compile(r"(^|-)(r|ro|read|reader|readonly|replicas?|repl|secondary|slaves?|standby)($|-)")
_OWN_HOST = re.compile(r"localhost|127\..*|0\.0\.0\.0|\[::1?\]")


@dataclass
class Member:
    """A pod, or all pods of a workload in a manifest.

    `containers` has that of each endpoint by its port. `peers` are the addresses that it was seen to call, and
    `node_ip` is the address of its Kubernetes node.
    """

    namespace: str
    labels: dict[str, str]
    endpoints: list[Endpoint]
    containers: dict[int, Field]
    settings: list[Settings]
    peers: Sequence[str] = ()
    node_ip: str = ""
    ways: list[tuple[Service, Port, int]] = field(default_factory=list)  # with the port in the pod

    def named_hosts(self) -> set[Named]:
        """Returns the hosts that the pod's settings name. A database's shared ConfigMaps don't count, since they are
        meant for its clients.
        """
        is_store = self.endpoints[0].kind not in WEB and bool(self.endpoints[0].address)
        return {host for one in self.settings for host in (one.own_hosts if is_store else one.hosts)}


def link_endpoints(members: Sequence[Member], names: Names, *, by_name: bool) -> list[Endpoint]:
    """Returns the pods' endpoints with their entry addresses, kinds and calls. With `by_name`, an entry has its Service's
    DNS name instead of the ClusterIP.
    """
    behind: dict[int, list[Member]] = {}
    for member in members:
        fronts = names.selecting(member.namespace, member.labels)
        member.ways = list(_ways(member, fronts))
        for front in fronts:
            behind.setdefault(id(front), []).append(member)
    auxiliary = {e.address for member in members for e in member.endpoints if _is_auxiliary(e)}
    called_as: dict[tuple[str, int], str] = {}  # by group and port, as the URLs of callers tell
    calls: list[tuple[set[str], set[str]]] = []
    for member in members:
        inside, elsewhere = set(member.peers) - auxiliary, set[str]()
        for called in sorted(member.named_hosts()):
            service, host = names.resolve(called.host, member.namespace)
            if service and (pods := behind.get(id(service))):
                exact = [e for pod in pods for e in _endpoints_behind(pod, service, called.port)]
                inside.update([e.address for e in exact] or [pod.endpoints[0].alias for pod in pods])
                if called.kind not in ("", "tcp"):
                    called_as |= {(e.group, e.own_port): called.kind for e in exact}
                continue
            if not names.services:  # a Service usually has the name of its workload
                name, _, namespace = without_domain(host).partition(".")
                inside.add(f"{namespace or member.endpoints[0].project}/{name}")
            if called.port and called.is_sure and not _OWN_HOST.fullmatch(host):
                elsewhere.add(_full_name(host, member.endpoints[0].project, called.port))
        calls.append((inside, elsewhere))
    known = {
        f"{e.service}.{e.project}.svc" for member in members for e in member.endpoints if not names.services
    }
    spreading = {front for front, pods in behind.items() if _count_pods(pods) > 1}
    return [
        replace(
            _complete_endpoint(
                endpoint,
                member,
                called_as.get((endpoint.group, endpoint.own_port), ""),
                spreading,
                by_name=by_name,
            ),
            calls=frozenset(inside),
            elsewhere=tuple(
                sorted(a for a in elsewhere if a.rpartition(":")[0] not in known)[:MAX_ELSEWHERE]
            ),
        )
        for member, (inside, elsewhere) in zip(members, calls, strict=True)
        for endpoint in member.endpoints
    ]


def _count_pods(members: Sequence[Member]) -> int:
    """Returns the number of pods, of which a member from a manifest may have several."""
    return sum(len({endpoint.member for endpoint in member.endpoints}) for member in members)


def _full_name(host: str, namespace: str, port: int) -> str:
    return f"{host}:{port}" if re.search("[.:]", host) else f"{host}.{namespace}.svc:{port}"


def _is_auxiliary(endpoint: Endpoint) -> bool:
    return traffic.is_auxiliary(endpoint.own_port, endpoint.port_name, software=endpoint.software)


def _ways(member: Member, services: Sequence[Service]) -> Iterator[tuple[Service, Port, int]]:
    """Yields each port of these Services that leads to the pod, with its number in the pod."""
    named = {
        name: port for one in member.containers.values() for name, port in probes.named_ports(one).items()
    }
    for service in services:
        for port in service.ports:
            if inside := number(port.target, 65535) or named.get(port.target):
                yield service, port, inside


def _endpoints_behind(pod: Member, service: Service, port: int) -> list[Endpoint]:
    """Returns the pod's endpoints behind a port of a Service. A headless Service leads to any port of the pod."""
    ports = {inside for one, way, inside in pod.ways if one is service and port in (0, way.number)}
    if service.is_headless and port:
        ports = {port}
    return [e for e in pod.endpoints if e.address and e.own_port in ports and (port or not _is_auxiliary(e))]


def _complete_endpoint(
    endpoint: Endpoint, member: Member, called_as: str, spreading: set[int], *, by_name: bool
) -> Endpoint:
    """Adds the kind, the health check and the entry address to a pod's endpoint. `spreading` has the `id` of each Service
    with several pods.
    """
    if not endpoint.own_port:
        return endpoint
    ways = [(service, port) for service, port, inside in member.ways if inside == endpoint.own_port]
    labels = [text for _, port in ways for text in (port.protocol, port.name)] + endpoint.port_name.split()
    kind, connection = probes.health_check_of(
        member.containers[endpoint.own_port],
        endpoint.own_port,
        endpoint.kind or called_as or next(filter(None, map(_kind_of_port_name, labels)), ""),
    )

    def name_of(service: Service) -> str:
        return f"{service.name}.{service.namespace or endpoint.project}.svc"

    known_at = [f"{host}:{port.number}" for s, port in ways for host in (name_of(s), *s.hosts)]
    known_at += [f"{member.node_ip}:{port.on_nodes}" for _, port in ways if port.on_nodes and member.node_ip]
    fronts = [(s, port) for s, port in ways if not s.is_headless and (by_name or s.hosts)]
    is_pooler = endpoint.software in kinds.facts_of(kind).poolers
    if kinds.facts_of(kind).replicator and not is_pooler:  # only the leader takes writes
        fronts = [
            (s, port)
            for s, port in fronts
            if id(s) not in spreading and not _FOR_READERS.search(s.name.replace(endpoint.service, ""))
        ]
    entry = ""
    if fronts:
        service, port = min(fronts, key=lambda way: _entry_sort_key(way[0], way[1], endpoint.service))
        entry = f"{name_of(service) if by_name else service.hosts[0]}:{port.number}"
    return replace(endpoint, kind=kind, connection=connection, entry=entry, known_at=tuple(known_at))


def _kind_of_port_name(label: str) -> str:
    """Returns the kind in a port's name, such as `http`, `grpc-api` or `tcp-redis`, or ""."""
    words = [word for word in re.split("[-/]", label.lower()) if word in SCHEMES]
    return next((kind for word in words if (kind := SCHEMES[word][0]) != "tcp"), "")


def _entry_sort_key(service: Service, port: Port, workload: str) -> tuple[bool, bool, bool, bool, str, int]:
    rest = service.name.replace(workload, "")
    is_auxiliary = traffic.is_auxiliary(0, rest, port.name)
    return (
        is_auxiliary,
        not service.namespace,
        bool(_FOR_READERS.search(rest)),
        bool(rest),
        service.name,
        port.number,
    )
