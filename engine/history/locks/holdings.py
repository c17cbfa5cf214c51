"""When each client could rely on a lock, by its own clock. Times are monotonic ns.

A holding begins with the answer to `acquire`, and ends when the client sends `release`, whatever the outcome.

- A lease ends it earlier. The lease counts from the request, because the server can't have started it before.
- A lock that belongs to a session can end at any moment, before the client can know. So it counts only if the
  release succeeded, which proves that the session had the lock all the time.
"""

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from engine.errors import BadInput, Problem
from engine.history import Op
from engine.records.samples import Outcome
from engine.runtime.clock import NS

DRIFT = 0.01  # share of a lease by which the server's clock may run faster


class Holding(NamedTuple):
    """One time that a client had the lock. It was valid from `start` to `end`, and in use until `left`."""

    acquire: Op
    release: Op | None
    start: int
    end: int
    left: int

    @property
    def client(self) -> int:
        return client_of(self.acquire)

    @property
    def is_valid(self) -> bool:
        return self.end > self.start


class Overlap(NamedTuple):
    """`second` got the lock while `first` had it."""

    first: Holding
    second: Holding

    @property
    def start(self) -> int:
        return self.second.start

    @property
    def end(self) -> int:
        return min(self.first.end, self.second.end)


def client_of(op: Op) -> int:
    """Returns the client that the operation names, or else its process."""
    client = _field(op.value, "client")
    return client if isinstance(client, int) else op.process


def holdings(ops: Sequence[Op]) -> list[Holding]:
    """Returns each time a client had a lock, by start. Raises BadInput for a lease that is not a number."""
    last_moment = max((op.completed or op.invoked for op in ops), default=0)
    found: list[Holding] = []
    granted: dict[tuple[Any, int], Op] = {}  # by lock and client
    for op in ops:
        if op.f not in ("acquire", "release"):
            continue
        holder = op.key, client_of(op)
        if acquire := granted.pop(holder, None):  # a client that asks again no longer relies on the lock
            found.append(_build_holding(acquire, op if op.f == "release" else None, op.invoked))
        if op.f == "acquire" and op.outcome is Outcome.OK:
            granted[holder] = op
    found += [_build_holding(acquire, None, last_moment + 1) for acquire in granted.values()]
    return sorted(found, key=lambda holding: holding.start)


def overlaps(held: Iterable[Holding]) -> list[Overlap]:
    """Returns an overlap for each holding that began while another one of the same lock was valid."""
    found = []
    longest: dict[Any, Holding] = {}  # by lock: of the holdings so far, the one that ends last
    for holding in (each for each in held if each.is_valid):
        earlier = longest.get(holding.acquire.key)
        if earlier and earlier.end > holding.start:
            found.append(Overlap(earlier, holding))
        if earlier is None or holding.end > earlier.end:
            longest[holding.acquire.key] = holding
    return found


def handovers(held: Iterable[Holding]) -> list[Holding]:
    """Returns the valid holdings that followed one of another client on the same lock."""
    by_lock: dict[Any, list[Holding]] = {}
    for holding in (each for each in held if each.is_valid):
        by_lock.setdefault(holding.acquire.key, []).append(holding)
    pairs = (pair for own in by_lock.values() for pair in pairwise(own))
    return [later for earlier, later in pairs if later.client != earlier.client]


def _build_holding(acquire: Op, release: Op | None, left: int) -> Holding:
    start, end = acquire.completed or acquire.invoked, left
    if _field(acquire.result, "session"):
        is_confirmed = release is not None and release.outcome is Outcome.OK
        end = left if is_confirmed else start
    elif (lease := _lease(acquire)) is not None:
        end = min(left, acquire.invoked + int(lease * (1 - DRIFT) * NS))
    return Holding(acquire, release, start, max(end, start), max(left, start))


def _lease(acquire: Op) -> float | None:
    """Returns the seconds of the lease that was granted, or else of the one that the client asked for."""
    lease = _field(acquire.result, "lease", _field(acquire.value, "lease"))
    if lease is not None and (isinstance(lease, bool) or not isinstance(lease, int | float) or lease <= 0):
        message = f"lease must be a positive number of seconds, not {lease!r}"
        raise BadInput([Problem(f"operation {acquire.index}", message)])
    return lease


def _field(value: Any, name: str, default: Any = None) -> Any:
    return value.get(name, default) if isinstance(value, dict) else default
