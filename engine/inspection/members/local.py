"""Matches addresses with the processes and containers of this host. Connects to none of them."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Self

import psutil

from engine import kinds
from engine.errors import EngineError
from engine.host.network import listening
from engine.host.sockets import address_owners
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.traffic import is_auxiliary
from engine.inspection.sources.containers import Containers
from engine.inspection.sources.processes import endpoints_of_all_servers
from engine.managers import processes_of


@dataclass(frozen=True)
class Local:
    endpoints: Sequence[Endpoint]

    @classmethod
    def read(cls) -> Self:
        """Lists the servers of this host. Containers come first, since their engine's proxy may hold the port."""
        containers: list[Endpoint] = []
        with suppress(EngineError):
            containers += Containers().endpoints()
        return cls(
            [
                endpoint
                for endpoint in (*containers, *endpoints_of_all_servers())
                if endpoint.port and endpoint.driver
            ]
        )

    def at(self, ips: Collection[str], port: int) -> Endpoint | None:
        """Returns the local server at `port` of one name's IP addresses, or None if there is none or they differ."""
        found = [endpoint for ip in sorted(ips) if (endpoint := self._server_at_ip(ip, port))]
        servers = {address_owners.server_at(ip, port) for ip in ips} - {None}
        is_ambiguous = len(servers) > 1 and len({endpoint.member for endpoint in found}) > 1
        return found[0] if found and not is_ambiguous else None

    def _server_at_ip(self, ip: str, port: int) -> Endpoint | None:
        """Returns the server at this address, or None. One that listens on all interfaces is listed at 127.0.0.1, where
        another may listen too.
        """
        wanted, loopback = listening.reachable_address(ip, port), f"127.0.0.1:{port}"
        pids, is_at_loopback = address_owners.pids_at(ip, port), address_owners.is_also_at_loopback(ip, port)
        for endpoint in self.endpoints:
            if wanted in (endpoint.address, *endpoint.known_at) or (
                is_at_loopback and endpoint.address == loopback
            ):
                if endpoint.noun == "container" or int(endpoint.member) in pids:
                    return endpoint
            elif endpoint.address == loopback and endpoint.noun == "pid" and int(endpoint.member) in pids:
                return replace(endpoint, address=wanted)  # it takes only IPv6
        return None

    def container_named(self, address: str, caller: Endpoint) -> Endpoint | None:
        """Returns the container that `caller` knows by this address, whose name the host can't resolve."""
        containers = (e for e in self.endpoints if e.noun == caller.noun == "container")
        return next((e for e in containers if address in e.names(caller)), None)

    def ports_of(self, node: Endpoint) -> list[Endpoint]:
        return [e for e in self.endpoints if (e.noun, e.member) == (node.noun, node.member)]

    def client_ports(self, node: Endpoint, like: int) -> list[Endpoint]:
        """Returns the node's ports, sorted so that the likeliest port for clients is first. `like` is a peer's."""

        def unlikeness(port: Endpoint) -> tuple[bool, bool, int]:
            is_other = is_auxiliary(port.own_port, port.port_name, software=port.software)
            return port.own_port != like, is_other, abs(port.own_port - like)

        return sorted(self.ports_of(node), key=unlikeness)

    def neighbors(self, node: Endpoint) -> list[Endpoint]:
        """One endpoint of each server that is connected to the node, and has the same software and owner.

        Any process can connect to a port, so one of another user must not get the login for that.
        """
        alike = {e.member: e for e in self.endpoints if e.member != node.member and _is_alike(e, node)}
        connected = (e for e in alike.values() if self._is_calling(e, node) or self._is_calling(node, e))
        return [endpoint for endpoint in connected if _owner(endpoint) == _owner(node)]

    def replicates(self, one: Endpoint, other: Endpoint) -> bool:
        return bool(one.follows & self._addresses(other) or other.follows & self._addresses(one))

    def manager_ports(self, node: Endpoint) -> list[Endpoint]:
        """The ports at which the failover manager of a server may have its API."""
        if node.noun != "pid":
            return [e for e in self.ports_of(node) if e.own_port != node.own_port]
        managers = []
        with suppress(EngineError, OSError, psutil.Error):
            managers = processes_of([int(node.member)])
        return [port for pid in managers for port in self.ports_of(replace(node, member=str(pid)))]

    def _is_calling(self, caller: Endpoint, called: Endpoint) -> bool:
        return not self._addresses(called).isdisjoint(caller.sockets or ())

    def _addresses(self, node: Endpoint) -> set[str]:
        return {address for port in self.ports_of(node) for address in (port.address, *port.known_at)}


def serves(endpoint: Endpoint, kind: str) -> bool:
    """Returns whether the endpoint is the server itself, and not a tunnel, pooler or balancer in front of it."""
    facts = kinds.facts_of(kind)
    if endpoint.balances or endpoint.program in facts.poolers:
        return False
    if endpoint.noun == "container" and "" in facts.membership:
        return True
    return (
        is_cluster_software(endpoint)
        and kinds.facts_of(endpoint.kind or "http").membership == facts.membership
    )


def is_cluster_software(endpoint: Endpoint) -> bool:
    """Returns whether the endpoint's program or image is one that can list its cluster's members."""
    return any(name in endpoint.software for name in kinds.facts_of(endpoint.kind or "http").membership)


def _is_alike(one: Endpoint, other: Endpoint) -> bool:
    if one.noun != other.noun:
        return False
    if one.noun == "pid" and other.kind not in ("", "http"):
        return one.kind == other.kind
    return one.program == other.program


def _owner(endpoint: Endpoint) -> object:
    if endpoint.noun != "pid":
        return endpoint.project
    try:
        return psutil.Process(int(endpoint.member)).uids().effective
    except psutil.Error:
        return endpoint.member
