"""Processes of this host that listen or that call a service, with the systemd unit of each."""

import os
import re
import socket
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import ClassVar

import psutil

from engine import kinds
from engine.drivers.local import systemctl
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host import processes
from engine.host.code import own_code
from engine.host.managers import pm2
from engine.host.network import callers, listening
from engine.host.network.listening import Server
from engine.host.network.ports import is_among
from engine.host.sockets import address_owners
from engine.inspection import _socket_calls, workers
from engine.inspection.configuration.balancers import MAX_CONFIGURATION, routes_of
from engine.inspection.configuration.logins import logins
from engine.inspection.configuration.programs import kind_at, kind_of, likeness, plain_name, service_name
from engine.inspection.dependency_settings import spring
from engine.inspection.dependency_settings.named_dependencies import dependencies
from engine.inspection.dependency_settings.web_backends import backends_of
from engine.inspection.endpoint import Endpoint
from engine.inspection.grouping.replication import replication_calls
from engine.inspection.ports.traffic import port_names
from engine.inspection.sources import Source
from engine.target import WORKER, normalize_address, split_address

PORTS = "CHAOSBOARD_DISCOVERY_PORTS"  # in the environment: the ports of this host that discovery asks; all if not set
UNOFFERED = {  # programs that belong to the host rather than to a service on it
    "avahi-daemon",
    "chronyd",
    "cupsd",
    "dhclient",
    "docker-proxy",
    "epmd",
    "nscd",
    "nslcd",
    "ntpd",
    "rpcbind",
    "rsyslogd",
    "sssd_nss",
    "systemd-journal",
    "systemd-machine",
    "systemd-resolve",
    "systemd-userdbd",
    "winbindd",
}
BALANCERS = {  # where each keeps its configuration, unless its command line names a file
    "haproxy": ("/etc/haproxy/haproxy.cfg",),
    "nginx": ("/etc/nginx/nginx.conf", "/etc/nginx/conf.d/*", "/etc/nginx/sites-enabled/*"),
    "envoy": ("/etc/envoy/envoy.yaml",),
    "traefik": ("/etc/traefik/*",),
    "caddy": ("/etc/caddy/Caddyfile",),
    "apache2": ("/etc/apache2/sites-enabled/*",),
}
OBSERVERS = {  # programs that are connected to what they measure, and need none of it
    "alloy",
    "datadog-agent",
    "grafana",
    "otelcol",
    "prometheus",
    "telegraf",
    "vector",
    "zabbix_agentd",
}
ADDRESS = re.compile(r"(?<![\w.])(?:[\w.-]+|\[[\da-fA-F:]+\]):\d+\b")
Unit = tuple[bool, str]  # of systemd: whether it is one of a user, and its name


class Processes(Source):
    """Started alike, processes are nodes of one service. The kernel's sockets tell who is connected to whom."""

    label: ClassVar[str] = "Processes"
    rank: ClassVar[int] = 2

    def endpoints(self) -> Iterable[Endpoint]:
        servers = [server for server in listening.servers() if _is_offered(server)]
        clients = [caller for caller in callers.callers() if _may_be_worker(caller)]
        asked = [server for server in servers if any(may_ask(split_address(at)[1]) for at in server.listens)]
        on_sockets = _socket_calls.find_calls(asked, clients, lambda server: server.program not in UNOFFERED)
        portless = {pid: listening.of_process(pid) for called in on_sockets.values() for pid in called}
        portless = {pid: server for pid, server in portless.items() if all(s.pid != pid for s in servers)}
        portless |= {client.pid: client for client in clients}
        units = _units([*(server.pid for server in servers), *portless])
        endpoints = [
            *(endpoint for server in servers for endpoint in _endpoints(server, units.get(server.pid))),
            *(_worker_endpoint(each, units.get(pid)) for pid, each in portless.items()),
        ]
        return [_socket_calls.add_calls(_with_variables(endpoint), on_sockets) for endpoint in endpoints]


def of_server(pid: int, addresses: Sequence[str]) -> list[Endpoint]:
    """Returns the endpoints of a process at these addresses, or its portless one. It was called, so PORTS doesn't apply."""
    server = replace(listening.of_process(pid), listens=list(addresses))
    if not server.words or server.program in UNOFFERED:
        return []
    unit = _units([pid]).get(pid)
    return (
        list(_endpoints(server, unit, lambda port: True)) if addresses else [_worker_endpoint(server, unit)]
    )


def endpoints_of_all_servers() -> list[Endpoint]:
    """Returns the endpoints of all local servers, for matching a cluster's members. These were named, so PORTS doesn't
    apply.
    """
    servers = [server for server in listening.servers() if _is_offered(server)]
    units = _units(server.pid for server in servers)
    return [e for server in servers for e in _endpoints(server, units.get(server.pid), lambda port: True)]


