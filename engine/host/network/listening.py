"""The servers of this host: which processes listen, where, and to whom they are connected."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from typing import Any

import psutil

from engine.host import processes
from engine.host.network import ports
from engine.host.sockets import address_owners
from engine.target import join_address

EVERYWHERE = {"0.0.0.0": "127.0.0.1", "::": "127.0.0.1"}  # listens on IPv4 as well, unless told otherwise


@dataclass(frozen=True)
class Server:
    """A process that listens, with its children. `pid` is 0 where another user's process may not be seen.

    `words` is its command line; `listens` and `calls` are addresses (`host:port`), of its own and of others.
    """

    pid: int
    program: str
    words: tuple[str, ...]
    listens: list[str] = field(default_factory=list)
    calls: set[str] = field(default_factory=set)


def servers() -> list[Server]:
    """Returns the servers of this host, except chaosboard's own and those that keep the host reachable."""
    try:
        connections = psutil.net_connections("tcp")
    except psutil.AccessDenied:  # not on Linux
        return []
    holders, elders = processes.listeners_by_port(), cache(_ancestors)
    listening = [(c.laddr, c.pid or 0) for c in connections if c.laddr and c.status == psutil.CONN_LISTEN]
    known: dict[int, Server] = {}
    hidden = []
    for local, holder in listening:
        address, family = reachable_address(local.ip, local.port), holders.get(local.port, set())
        inherited = (elder for elder in reversed(elders(holder)) if elder in family)  # as by workers
        pid = next(inherited, holder)
        server = known.setdefault(pid, of_process(pid)) if pid else of_process(0)
        if address not in server.listens:
            server.listens.append(address)
        if not pid:
            hidden.append(server)
    _add_calls(known, connections, {local.port for local, _ in listening}, elders)
    return [*(server for pid, server in known.items() if not is_protected(pid, holders)), *hidden]


def reachable_address(host: str, port: int) -> str:
    """The address under which this host reaches a socket that listens on `host`."""
    host = EVERYWHERE.get(host, host).removeprefix("::ffff:")
    return join_address(host, port)


def _ancestors(pid: int) -> list[int]:
    """Returns the pids above `pid`, its parent first."""
    elders: list[int] = []
    with suppress(psutil.Error):
        while pid > 1 and (pid := psutil.Process(pid).ppid()):
            elders.append(pid)
    return elders


def of_process(pid: int) -> Server:
    try:
        process = psutil.Process(pid) if pid else None
        return (
            Server(pid, processes.whole_name(process), tuple(process.cmdline()))
            if process
            else Server(0, "", ())
        )
    except psutil.Error:
        return Server(pid, "", ())


def addresses(pids: Iterable[int]) -> list[str]:
    """Returns the addresses at which this host reaches the TCP ports of the processes, lowest port first."""
    held = {
        address_owners.decode_endpoint(endpoint)
        for endpoint in ports.held_by(pids, ports.endpoints("self", ports.TCP))
    }
    return [reachable_address(host, port) for port, host in sorted(held)]


def address_of(endpoint: str) -> str:
    """Converts an endpoint of /proc/net, such as `tcp 0100007F:1F90`, to `127.0.0.1:8080`."""
    port, host = address_owners.decode_endpoint(endpoint)
    return reachable_address(host, port)


def addresses_at(port: int, pids: list[int], devices: list[str]) -> list[str]:
    """The addresses at which the processes listen on `port`. `devices` are the addresses of their network."""
    endpoints = map(address_owners.decode_endpoint, ports.held_by(pids, ports.endpoints(pids[0], ports.TCP)))
    hosts = {host.removeprefix("::ffff:") for own, host in endpoints if own == port}
    if hosts & EVERYWHERE.keys():  # a socket on :: takes IPv4 too
        hosts |= {host for host in ("127.0.0.1", "::1", *devices) if "::" in hosts or ":" not in host}
    return sorted(hosts - EVERYWHERE.keys())


def is_protected(pid: int, holders: Mapping[int, set[int]]) -> bool:
    """Whether the host or chaosboard needs the process, or it has ended."""
    try:
        return bool(processes.why_protected(pid, holders))
    except psutil.AccessDenied:
        return False
    except psutil.NoSuchProcess:  # it ended meanwhile
        return True


def _add_calls(
    known: dict[int, Server], connections: list[Any], ports: set[int], elders: Callable[[int], list[int]]
) -> None:
    """Notes at each server the addresses to which it, or a child of it, has opened a connection."""
    for connection in connections:
        if connection.raddr and connection.pid and connection.laddr.port not in ports:
            family = (connection.pid, *elders(connection.pid))
            if server := next((known[pid] for pid in family if pid in known), None):
                server.calls.add(reachable_address(*connection.raddr))
