"""The addresses at which this process reaches the ports of containers.

A container's own address is reached from the host of its engine and from containers in the same network. Docker Desktop
and rootless Docker keep their networks apart from the user's host, which reaches published ports only.
"""

import re
import socket
from functools import cached_property
from ipaddress import IPv4Interface, ip_address
from urllib.parse import urlsplit

import psutil

from engine.drivers.docker import engine as containers
from engine.drivers.docker.engine import Attrs
from engine.runtime import container_flags
from engine.target import join_address, split_address

DESKTOP_HOST = "host.docker.internal"  # the user's host, for a container of Docker Desktop
# Loopback, for a port that is published on all addresses.
ANY = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}


class Reach:
    """Finds the addresses at which this process reaches the listed containers of one engine."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._engine = urlsplit(url)

    def addresses(self, container: Attrs, port: int) -> list[str]:
        """Returns each host:port for the container's `port`. Those that seem unreachable come last, since a user may have
        a route to them.
        """
        own = [
            join_address(host, port) for network in _networks(container) for host in _ip_addresses(network)
        ]
        return list(
            dict.fromkeys([*self.direct(container, port), *self.published_addresses(container, port), *own])
        )

    def direct(self, container: Attrs, port: int) -> list[str]:
        """Returns the container's own addresses that this process can reach without a published port."""
        if container["HostConfig"].get("NetworkMode") == "host":
            return [join_address(self._reachable_host(""), port)]
        near = filter(self._is_attached_to, _networks(container))
        return [join_address(host, port) for network in near for host in _ip_addresses(network)]

    def published_addresses(self, container: Attrs, port: int) -> list[str]:
        bindings = [p for p in tcp_ports(container) if p["PrivatePort"] == port and p.get("PublicPort")]
        bindings.sort(key=lambda binding: ":" in (binding.get("IP") or ""))
        return [join_address(self._reachable_host(p.get("IP") or ""), p["PublicPort"]) for p in bindings]

    def why_not_at(self, container: Attrs, address: str) -> str:
        """Returns why this process seems unable to reach the container's address, with a remedy, or ""."""
        host, port = split_address(address)
        networks = container["NetworkSettings"]["Networks"]
        far = [name for name, network in networks.items() if not self._is_attached_to(network)]
        if self._gateway and far and far == list(networks):
            joined = self.inside and "bridge" not in self.inside["NetworkSettings"]["Networks"]
            remedy = "" if joined else container_flags.remedy(container_flags.NETWORK)
            remedy = remedy or f"Start it with --network {far[0]}."
            return f"chaosboard's container is in another network. {remedy}"
        if not any(host in _ip_addresses(networks[name]) for name in far):
            return ""
        why = "This host is outside the container's network."
        if published := self.published_addresses(container, port):
            return f"{why} Use the published port, {published[0]}."
        return f"{why} Publish port {port}, or run chaosboard in a container."

    @cached_property
    def inside(self) -> Attrs | None:
        """Returns the attributes of the container that chaosboard runs in, if this engine has it."""
        if not (id := containers.own_id()):
            return None
        with containers.engine(self._url, containers.READ_TIMEOUT) as api:
            return containers.inspect(api, id)

    def _is_attached_to(self, network: Attrs) -> bool:
        """Whether this process has an interface in the network. Another engine on this host may use the same subnet."""
        if self._engine.scheme != "unix":
            return False
        bridge = f"br-{(network.get('NetworkID') or '')[:12]}"
        if bridge in self._interfaces:
            return True
        address = network.get("IPAddress") and ip_address(network["IPAddress"])
        near = [
            str(own.ip)
            for name, addresses in self._interfaces.items()
            for own in addresses
            if address and address in own.network and not re.fullmatch(r"br-[0-9a-f]{12}", name)
        ]
        if not near or self.inside:
            return bool(near)
        return (
            not network.get("Gateway") or network["Gateway"] in near
        ) and not self._has_isolated_networks()

    def _has_isolated_networks(self) -> bool:
        return containers.is_rootless(self._url) or self._is_desktop()

    def _is_desktop(self) -> bool:
        info, _ = containers.cached_info(self._url)
        return "Docker Desktop" in (info.get("OperatingSystem") or "")

    @cached_property
    def _interfaces(self) -> dict[str, list[IPv4Interface]]:
        return {
            name: [
                IPv4Interface(f"{a.address}/{a.netmask or 32}")
                for a in addresses
                if a.family == socket.AF_INET
            ]
            for name, addresses in psutil.net_if_addrs().items()
        }

    @cached_property
    def _gateway(self) -> str:
        """Returns the engine host's IP as seen from chaosboard's own container network, or ""."""
        own = {str(a.ip) for addresses in self._interfaces.values() for a in addresses}
        networks = _networks(self.inside) if self.inside else []
        return next((n["Gateway"] for n in networks if n.get("IPAddress") in own and n.get("Gateway")), "")

    def _reachable_host(self, bound: str) -> str:
        """Returns the host to connect to for a port that the engine has published at `bound`."""
        if self._engine.scheme != "unix":
            return self._engine.hostname or ""
        host = ANY.get(bound, bound)
        if not ip_address(host).is_loopback or not self._gateway:
            return host
        return DESKTOP_HOST if self._is_desktop() else self._gateway


def internal_addresses(container: Attrs, port: int) -> list[str]:
    """Returns the addresses at which other containers reach `port`, which may be a published one."""
    inner = next((p["PrivatePort"] for p in tcp_ports(container) if p.get("PublicPort") == port), port)
    return [join_address(host, inner) for network in _networks(container) for host in _ip_addresses(network)]


def tcp_ports(container: Attrs) -> list[Attrs]:
    return [port for port in container["Ports"] if port.get("Type") == "tcp"]


def _networks(container: Attrs) -> list[Attrs]:
    return list(container["NetworkSettings"]["Networks"].values())


def _ip_addresses(network: Attrs) -> list[str]:
    return [network[key] for key in ("IPAddress", "GlobalIPv6Address") if network.get(key)]
