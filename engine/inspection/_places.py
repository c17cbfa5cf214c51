"""Where a recorded connection leads: to which listener, under which name, and what discovery knows of it."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from ipaddress import ip_address

import psutil

from engine import managers
from engine.drivers.local import node_pids
from engine.errors import EngineError
from engine.host import processes
from engine.host.dns import host_names
from engine.host.network import listening, networks
from engine.host.network.listening import EVERYWHERE
from engine.host.network.segments import pack_address
from engine.host.sockets import address_owners, call_record, socket_owners
from engine.inspection.configuration.balancers import routes_of
from engine.inspection.dependency_settings import spring, web_backends
from engine.inspection.endpoint import Endpoint
from engine.inspection.sources import processes as of_processes
from engine.inspection.sources.containers import Containers
from engine.target import Node, split_address

MAX_JAVA_DEPTH = 4  # of the processes of a service, in which a JVM is looked for: it may be a script's child
_HOST_NAME = re.compile(r"[a-z0-9_][a-z0-9_.-]{0,252}")


def is_server(pid: int) -> bool:
    """Returns whether the process may be a service, which it can't be if the host or chaosboard needs it."""
    return not listening.is_protected(pid, processes.holders())


def pids_of_endpoint(endpoint: Endpoint) -> list[int]:
    with suppress(EngineError, OSError, psutil.Error):
        if endpoint.noun == "pid":
            return [process["pid"] for process in processes.tree(int(endpoint.member))]
        for driver, parameters in endpoint.driver.items():
            return node_pids.pids_of(Node(endpoint.member, endpoint.address, "", driver, parameters))
    return []