def of_worker(pid: int) -> list[Endpoint]:
    """The endpoint of the pool that a process belongs to; none for a tool."""
    with suppress(psutil.Error, OSError):
        main = callers.pool_manager_of(psutil.Process(pid))
        return [] if workers.is_tool(main.name()) else of_server(main.pid, ())
    return []


def _is_offered(server: Server) -> bool:
    """Returns whether discovery lists the server. The host's own daemons are left out, and so is another user's process
    at an unknown port.
    """
    if server.pid:
        return server.program not in UNOFFERED
    return any(kind_at(split_address(address)[1]) for address in server.listens)


def _endpoints(
    server: Server, unit: Unit | None, is_wanted: Callable[[int], bool] | None = None
) -> Iterator[Endpoint]:
    boot = _spring_settings(server)
    calls = (
        frozenset() if server.program in OBSERVERS else frozenset(server.calls | _configured_backends(server))
    )
    calls |= _calls_in_spring_settings(boot)
    folder, environment = _cwd_and_environment(server.pid)
    name = boot.name or _unit_name(unit) or _program_name(server, boot, folder, environment)
    named, routes = port_names(server.words, environment), routes_of(server.pid) if server.pid else {}
    named |= boot.port_names()
    held = [split_address(at)[1] for at in listening.addresses([server.pid])] if boot.health_paths else []
    reached = {port: port for port in held if (is_wanted or may_ask)(port)}
    sockets = _with_loopback(server.calls).union(server.listens) if server.pid else None
    kind = kind_of([server.program, *server.words])
    for address in server.listens:
        port = split_address(address)[1]
        if (is_wanted or may_ask)(port):
            yield Endpoint(
                service=name,
                address=address,
                group=likeness(name, (server.program, *server.words)) if server.pid else address,
                member=str(server.pid or address),
                noun="pid" if server.pid else "",
                program=server.program or "a process of another user",
                kind=kind if server.pid else kind_at(port),
                driver=_driver(port, unit) if server.pid else {},
                calls=calls,
                balances=server.program in BALANCERS,
                port_name=named.get(port, ""),
                software=f"{server.program} {name}",
                logins=logins(environment),
                route=routes.get(port),
                sockets=sockets,
                follows=_replication_sources(server, kind),
                health_pages=boot.health_pages(port, reached),
            )


def _spring_settings(server: Server) -> spring.Boot:
    return spring.of_process(server.pid) if server.program == "java" else spring.Boot()


def _program_name(server: Server, boot: spring.Boot, folder: str, environment: dict[str, str]) -> str:
    built_as = boot.built_as or (own_code.launched_jar_name(server.pid) if server.program == "java" else "")
    return service_name(server.program, server.words, folder, environment, built_as)


def _calls_in_spring_settings(boot: spring.Boot) -> frozenset[str]:
    """Returns the addresses that Spring Boot's settings name, since a pool may connect only at the first request."""
    hosts = (("127.0.0.1" if host == "localhost" else host, port) for host, port in boot.calls)
    return frozenset(listening.reachable_address(host, port) for host, port in hosts if may_ask(port))


def _with_variables(endpoint: Endpoint) -> Endpoint:
    """Adds the dependencies that an application's variables name. A database or balancer gets none: it may have inherited
    them from a shell.
    """
    is_application = endpoint.kind in ("", "http", WORKER) and not endpoint.balances
    if not (endpoint.noun and is_application) or endpoint.program in OBSERVERS:
        return endpoint
    pid, own_names = int(endpoint.member), ("localhost", socket.gethostname().lower())
    configured: dict[str, Json] = {}
    for named, login in dependencies(_cwd_and_environment(pid)[1], listening.of_process(pid).words).items():
        host = "127.0.0.1" if named.host in own_names else named.host.strip("[]")
        with suppress(ValueError):  # it has no port
            configured |= dict.fromkeys(
                _with_loopback([listening.reachable_address(host, named.port)]), login
            )
    return replace(endpoint, configured=configured)


def _replication_sources(server: Server, kind: str) -> frozenset[str]:
    if not (server.calls and kinds.facts_of(kind).replicator):
        return frozenset()
    return _with_loopback(replication_calls(kind, [server.pid, *processes.descendants(server.pid)]))


def _with_loopback(calls: Collection[str]) -> frozenset[str]:
    """Adds 127.0.0.1 for each local address whose server listens on all interfaces, since discovery lists it there."""
    ends = [split_address(call) for call in calls]
    local = set(filter(processes.is_local, {host for host, _ in ends}))
    aliases = (
        f"127.0.0.1:{port}"
        for host, port in ends
        if host in local and address_owners.is_also_at_loopback(host, port)
    )
    return frozenset((*calls, *aliases))


