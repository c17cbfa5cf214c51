"""The consent to decrypt the HTTPS calls to some hosts, and the certificate that goes with it.

`exec --trust` keeps its grant in memory. The command `trust` stores one for all other ways to the calls.
The key of the CA signs one certificate and is then discarded, so nothing can be signed for another host.
"""

import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from engine import state
from engine.target import join_address, normalize_address, split_address

HTTPS = 443
LIFETIME = 7 * 86400  # seconds
REFUSED_FOR = 300.0  # seconds for which the calls of a client that refused the certificate pass unchanged
UNREAD = "could not read"  # begins the effect of a fault that TLS has kept from the calls
STORED, PUBLIC = "trust.json", "trust"  # in the state directory


@dataclass
class Grant:
    hosts: list[str]  # as host:port
    expires: float  # epoch seconds
    authority: str  # the CA's certificate, as PEM
    certificate: str = field(repr=False)  # of the hosts, with its key
    roots: str = field(repr=False)  # that verify the real servers; without any, they are not verified
    accepted: set[tuple[str, int]] = field(default_factory=set)  # by host and pid of the caller
    refusals: dict[tuple[str, int], tuple[float, str]] = field(default_factory=dict)  # likewise: until, why
    reads_all: bool = False  # without a fault too, and over HTTP/1.1

    @property
    def current(self) -> list[str]:
        return self.hosts if time.time() < self.expires else []

    def refuse(self, host: str, pid: int, why: str) -> None:
        self.refusals[host, pid] = time.monotonic() + REFUSED_FOR, f"{UNREAD} the calls: {why}"

    def why_refused(self, host: str, pid: int) -> str:
        until, why = self.refusals.get((host, pid), (0.0, ""))
        return why if time.monotonic() < until else ""


def read_host(text: str) -> str:
    """Returns host:port for a host, a host:port or an https URL. Raises ValueError."""
    address = text.strip().lower().removeprefix("https://").partition("/")[0]
    if "://" in text.lower().replace("https://", "") or "*" in address or "," in address:
        raise ValueError(f"{text!r} is not one host. Write a name such as api.stripe.com, or localhost:8443.")
    has_port = ":" in address.rpartition("]")[2]
    host, port = split_address(address if has_port else f"{address}:{HTTPS}")
    return join_address(host, port)


def covers(hosts: Iterable[str], addresses: Iterable[str]) -> bool:
    return not set(map(_normalize_address, hosts)).isdisjoint(map(_normalize_address, addresses))


def _normalize_address(address: str) -> str:
    return normalize_address(address.lower().replace("[::1]:", "localhost:"))


def stored_grant() -> Grant | None:
    """Returns the grant that the command `trust` has stored, or None."""
    file = state.root() / STORED
    try:
        return _read(file, file.stat().st_mtime_ns)
    except (OSError, TypeError):
        return None


@cache
def _read(file: Path, version: int) -> Grant:
    return Grant(**state.read(file))
