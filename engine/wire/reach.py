"""Which addresses probes and workloads may reach: not the metadata of clouds, nor the board's own database and broker.

Asked of the address that a name stands for, at each connection, so that no name and no redirect leads there.
"""

import asyncio
import ipaddress
import os
import socket
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Any
from urllib.parse import urlsplit

import psutil

from engine.wire.names import ascii_host

ALLOWED = "CHAOSBOARD_REACH"  # in the environment: networks and host:port that may be reached all the same
OWN = {"REDIS_URL": 6379, "DATABASE_URL": 5432}  # addresses of the board's own, with their usual ports
METADATA = tuple(
    map(
        ipaddress.ip_network,
        (
            "169.254.0.0/16",
            "fe80::/10",  # link-local: AWS, Azure, Google and most others
            "fd00:ec2::254/128",
            "fd20:ce::254/128",  # AWS and Google by IPv6
            "100.100.100.200/32",
            "168.63.129.16/32",
            "192.0.0.192/32",  # Alibaba, Azure, Oracle
        ),
    )
)
_EMBEDDED = ipaddress.ip_network("64:ff9b::/96")  # IPv4 addresses as networks of IPv6 alone write them
NOWHERE = ".invalid"  # how the host of a node ends that has no address now; such names never exist (RFC 6761)
Address = ipaddress.IPv4Address | ipaddress.IPv6Address
Record = tuple[Any, Any, int, str, Any]  # as of socket.getaddrinfo


class Forbidden(OSError):
    """An address that the settings do not allow; `strerror` says so."""

    def __init__(self, address: str, what: str) -> None:
        super().__init__(None, f"{address} is {what}; {ALLOWED} can allow it")


async def resolve(host: str, port: int, kind: int = socket.SOCK_STREAM) -> list[Record]:
    """Looks up the addresses of `host`. Raises Forbidden if one may not be reached, and OSError if there is none."""
    if host.endswith(NOWHERE):
        raise socket.gaierror(socket.EAI_NONAME, "not running, or not on a network")
    try:
        return permitted(await asyncio.get_running_loop().getaddrinfo(ascii_host(host), port, type=kind))
    except UnicodeError:
        raise socket.gaierror(socket.EAI_NONAME, "not a valid host name") from None


def permit(host: str, port: int) -> None:
    """Raises Forbidden where `host` may not be reached. For clients that look names up by themselves."""
    try:
        records = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return  # the client will say so
    permitted(records)


def permitted(records: Sequence[Record]) -> list[Record]:
    """Returns the records of getaddrinfo, or raises Forbidden if one of them may not be reached."""
    for _, _, _, _, address in records:
        check(address[0], address[1])
    return list(records)


def check(ip: str, port: int) -> None:
    """Raises Forbidden for an IP address, with its port, that may not be reached."""
    address = _unwrap_address(ip)
    if any(address in network for network in METADATA):
        what = "a link-local or metadata address"
    elif any(port == own_port and _is_address_of(address, own) for own, own_port in _own_services()):
        what = "chaosboard's own database or Redis"
    else:
        return
    if not _is_allowed(address, port):
        raise Forbidden(f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}", what)


def _unwrap_address(ip: str) -> Address:
    """Parses the address. For an IPv6 address that embeds an IPv4 one, it returns that."""
    address = ipaddress.ip_address(ip.partition("%")[0])
    if isinstance(address, ipaddress.IPv6Address):
        if address in _EMBEDDED:
            return ipaddress.IPv4Address(int(address) & 0xFFFFFFFF)
        return address.ipv4_mapped or address.sixtofour or address
    return address


def _own_services() -> Iterable[tuple[str, int]]:
    """Yields the host and port of chaosboard's own Redis and database."""
    for name, usual in OWN.items():
        if url := os.environ.get(name):
            yield from _host_and_port(url, usual)


@lru_cache(maxsize=8)
def _host_and_port(url: str, usual: int) -> tuple[tuple[str, int], ...]:
    try:
        parts = urlsplit(url)
        return ((parts.hostname, parts.port or usual),) if parts.hostname else ()
    except ValueError:
        return ()


def _is_address_of(address: Address, host: str) -> bool:
    try:
        others = {_unwrap_address(str(record[4][0])) for record in socket.getaddrinfo(host, None)}
    except OSError:
        return False
    return address in others or (_is_local_address(address) and any(map(_is_local_address, others)))


def _is_local_address(address: Address) -> bool:
    if address.is_loopback or address.is_unspecified:
        return True
    interfaces = [entry for entries in psutil.net_if_addrs().values() for entry in entries]
    return str(address) in {entry.address.partition("%")[0] for entry in interfaces}


def _is_allowed(address: Address, port: int) -> bool:
    """Returns whether CHAOSBOARD_REACH allows the address, by its network or with its port."""
    for text in filter(None, map(str.strip, os.environ.get(ALLOWED, "").split(","))):
        if text in (f"{address}:{port}", f"[{address}]:{port}"):
            return True
        try:
            if address in ipaddress.ip_network(text):
                return True
        except ValueError:
            continue  # host:port of another address
    return False
