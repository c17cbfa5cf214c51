"""The names of sockets. A scoped name holds on this host alone, since each host has its own 127.0.0.1."""

import socket
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv6Address, ip_address

import psutil

from engine.errors import EngineError
from engine.host.footprints.footprint import this_host
from engine.host.network import listening, networks, ports
from engine.host.process_tracking import host_snapshot
from engine.target import split_address

LOOPBACK = "127.0.0.1"
ANY = "*"  # each address of this host


def name(ip: str, port: int, protocol: str = "tcp", *, scoped: bool = True) -> str:
    return f"{protocol} {ip} {port} {this_host('net') if scoped else 'anywhere'}"


def canonical(ip: str) -> str:
    """Unwraps an IPv4 address from IPv6. `0.0.0.0`, `::` and `::1` count as 127.0.0.1, as `localhost` does."""
    address = ip_address(ip.partition("%")[0])
    if isinstance(address, IPv6Address):
        address = address.ipv4_mapped or address
    return LOOPBACK if address.is_unspecified or str(address) == "::1" else str(address)


@host_snapshot.once
def _host_ips() -> set[str]:
    entries = (entry for entries in psutil.net_if_addrs().values() for entry in entries)
    return {canonical(e.address) for e in entries if e.family in (socket.AF_INET, socket.AF_INET6)}


def is_loopback(ip: str) -> bool:
    return ip.startswith("127.")


def is_local(ip: str) -> bool:
    return is_loopback(ip) or ip in _host_ips()


@host_snapshot.once
def bound_to(endpoint: str) -> tuple[str, int]:
    """Returns the IP address, or ANY, and the port of an entry of `ports.endpoints`."""
    ip, port = split_address(listening.address_of(endpoint))
    is_wildcard = not endpoint.split()[1].partition(":")[0].strip("0")
    return ANY if is_wildcard else canonical(ip), port


def served_by(pids: list[int]) -> Iterator[str]:
    """Yields the names of the TCP sockets on which these processes listen."""
    is_apart, ips = networks.is_in_other_network(pids[0]), list(_host_ips())
    if is_apart:
        ips = []
        with suppress(EngineError):  # only root may enter another network
            ips = networks.addresses(f"/proc/{pids[0]}/ns/net")
    for endpoint in ports.held_by(pids, ports.endpoints(pids[0] if is_apart else "self", ports.TCP)):
        bound, port = bound_to(endpoint)
        if not is_apart:
            yield name(bound, port)
        for ip in ips if bound == ANY else [bound]:
            if not is_loopback(ip):
                yield name(ip, port, scoped=is_apart)
