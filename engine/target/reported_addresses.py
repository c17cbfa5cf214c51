"""Resolves the addresses that servers report, and finds the names of their hosts."""

import asyncio
import socket
from collections.abc import Iterable
from contextlib import suppress

from engine.target import split_address
from engine.wire import reach
from engine.wire.dial import is_address

__all__ = ["address_of", "are_several_hosts", "ips_of", "named_addresses"]

TIMEOUT = 2.0  # seconds for each answer of a name server


def address_of(host: object, port: object = "") -> str:
    """Returns `host:port`, or only the host if the port is empty or 0."""
    name = f"[{host}]" if ":" in str(host) else str(host)
    return f"{name}:{port}" if port and port != "0" else name


async def ips_of(address: str) -> frozenset[str]:
    """Returns the IP addresses of `host:port`. Raises OSError, also if it is forbidden, and ValueError if it is malformed."""
    records = await asyncio.wait_for(reach.resolve(*split_address(address)), TIMEOUT)
    return frozenset(str(record[4][0]).removeprefix("::ffff:") for record in records)


async def named_addresses(address: str, guesses: Iterable[str] = ()) -> list[str]:
    """Returns `ip:port` as `name:port`, for each guess and for the reverse name, if that resolves to only this host."""
    ip, port = split_address(address)
    if not is_address(ip):
        return []
    names = list(guesses)
    with suppress(OSError):
        lookup = asyncio.get_running_loop().getnameinfo((ip, port), socket.NI_NAMEREQD)
        names.append((await asyncio.wait_for(lookup, TIMEOUT))[0])
    confirmed = []
    for name in dict.fromkeys(filter(None, names)):
        with suppress(OSError, ValueError):
            ips = await ips_of(f"{name}:{port}")
            if ip in ips and not is_address(name) and not are_several_hosts(ips):
                confirmed.append(f"{name}:{port}")
    return confirmed


def are_several_hosts(ips: frozenset[str]) -> bool:
    """Tells whether a name has more addresses than one for IPv4 and one for IPv6."""
    return len(ips) > len({":" in ip for ip in ips})
