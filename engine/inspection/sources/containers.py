"""Containers of the Docker engine that the environment names, or of the usual one."""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar
from urllib.parse import urlsplit

from engine import kinds
from engine.drivers.docker import engine as docker
from engine.drivers.docker import reach as docker_reach
from engine.drivers.shared import backends
from engine.errors import Unreachable
from engine.formats.json_object import Json
from engine.host.network import callers, networks
from engine.host.processes import tree
from engine.inspection import workers
from engine.inspection.configuration.balancers import routes_of
from engine.inspection.configuration.logins import logins
from engine.inspection.configuration.programs import image_name, kind_at, kind_of, likeness, stem
from engine.inspection.dependency_settings import spring
from engine.inspection.dependency_settings.named_dependencies import dependencies
from engine.inspection.endpoint import Endpoint
from engine.inspection.grouping.replication import replication_calls
from engine.inspection.ports.traffic import port_names
from engine.inspection.sources import DEADLINE, Source
from engine.inspection.sources.processes import BALANCERS, OBSERVERS
from engine.target import WORKER, split_address

COMPOSE = "com.docker.compose."  # begins the labels by which compose knows its containers
SWARM_SERVICE = "com.docker.swarm.service.name"


class Containers(Source):
    """Containers of one compose service are nodes of one service, as are those that run alike under numbered names."""

    label: ClassVar[str] = "Docker"
    rank: ClassVar[int] = 0  # its engine would restart a container whose process was killed

    def endpoints(self) -> Iterable[Endpoint]:
        backend = backends.pin("docker", {})
        url = backend.get("base_url") or docker.usual_engine()  # the latter raises why there is none
        parts = urlsplit(url)
        if parts.scheme == "unix" and not Path(parts.path).exists():
            raise Unreachable(f"Not found at {parts.path}.")
        with docker.engine(url, DEADLINE) as api:
            foreign = [
                _add_details(api, found)
                for found in docker.list_containers(api)
                if not docker.is_part_of_chaosboard(found)
            ]
        reach = docker_reach.Reach(url)
        return [
            one.on_backend("docker", backend) for container in foreign for one in _endpoints(container, reach)
        ]


def _add_details(api: Any, container: Json) -> Json:
    """Returns the container with its environment and all its ports. The engine lists no port that is unexposed or in an
    internal network.
    """
    if not (attrs := docker.inspect(api, container["Id"])):
        return container
    exposed = [text.partition("/") for text in attrs["Config"].get("ExposedPorts") or {}]
    ports = {int(port) for port, _, protocol in exposed if port.isdecimal() and protocol in ("tcp", "")}
    seen: Json = {}  # what only the host of the container knows
    if docker.is_on_this_host(attrs["Id"], pid := attrs["State"]["Pid"]):
        with suppress(Unreachable):  # it has just ended
            pids = [process["pid"] for process in tree(pid)]
            seen = {"Listens": networks.listening_ports(pids, pid), "Calls": callers.calls_of(pids, pid)}
            seen["Pids"] = pids
            seen["Routes"] = next(filter(None, map(routes_of, pids)), {})
            seen["Spring"] = next((b for b in map(spring.of_process, pids) if b != spring.Boot()), None)
    ports.update(seen.get("Listens", ()))
    if not any(network.get("IPAddress") for network in container["NetworkSettings"]["Networks"].values()):
        ports = set()
    unlisted = [{"PrivatePort": port, "Type": "tcp"} for port in ports]
    environment = dict(text.partition("=")[::2] for text in attrs["Config"].get("Env") or ())
    return container | seen | {"Ports": [*container["Ports"], *unlisted], "Env": environment}