def _may_be_worker(caller: Server) -> bool:
    program = caller.program
    if program in UNOFFERED | OBSERVERS or "exporter" in program or workers.is_tool(program):
        return False
    return bool(caller.words and _calls(caller))


def _calls(caller: Server) -> frozenset[str]:
    return frozenset(call for call in caller.calls if may_ask(split_address(call)[1]))


def _worker_endpoint(caller: Server, unit: Unit | None) -> Endpoint:
    boot = _spring_settings(caller)
    named = _program_name(caller, boot, *_cwd_and_environment(caller.pid))
    name = boot.name or _unit_name(unit) or workers.worker_name(named, caller.words)
    match = workers.lasting_part(caller.words)
    return Endpoint(
        service=name,
        address="",
        group=likeness(name, ("worker", match)),
        member=str(caller.pid),
        noun="pid",
        program=caller.program.partition(" ")[0].partition(":")[0].lstrip("["),  # without its title
        kind=WORKER,
        driver=_unit_driver(unit) if unit else {"process": _process_driver_parameters(caller.pid, match)},
        calls=_calls(caller) | _calls_in_spring_settings(boot),
    )


def _process_driver_parameters(pid: int, match: str) -> Json:
    """Returns how the process driver finds a worker: by pm2's pid file, by a unique command line, or else by its pid.

    Under pm2, a process gets its command line only after its start, so pm2's pid file finds it sooner.
    """
    with suppress(EngineError):
        if (app := pm2.find(pid, None)) and not app.wrapped:
            return {"pid_file": app.pid_files[0]}
    pids = processes.find_by_command_line(match) if match else []
    alone = pid in pids and all(other == pid or pid in processes.ancestors(other) for other in pids)
    # A bare program, such as `python3`, would soon match others too.
    return {"match": match} if alone and re.search(r"[ :]\S", match) else {"pid": pid}


def _cwd_and_environment(pid: int) -> tuple[str, dict[str, str]]:
    """The working directory and the environment of a process; empty where they may not be read."""
    with suppress(psutil.Error, OSError):
        if pid:
            process = psutil.Process(pid)
            return process.cwd(), process.environ()
    return "", {}


def _unit_name(unit: Unit | None) -> str:
    """Returns a unit's plain name, such as `postgresql` for postgresql@15-main.service, or "" for one of systemd-run."""
    name = unit[1].removesuffix(".service").partition("@")[0] if unit else ""
    return "" if re.match(r"run-[upr][\da-f]+", name) else plain_name(name)


def may_ask(port: int) -> bool:
    """Returns whether discovery may connect to the port, by the list in PORTS, such as `5432,8000-8099`."""
    return is_among(port, os.environ.get(PORTS, "1-65535") or "0")


def _driver(port: int, unit: Unit | None) -> dict[str, Json]:
    return _unit_driver(unit) if unit else {"process": {"port": port}}


def _unit_driver(unit: Unit) -> dict[str, Json]:
    user, name = unit
    return {"systemd": {"unit": name, **({"user_manager": True} if user else {})}}


def _units(pids: Iterable[int]) -> dict[int, Unit]:
    """The systemd units whose main processes are among `pids`."""
    inside = {pid: unit for pid in pids if (unit := systemctl.group_of(pid))[1]}
    main: dict[int, Unit] = {}
    for user in {user for user, _ in inside.values()}:
        with suppress(EngineError):
            names = {name for whose, name in inside.values() if whose == user}
            main |= {pid: (user, name) for name, pid in systemctl.main_pids(user, sorted(names)).items()}
    return {pid: unit for pid, unit in main.items() if inside.get(pid) == unit}


def _configured_backends(server: Server) -> set[str]:
    """Returns the backends in a balancer's configuration, since its connections to idle ones are too short to see."""
    if server.program not in BALANCERS:
        return set()
    named = _named_files(server)
    usual = (path for pattern in BALANCERS[server.program] for path in Path("/").glob(pattern.lstrip("/")))
    addresses: set[str] = set()
    for path in named or usual:
        with suppress(OSError), path.open(errors="replace") as file:
            addresses.update(ADDRESS.findall(file.read(MAX_CONFIGURATION)))
    addresses.update(ADDRESS.findall(" ".join(backends_of(server.pid))))
    return {normalize_address(address) for address in addresses} - set(server.listens)


def _named_files(server: Server) -> list[Path]:
    """The files that the command line of a server names, after its first word."""
    words: Sequence[str] = [word for text in server.words for word in text.split()][1:]
    try:
        folder = Path(psutil.Process(server.pid).cwd())
    except psutil.Error:
        return []
    return [path for word in words if not word.startswith("-") and (path := folder / word).is_file()]