class Places:
    def __init__(self, record: call_record.Record) -> None:
        self._record, self._own = record, networks.inode_or_zero("self")
        self._looked_up: dict[tuple[int, str], set[bytes]] = {}

    def _network_of(self, connect: call_record.Connect) -> int:
        """Returns the network that has the called address; 0 for another host."""
        if ip_address(connect.host).is_loopback:
            return connect.network
        having = [network for network, host in self._record.hosts if host == connect.host]
        return connect.network if connect.network in having else next(iter(having), 0)

    def listener(self, connect: call_record.Connect) -> call_record.Listener | None:
        """Returns the recorded listening socket that accepts this connection, or None."""
        if not connect.port:
            return next((each for each in self._record.listeners if each.host == connect.host), None)
        hosts = (connect.host, "::") if ":" in connect.host else (connect.host, "0.0.0.0", "::")
        there = {each.host: each for each in self._listeners_at_port(connect)}
        return next((there[host] for host in hosts if host in there), None)

    def _listeners_at_port(self, connect: call_record.Connect) -> list[call_record.Listener]:
        network = self._network_of(connect)
        return [
            each for each in self._record.listeners if (each.network, each.port) == (network, connect.port)
        ]

    def is_refused(self, connect: call_record.Connect) -> bool:
        return bool(self._network_of(connect)) and not self.listener(connect)

    def is_socket_pair(self, connect: call_record.Connect) -> bool:
        """Returns whether the connection went to a short-lived local port, as when an event loop connects to itself."""
        return self.is_refused(connect) and connect.port in self._ephemeral_ports

    @cached_property
    def _ephemeral_ports(self) -> range:
        with suppress(OSError, ValueError), open("/proc/sys/net/ipv4/ip_local_port_range", "rb") as file:
            low, high = map(int, file.read().split())
            return range(low, high + 1)
        return range(32768, 1 << 16)

    def has_other_family(self, connect: call_record.Connect) -> bool:
        """Returns whether the port has a listener at another address, so this was only the first try of `localhost` (::1
        or 127.0.0.1).
        """
        return bool(self._listeners_at_port(connect))

    def as_seen(self, connect: call_record.Connect) -> call_record.Connect:
        """Fills in the unknown caller of a connection if its network has only one process tree, as a container does."""
        if connect.network == self._own:
            return connect
        pids = self._pids_by_network.get(connect.network, [])
        eldest = [pid for pid in pids if set(processes.ancestors(pid)).isdisjoint(pids)]
        return connect._replace(lineage=eldest) if len(eldest) == 1 else connect

    @cached_property
    def _pids_by_network(self) -> dict[int, list[int]]:
        pids: dict[int, list[int]] = {}
        for pid in socket_owners.pids():
            pids.setdefault(networks.inode_or_zero(pid), []).append(pid)
        return pids

    def address(self, connect: call_record.Connect) -> str:
        """Returns `host:port`, by name where one is known, or the path of a Unix socket."""
        if not connect.port:
            return listener.path if (listener := self.listener(connect)) else ""
        name = connect.name or host_names.name_in_hosts_file(connect.lineage[0], connect.host)
        is_named = _HOST_NAME.fullmatch(name) and name != "localhost"
        return listening.reachable_address(name if is_named else connect.host, connect.port)

    def leads_to(self, connect: call_record.Connect, address: str) -> bool:
        """Returns whether the recorded connection reaches the server that this host knows as `address`."""
        try:
            host, port = split_address(address)
        except ValueError:
            return False
        if port != connect.port:
            return False
        if not (number := pack_address(host)) and host != "localhost":
            if connect.name and not self._network_of(connect):  # other names may have the same address
                return connect.name == host.lower() or connect.name.startswith(f"{host.lower()}.")
            key = connect.lineage[0], host.lower()
            if key not in self._looked_up:
                self._looked_up[key] = host_names.look_up(*key)
            return pack_address(connect.host) in self._looked_up[key]
        known = call_record.Connect([], self._own, host if number else "127.0.0.1", port)
        if listener := self.listener(connect):
            return listener == self.listener(known)
        return pack_address(known.host) == pack_address(connect.host) and self._network_of(
            known
        ) == self._network_of(connect)

    def configured(self, pids: Sequence[int]) -> Iterator[call_record.Connect]:
        """Yields the calls that settings reveal without traffic: to a web server's Unix sockets, and Spring Boot's."""
        for pid in pids[:MAX_JAVA_DEPTH]:
            yield from self._calls_in_spring_settings(pid)
        for pid in pids[:1] if self._record.listeners else ():
            for path in web_backends.sockets_of(pid):
                network = networks.inode_or_zero(pid)
                for each in self._record.listeners:
                    if (
                        each.path
                        and each.network == network
                        and web_backends.is_same_socket(pid, path, each.path)
                    ):
                        yield call_record.Connect([pid], network, each.host)

    def standbys(self, connects: Sequence[call_record.Connect]) -> Iterator[call_record.Connect]:
        """Yields made-up connections to a balancer's idle local servers, since a replica gets no call until it leads."""
        callers = {each.lineage[0]: each for each in connects if each.lineage}
        for pid, seen in callers.items():
            called = {f"{each.host}:{each.port}" for each in connects if each.lineage[:1] == [pid]}
            used = (route.servers for route in routes_of(pid).values() if route.servers & called)
            for server in sorted(frozenset[str]().union(*used) - called):
                with suppress(ValueError):  # it has a name, or no port
                    host, port = split_address(server)
                    connect = seen._replace(host=str(ip_address(host)), port=port, name="")
                    if self.listener(connect):
                        yield connect

    def _calls_in_spring_settings(self, pid: int) -> Iterator[call_record.Connect]:
        """Yields the calls that Spring Boot's settings name, except local addresses without a server, as of a disabled
        feature.
        """
        for host, port in spring.of_process(pid).calls:
            number, key = pack_address(host), (pid, host)
            if not number and key not in self._looked_up:
                self._looked_up[key] = host_names.look_up(*key)
            if not (address := number or min(sorted(self._looked_up[key]), key=len, default=None)):
                continue
            connect = call_record.Connect(
                [pid], networks.inode_or_zero(pid), str(ip_address(address)), port, "" if number else host
            )
            if not self.is_refused(connect):
                yield connect

    def endpoints(self, connect: call_record.Connect) -> list[Endpoint]:
        """Returns the endpoints of the called server, as discovery lists them. A Unix socket stands for all ports of its
        server.
        """
        listener = self.listener(connect)
        pid = next((pid for pid in listener.pids if pid > 1), 0) if listener else 0
        if connect.port and (found := self._containers_at(connect)):
            return found
        if not (listener and pid):
            return []
        if found := self._container_endpoints(pid):
            return [e for e in found if not connect.port or e.own_port == connect.port]
        ports = [each for each in self._record.listeners if each.port and pid in each.pids]
        reachable = (
            e
            for e in ([listener] if connect.port else ports)
            if e.network == self._own or _is_reachable_from_host(e, connect)
        )
        addresses = [
            listening.reachable_address(e.host if e.network == self._own else connect.host, e.port)
            for e in reachable
        ]
        return (
            of_processes.of_server(pid, addresses)
            if is_server(pid) and (addresses or not connect.port)
            else []
        )

    def manager(self, pids: Sequence[int]) -> list[Endpoint]:
        """Returns the API endpoints of the server's failover manager, which alone tells which servers are one cluster."""
        found = []
        with suppress(EngineError, OSError, psutil.Error):
            for pid in managers.processes_of(pids) if pids else ():
                own = (
                    e for e in self._record.listeners if e.port and pid in e.pids and e.network == self._own
                )
                if addresses := [listening.reachable_address(each.host, each.port) for each in own]:
                    found += of_processes.of_server(pid, addresses)
        return found

    def worker(self, pid: int) -> list[Endpoint]:
        """Returns the endpoint of the worker that the process belongs to, or [] for a server or a tool."""
        found = self._container_endpoints(pid) or of_processes.of_worker(pid)
        serving = {pid for each in self._record.listeners if each.port for pid in each.pids}
        return [e for e in found if not e.address and serving.isdisjoint(pids_of_endpoint(e))]

    def _containers_at(self, connect: call_record.Connect) -> list[Endpoint]:
        """Returns the containers that the connection reaches, by a published port or by their own address."""
        network, address = self._network_of(connect), ip_address(connect.host)
        if not (network or address.is_private) or (address.is_loopback and network != self._own):
            return []
        is_at_loopback = network == self._own and address_owners.is_also_at_loopback(
            connect.host, connect.port
        )
        hosts = [connect.host, "127.0.0.1"] if is_at_loopback else [connect.host]
        at = {listening.reachable_address(host, connect.port) for host in hosts}
        return [e for e in self._containers if not at.isdisjoint((e.address, *e.known_at))]

    def _container_endpoints(self, pid: int) -> list[Endpoint]:
        if processes.link(f"/proc/{pid}/ns/pid") == processes.link("/proc/self/ns/pid"):
            return []
        return [endpoint for endpoint in self._containers if pid in pids_of_endpoint(endpoint)]

    @cached_property
    def _containers(self) -> list[Endpoint]:
        with suppress(EngineError):
            return list(Containers().endpoints())
        return []


def _is_reachable_from_host(listener: call_record.Listener, connect: call_record.Connect) -> bool:
    """Whether this host can reach a listener in another network by the address that was called."""
    return (
        bool(connect.port)
        and listener.host in (*EVERYWHERE, connect.host)
        and not ip_address(connect.host).is_loopback
    )
