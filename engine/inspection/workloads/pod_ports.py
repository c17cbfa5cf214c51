"""Finds the ports of pods that an address leads to, from what the API server lists. It asks no name server."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from engine.formats.text import join
from engine.inspection.endpoint import Endpoint
from engine.inspection.workloads.services import Names, bracket_ipv6, without_domain
from engine.target import split_address


@dataclass(frozen=True)
class PodPorts:
    endpoints: Sequence[Endpoint]
    names: Names

    def at(self, hosts: Collection[str], port: int) -> list[Endpoint]:
        """Returns the ports behind the addresses of pods, Services or load balancers."""
        addresses = {f"{bracket_ipv6(host)}:{port}" for host in hosts}
        return [e for e in self.endpoints if not addresses.isdisjoint((e.address, *e.known_at))]

    def named(self, address: str, namespace: str = "") -> list[Endpoint]:
        """Returns the ports behind an address as a pod of `namespace` would write it, or else a pod of any namespace.

        Raises ValueError if the address is malformed, or fits several namespaces.
        """
        host, port = split_address(address)
        namespaces = [namespace] if namespace else sorted({e.project for e in self.endpoints})
        found = self.at([host], port) or [
            e for each in namespaces for e in self._by_name(host.lower().removesuffix("."), port, each)
        ]
        if len(choices := sorted({e.project for e in found})) > 1:
            raise ValueError(
                f"{host} exists in the namespaces {join(choices)}. Add one, as in {host}.{choices[0]}.svc."
            )
        return list({endpoint.key: endpoint for endpoint in found}.values())

    def reachable_form(self, address: str, behind: Endpoint) -> str:
        """Replaces a name that this host can't resolve by its Service's ClusterIP, or else by the pod's IP address."""
        host, port = split_address(address)
        service, _ = self.names.resolve(host.lower().removesuffix("."), behind.project)
        return f"{service.hosts[0]}:{port}" if service and service.hosts else behind.address

    def name_inside(self, address: str, behind: Endpoint) -> str:
        """Returns the address of a Service with its full name, and any other address as it is."""
        host, port = split_address(address)
        service, _ = self.names.resolve(bracket_ipv6(host), behind.project)
        is_of_service = service and host.partition(".")[0] != behind.member
        return f"{service.name}.{service.namespace}.svc:{port}" if service and is_of_service else address

    def cluster_ip(self, port: Endpoint) -> str:
        """Returns the address of a Service that leads to this port of all pods in its cluster, or ""."""
        ips = {service.hosts[0] for service in self.names.services if service.hosts}
        shared = set(port.known_at).intersection(*(other.known_at for other in self.cluster_of(port)))
        return min((address for address in shared if address.rpartition(":")[0] in ips), default="")

    def cluster_of(self, port: Endpoint) -> list[Endpoint]:
        """Returns the same port of all pods in its cluster."""
        return [e for e in self.endpoints if (e.group, e.port) == (port.group, port.port)]

    def _by_name(self, host: str, port: int, namespace: str) -> list[Endpoint]:
        service, host = self.names.resolve(host, namespace)
        first, _, rest = without_domain(host).partition(".")
        if service and first == service.name:
            return self.at([f"{service.name}.{service.namespace}.svc"], port)
        return self._ports_of_pod(first, service.namespace if service else rest or namespace, port)

    def _ports_of_pod(self, name: str, namespace: str, port: int) -> list[Endpoint]:
        return [e for e in self.endpoints if (e.member, e.project, e.port) == (name, namespace, port)]
