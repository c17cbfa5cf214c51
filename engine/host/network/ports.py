"""Which ports of this host are free, and on which ones its processes listen."""

import contextlib
import os
import random
import re
import socket
import sys
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from itertools import islice
from typing import TypeVar

from engine.host.network import tcp_listeners
from engine.host.process_tracking import host_snapshot

# Tables of /proc/PID/net, and the state in them of a socket that serves anybody: proc_net_tcp(5)
TCP = dict.fromkeys(("tcp", "tcp6"), "0A")  # listening
UDP = dict.fromkeys(("udp", "udp6"), "07")  # bound, and not connected

# Below the ports that systems give to outgoing connections by default (Linux: from 32768). Such a connection
# keeps a server that starts or restarts from its port, and does so for a minute after it was closed.
SERVER_PORTS = range(12000, 30000)

MAX_CLAIMS = 200
_claims: deque[socket.socket] = deque()

Served = TypeVar("Served", int, str)


def free(port: int, host: str = "127.0.0.1") -> bool:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.socket(family) as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listener.bind((host, port))
        except OSError:
            return False
    return True


def choose(count: int, preferred: tuple[int, ...] = (), offset: int = 0) -> list[int]:
    """Returns `count` free ports: the preferred ones if all are free, or else random ones of SERVER_PORTS.

    For servers that also listen on their port plus `offset`, the same holds for that second port.
    """

    def holds_for_both(test: Callable[[int], bool], port: int) -> bool:
        return all(map(test, {port, port + offset}))

    if len(preferred) == count and all(holds_for_both(free, port) for port in preferred):
        for port in preferred:
            holds_for_both(
                claim, port
            )  # so that no random choice takes it; an earlier start may hold the claim already
        return list(preferred)
    candidates = random.SystemRandom().sample(range(SERVER_PORTS.start, SERVER_PORTS.stop - offset), 2000)
    return list(
        islice(
            (port for port in candidates if holds_for_both(free, port) and holds_for_both(claim, port)), count
        )
    )


def claim(port: int) -> bool:
    """Reserves `port` against other chaosboard processes until its server listens. Returns False if it is taken.

    The claim is a name that the kernel gives to one socket at a time (Linux only); the newest MAX_CLAIMS are kept.
    """
    if sys.platform != "linux":
        return True
    mark = socket.socket(socket.AF_UNIX)
    try:
        mark.bind(f"\0chaosboard port {port}")
    except OSError:
        mark.close()
        return False
    _claims.append(mark)
    if len(_claims) > MAX_CLAIMS:
        _claims.popleft().close()
    return True


@host_snapshot.once
def sockets(pid: int | str, tables: dict[str, str]) -> dict[str, int]:
    """Returns the port of each serving socket in the network of `pid`, keyed by its link in /proc/PID/fd."""
    serving = endpoints(pid, tables)
    return {socket: int(endpoint.rpartition(":")[2], 16) for socket, endpoint in serving.items()}


@host_snapshot.once
def endpoints(pid: int | str, tables: dict[str, str]) -> dict[str, str]:
    """Returns the address of each serving socket in the network of `pid`, as `tcp 0100007F:1F90`, keyed by its link in
    /proc/PID/fd.
    """
    serving: dict[str, str] = {}
    if TCP.items() <= tables.items() and (listening := tcp_listeners.endpoints(pid)) is not None:
        serving = listening
        tables = {table: state for table, state in tables.items() if table not in TCP}
    for table, state in tables.items():
        with contextlib.suppress(OSError), open(f"/proc/{pid}/net/{table}") as lines:
            for fields in map(str.split, lines):
                if fields[3] == state:
                    serving[f"socket:[{fields[9]}]"] = f"{table} {fields[1]}"
    return serving


def held_by(pids: Iterable[int], serving: Mapping[str, Served]) -> list[Served]:
    """Returns the values of `serving` whose sockets the processes have open, as far as that may be seen."""
    held = set()
    for pid in pids:
        with contextlib.suppress(OSError), os.scandir(f"/proc/{pid}/fd") as files:
            for file in files:
                try:
                    target = os.readlink(file.path)
                except OSError:  # it was closed meanwhile
                    continue
                if port := serving.get(target):
                    held.add(port)
    return sorted(held)


def is_among(port: int, ranges: str) -> bool:
    """Whether `ranges`, such as `5432,8000-8099`, has the port; "" has all. Raises ValueError for another text."""
    parts = (part.partition("-") for part in re.sub(r"\s*-\s*", "-", ranges).replace(",", " ").split())
    pairs = [(int(first), int(last or first)) for first, _, last in parts]
    return not pairs or any(first <= port <= last for first, last in pairs)


def check_ranges(ranges: str) -> None:
    """Raises ValueError unless the text lists ports and ranges, such as `5432,8000-8099`."""
    try:
        is_among(0, ranges)
    except ValueError:
        raise ValueError(f"{ranges!r} is not a port or range. Enter for example 8080 or 8000-8099.") from None
