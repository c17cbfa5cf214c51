"""The footprints of addresses. Nothing here opens a connection."""

import socket
from collections.abc import Iterable
from contextlib import suppress

import psutil

from engine.host import processes
from engine.host.footprints import sockets
from engine.host.footprints.footprint import Footprint, this_host
from engine.host.footprints.running import is_forwarder, of_processes
from engine.host.network import ports
from engine.host.process_tracking import host_snapshot
from engine.target import UDP, split_address
from engine.wire.reach import NOWHERE


def of_address(
    address: str, *, look_up: bool = True, by_name: bool = False, local: bool = False
) -> Footprint:
    """Returns the footprint of the socket at `host:port` or `udp://host:port`.

    `by_name`: the server may tell its sites apart by their host names, as an ingress does.
    `local`: the node runs on this host, so another host may give its IP address to another container.
    """
    protocol = "udp" if address.startswith(UDP) else "tcp"
    host, port = split_address(address.removeprefix(UDP))
    if host.endswith(NOWHERE):
        return Footprint()
    is_name = not _resolve_ips(host, look_up=False)
    own, near = set[str](), set[str]()
    if is_name:
        own.add(sockets.name(host.lower().rstrip("."), port, protocol, scoped=local))
    for ip in _resolve_ips(host, look_up=look_up):
        is_shared = is_name and by_name
        names = near if is_shared else own
        names.add(sockets.name(ip, port, protocol))
        names.update(sockets.name(bound, port, protocol) for bound in _listening_sockets(ip, port).values())
        if not sockets.is_loopback(ip):
            (near if local else names).add(sockets.name(ip, port, protocol, scoped=False))
        near |= of_ips([ip]).own
    return Footprint.of(own, near)


def of_server(address: str, *, look_up: bool = True) -> Footprint:
    """Returns the footprint of the local process that answers at `host:port`, unless it only forwards."""
    host, port = split_address(address)
    ips = _resolve_ips(host, look_up=look_up)
    serving = {link: bound for ip in ips for link, bound in _listening_sockets(ip, port).items()}
    servers = []
    for pid in sorted(processes.listeners(port)) if serving else ():
        with suppress(psutil.Error):
            if ports.held_by([pid], serving) and not is_forwarder(pid):
                servers.append(processes.main_process(pid))
    return of_processes(servers)


def of_ips(ips: Iterable[str]) -> Footprint:
    """Returns a footprint that covers all ports at the IP addresses of a container or pod, but none of this host."""
    apart = (ip for ip in map(sockets.canonical, filter(None, ips)) if not sockets.is_local(ip))
    return Footprint.of(f"ip {ip} {this_host('net')}" for ip in apart)


@host_snapshot.once
def _resolve_ips(host: str, *, look_up: bool) -> set[str]:
    """Returns the IP addresses of `host`, also of forms such as `127.1`. Names need `look_up`."""
    if host.lower().rstrip(".").rpartition(".")[2] == "localhost":  # RFC 6761
        return {sockets.LOOPBACK}
    flags = 0 if look_up and not host.endswith(NOWHERE) else socket.AI_NUMERICHOST
    try:
        records = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM, flags=flags)
    except (OSError, UnicodeError):
        return set()
    return {sockets.canonical(str(record[4][0])) for record in records}


def _listening_sockets(ip: str, port: int) -> dict[str, str]:
    """Returns the bound address of each local socket that answers at `ip` and `port`, by its link in /proc/PID/fd."""
    if not sockets.is_local(ip):
        return {}
    endpoints = ports.endpoints("self", ports.TCP).items()
    bound = {link: sockets.bound_to(at)[0] for link, at in endpoints if at.endswith(f":{port:04X}")}
    return {link: to for link, to in bound.items() if to in (ip, sockets.ANY)}
