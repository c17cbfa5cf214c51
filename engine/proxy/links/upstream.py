"""The addresses of nodes. Names are looked up for each connection, in threads of their own."""

import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from engine.proxy.loop import Loop
from engine.wire import reach

Address = tuple[int, tuple[Any, ...]]  # the address family, and the argument of connect()
MAX_THREADS = 4


class Resolver:
    def __init__(self, loop: Loop) -> None:
        self._loop = loop
        self._pool: ThreadPoolExecutor | None = None
        self._numeric: dict[str, list[Address]] = {}  # of hosts that are numbers, not names

    def find(self, upstream: str, then: Callable[[list[Address]], None]) -> None:
        """Calls `then` with the addresses of "host:port", which are none if the host is not found."""
        addresses = self._numeric.get(upstream) or self._parse_ip_address(upstream)
        if addresses:
            return then(addresses)
        if self._pool is None:
            self._pool = ThreadPoolExecutor(MAX_THREADS, "names")

        def run() -> None:
            addresses = look_up(upstream)
            self._loop.from_thread(lambda: then(addresses))

        self._pool.submit(run)
        return None

    def _parse_ip_address(self, upstream: str) -> list[Address]:
        addresses = look_up(upstream, socket.AI_NUMERICHOST)
        if addresses:
            self._numeric[upstream] = addresses
        return addresses


def look_up(address: str, flags: int = 0) -> list[Address]:
    """Resolves "host:port", IPv4 first, or returns [] if that fails or is forbidden. No host means localhost."""
    try:
        host, port = split(address)
        records = socket.getaddrinfo(host or "localhost", port, type=socket.SOCK_STREAM, flags=flags)
        reach.permitted(records)
    except (OSError, ValueError):
        return []
    return sorted(
        ((family, name) for family, _, _, _, name in records),
        key=lambda address: address[0] != socket.AF_INET,
    )


def split(address: str) -> tuple[str, int]:
    """Host and port of "host:port", "[v6]:port" or ":port"; raises ValueError."""
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdecimal() or int(port) > 65535:
        raise ValueError(f"{address!r} is not an address; write host:port, as in 127.0.0.1:8080")
    if ":" in host and not (host.startswith("[") and host.endswith("]")):
        raise ValueError(f"{address!r} is not an address; write [{host}]:{port}")
    return host.strip("[]"), int(port)