def _endpoints(container: Any, reach: docker_reach.Reach) -> Iterator[Endpoint]:
    name, labels = container["Names"][0].lstrip("/"), container["Labels"]
    project, service = labels.get(f"{COMPOSE}project", ""), labels.get(f"{COMPOSE}service", "")
    image = image_name(container["Image"])
    needed = [part.partition(":")[0] for part in labels.get(f"{COMPOSE}depends_on", "").split(",") if part]
    words, environment = container["Command"].split(), container.get("Env") or {}
    kind, named = kind_of([image, *words]), port_names(words, environment)
    programs = {image, *(Path(word).name for word in words)}
    name_in_swarm = labels.get(SWARM_SERVICE, "")
    group = (
        f"{project}/{_cluster_key(service, container, kind)}"
        if service
        else likeness(image, (name_in_swarm or name,))
    )
    selector: Json = {"project": project, "service": [service]}
    member = Endpoint(
        service=service or name_in_swarm or re.sub(r"[-_.]?\d+$", "", name) or name,
        address="",
        group=group,
        member=name,
        noun="container",
        program=image,
        driver={"docker": {"container": name}},
        alias=f"{project}/{service}" if service else "",
        calls=frozenset(f"{project}/{other}" for other in needed),
        project=project,
    )
    if _is_worker(container, kind, [member.service, *words]):
        hosts = {f"{project}/{host}" for host in workers.hosts_in(environment)} if service else set()
        calls = member.calls | hosts | _calls(container)
        yield replace(member, kind=WORKER, calls=calls, selector={"docker": selector} if service else {})
        return
    if kinds.facts_of(kind).meshed:
        member = replace(member, calls=member.calls | _calls(container))
    if service and kind in ("", "http") and image not in OBSERVERS:
        found = dependencies(environment, words).items()
        member = replace(member, configured={f"{project}/{one.host}": login for one, login in found})
    own = [network.get("IPAddress") for network in container["NetworkSettings"]["Networks"].values()]
    addresses = _addresses(container, reach)
    if "Calls" in container and not name_in_swarm:
        listens = [f"{host}:{port}" for host in own if host for port in container["Listens"]]
        published = [address for address, _ in addresses]
        outward = [call for call in container["Calls"] if not call.startswith(("127.", "[::1]"))]
        calls = frozenset(_calls(container | {"Calls": outward}))
        follows = _calls(container | {"Calls": replication_calls(kind, container.get("Pids", ()))})
        member = replace(member, sockets=calls.union(listens, published), follows=calls & follows)
    boot = container.get("Spring") or spring.Boot()
    for address, port in addresses:
        beside = {
            n: split_address(at)[1]
            for at, n in addresses
            if split_address(at)[0] == split_address(address)[0]
        }
        yield replace(
            member,
            address=address,
            kind=kind or kind_at(port),
            known_at=tuple(f"{host}:{port}" for host in own if host),
            selector={"docker": {"port": port, **selector}} if service else {},
            advice=reach.why_not_at(container, address),
            balances=not programs.isdisjoint(BALANCERS),
            route=container.get("Routes", {}).get(port),
            inside=port,
            port_name=(named | boot.port_names()).get(port, ""),
            health_pages=boot.health_pages(port, beside),
            software=image,
            logins=logins(environment),
        )


def _is_worker(container: Json, kind: str, words: list[str]) -> bool:
    """Returns whether the container serves no port. An exposed port is no proof, since a worker often shares a web
    server's image.
    """
    ports = docker_reach.tcp_ports(container)
    if container.get("Listens") or any(port.get("PublicPort") for port in ports):
        return False
    if workers.is_named_worker(words) or container.get("Calls"):
        return True
    seen = "Listens" in container or (container.get("HostConfig") or {}).get("NetworkMode") != "host"
    return seen and not ports and not kind


def _calls(container: Json) -> set[str]:
    """Returns the addresses that the container is connected to, with its gateway as 127.0.0.1."""
    gateways = {network.get("Gateway") for network in container["NetworkSettings"]["Networks"].values()}
    ends = (call.rpartition(":") for call in container.get("Calls", ()))
    return {f"{'127.0.0.1' if host in gateways else host}:{port}" for host, _, port in ends}


def _cluster_key(service: str, container: Json, kind: str) -> str:
    """Returns a key that is the same for the compose services of one cluster. It ignores a database's command, which
    differs between members.
    """
    image = stem(image_name(container["Image"]))  # compose names one that it builds after its service
    return f"{stem(service)} {likeness(image, (container['Command'] if kind in ('', 'http') else kind,))}"


def _addresses(container: Any, reach: docker_reach.Reach) -> list[tuple[str, int]]:
    """Returns the address and inner number of each TCP port of the container that is published or in reach.

    In a container, chaosboard prefers direct addresses: the engine may publish ports on another host.
    """
    exposed = sorted({port["PrivatePort"] for port in docker_reach.tcp_ports(container)})
    published = [
        (address, port) for port in exposed for address in reach.published_addresses(container, port)[:1]
    ]
    if published and not reach.inside:
        rest = [port for port in exposed if not reach.published_addresses(container, port)]
        return [
            *published,
            *((address, port) for port in rest for address in reach.direct(container, port)[:1]),
        ]
    ports = [
        port
        for port in exposed
        if not published or reach.published_addresses(container, port) or reach.direct(container, port)
    ]
    return [(address, port) for port in ports for address in reach.addresses(container, port)[:1]]
