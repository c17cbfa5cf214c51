"""Finds the processes that serve an address. Several servers may have the same port, each at another IP address."""

import socket
import sys
import time
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from functools import lru_cache

import psutil

from engine.host import processes
from engine.host.network import netlink, networks, ports, tcp_listeners
from engine.host.process_tracking import host_snapshot
from engine.wire.reach import NOWHERE

ANY_IPV4, ANY_IPV6 = "0.0.0.0", "::"
LOOPBACK = {ANY_IPV4: "127.0.0.1", ANY_IPV6: "::1"}  # where a connection to a wildcard address arrives
IPV6_ONLY = 11  # INET_DIAG_SKV6ONLY, an attribute in the kernel's list of sockets


def pids_at(host: str, port: int) -> set[int]:
    """Returns the visible processes that accept connections to this address of this host."""
    if sys.platform != "linux":  # only Linux lists the address of each socket
        return processes.listeners(port)
    if not (sockets := sockets_at(local_ips(host), port)):
        return set()
    known = pids_holding(processes.listeners(port), sockets)
    return known or pids_holding(processes.listeners(port, anew=True), sockets)


def server_at(host: str, port: int) -> int | None:
    """Returns the main process of the server at this address of this host, or None."""
    return next(iter(eldest(pids_at(host, port))), None)


def is_also_at_loopback(host: str, port: int) -> bool:
    """Returns whether this address of this host leads to the same server as 127.0.0.1, or both lead to none.

    Discovery lists a server that listens on all addresses at 127.0.0.1.
    """
    if not (ips := local_ips(host)):
        return False
    loopback = LOOPBACK[ANY_IPV4]
    if sockets_at(ips, port) == sockets_at([loopback], port):
        return True
    return not pids_at(host, port).isdisjoint(pids_at(loopback, port))


def eldest(pids: Collection[int]) -> list[int]:
    """Returns the processes that descend from none of the others, in the order of their pids."""
    return [pid for pid in sorted(pids) if not any(elder in pids for elder in processes.ancestors(pid))]


def sockets_at(ips: Iterable[str], port: int, network_of: int | str = "self") -> set[str]:
    """Returns the sockets that accept connections to these addresses, as the links in /proc/PID/fd name them."""
    listening = ports.endpoints(network_of, ports.TCP)
    bound = {
        link: _normalize_ip(decode_endpoint(at)[1])
        for link, at in listening.items()
        if at.endswith(f":{port:04X}")
    }
    may_refuse_ipv4 = ANY_IPV6 in bound.values() and network_of == "self"
    return _choose_listeners(
        bound, ips, _ipv6_only(networks.inode_or_zero("self")) if may_refuse_ipv4 else ()
    )


def pids_holding(pids: Iterable[int], sockets: Collection[str]) -> set[int]:
    """Returns the processes that have one of the sockets open."""
    wanted = {link: link for link in sockets}
    return {pid for pid in pids if ports.held_by([pid], wanted)}


def _choose_listeners(bound: Mapping[str, str], ips: Iterable[str], ipv6_only: Collection[str]) -> set[str]:
    """Returns the listeners that the kernel would choose. It prefers the exact address to a wildcard."""
    reached: set[str] = set()
    for ip in ips:
        is_ipv4 = ":" not in ip
        able = {one: to for one, to in bound.items() if not (is_ipv4 and one in ipv6_only)}
        choices = (ip, ANY_IPV4, ANY_IPV6) if is_ipv4 else (ip, ANY_IPV6)
        best = next((choice for choice in choices if choice in able.values()), None)
        reached |= {one for one, to in able.items() if to == best}
    return reached


def local_ips(host: str) -> set[str]:
    """Returns the addresses of this host that `host` stands for. It may wait for a name server.

    Debian resolves a host's own name to 127.0.1.1, where no client of another host arrives. So that name stands for
    the addresses of the host's network devices.
    """
    ips = ips_of(host)
    if ips == {"127.0.1.1"} and host not in ips:
        return {*ips, *(ip for ip in _device_ips() if ip not in LOOPBACK.values())}
    return {ip for ip in ips if ip.startswith("127.") or ip in LOOPBACK.values() or ip in _device_ips()}


def ips_of(host: str) -> frozenset[str]:
    """Returns the IP addresses of a host, or none if its name is unknown. It may wait for a name server."""
    return _resolve_cached(host, int(time.monotonic() / processes.NAME_LIFETIME))


@lru_cache(256)
def _resolve_cached(host: str, period: int) -> frozenset[str]:
    if not host or host.endswith(NOWHERE):
        return frozenset()
    try:
        records = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return frozenset()
    ips = {_normalize_ip(str(record[4][0])) for record in records}
    if host == "localhost":  # clients try both, even where /etc/hosts lists only one
        ips |= set(LOOPBACK.values())
    return frozenset(LOOPBACK.get(ip, ip) for ip in ips)


def _normalize_ip(ip: str) -> str:
    """Removes the zone of an IPv6 address, and unwraps an IPv4 address."""
    ip = ip.partition("%")[0]
    return ip.removeprefix("::ffff:") if "." in ip else ip


@host_snapshot.once
def _device_ips() -> set[str]:
    entries = (entry for entries in psutil.net_if_addrs().values() for entry in entries)
    return {_normalize_ip(e.address) for e in entries if e.family in (socket.AF_INET, socket.AF_INET6)}


def decode_endpoint(endpoint: str) -> tuple[int, str]:
    """Returns the port and the host of `tcp 0100007F:1F90`. The kernel writes words in the host's byte order."""
    table, _, address = endpoint.partition(" ")
    host, _, port = address.partition(":")
    words = (int(host[i : i + 8], 16).to_bytes(4, sys.byteorder) for i in range(0, len(host), 8))
    return int(port, 16), socket.inet_ntop(tcp_listeners.FAMILIES[table], b"".join(words))


@host_snapshot.once
def _ipv6_only(network: int) -> set[str]:
    """Returns the listening sockets of this thread's `network` that take no IPv4 connections."""
    query = tcp_listeners.QUERY.pack(socket.AF_INET6, socket.IPPROTO_TCP, 0, 1 << tcp_listeners.LISTEN)
    answers: list[bytes] = []
    with suppress(OSError), netlink.connect(tcp_listeners.NETLINK_SOCK_DIAG) as kernel:
        answers = netlink.ask(kernel, netlink.message(tcp_listeners.SOCK_DIAG_BY_FAMILY, netlink.DUMP, query))
    head = tcp_listeners.ANSWER
    only = (answer for answer in answers if netlink.attributes(answer[head.size :]).get(IPV6_ONLY) == b"\1")
    return {f"socket:[{head.unpack_from(answer)[-1]}]" for answer in only}
