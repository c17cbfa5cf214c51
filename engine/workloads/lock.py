import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Any, ClassVar

from engine.formats import units
from engine.history import History, register_counts
from engine.parameters import BadParameter, param
from engine.records.calls import COUNTER, LOCK_REFUSALS, Call, Script
from engine.runtime.clock import NS, now_ns
from engine.workloads import Counts, Workload

SETUP = "setup"  # the key of the write that is read back before the baseline
STALLING_CLIENT = 0


@dataclass(frozen=True)
class Lock(Workload):
    """Take a lock, work and release it, and check that two clients never have it at once."""

    title = "Locks"
    keeps: ClassVar[str] = "lock"
    checkers: ClassVar[tuple[str, ...]] = ("lock",)

    lease: float = param(
        2.0, unit="duration", help="Time after which Redis or etcd frees the lock.", least=0.5, most=600
    )
    work: float = param(
        0.2, unit="duration", help="Time for which a client keeps the lock.", least=0.01, most=600
    )
    stall: float = param(
        0.0,
        unit="duration",
        help="Time for which one holder stalls before it updates a counter. Use twice the lease.",
        least=0,
        most=1200,
    )
    fencing: bool = param(False, help="With stall: reject an update whose fencing token is outdated.")

    def __post_init__(self) -> None:
        lease = units.show(self.lease, "duration")
        if self.clients < 2:
            raise BadParameter("clients", "Use at least 2 clients, so that they compete for the lock.")
        if self.read_from != "leader":
            raise BadParameter("read_from", "A lock can't be taken on a replica. Use read_from: leader.")
        if self.work >= self.lease:
            raise BadParameter("work", f"Use less than the lease of {lease}. To outlast it, use stall.")
        if 0 < self.stall <= self.lease:
            raise BadParameter("stall", f"Use more than the lease of {lease}.")
        if self.fencing and not self.stall:
            raise BadParameter("fencing", "Fencing only affects a holder that stalls. Set stall too.")

    def action(self) -> str:
        if not self.stall:
            return "compete for a lock"
        stall = units.show(self.stall, "duration")
        return (
            f"compete for a lock, and one stalls for {stall} {'with' if self.fencing else 'without'} fencing"
        )

    def objects(self) -> tuple[str, ...]:
        return (SETUP, "lock", COUNTER) if self.stall else (SETUP, "lock")

    def calls(self, dice: Random) -> Iterator[Call]:
        """Yields writes for the check before the baseline. After it, each client follows its script."""
        return (Call("write", number, SETUP) for number in itertools.count(1))

    def is_write(self, call: Call) -> bool:
        """Counts every call as a write. Reads counted apart would seem to pause whenever a holder stalls."""
        return True

    def read_of(self, write: Call) -> Call:
        return Call("read", None, SETUP)

    def final_calls(self) -> list[Call]:
        return [Call("read", None, COUNTER)] if self.stall else []

    def script(self, client: int) -> Script:
        """Yields one client's calls: it takes the lock, works or updates the counter, and releases it.

        Each call names its client, whose process number changes after a call with an unknown outcome.
        """
        stalls = bool(self.stall) and client == STALLING_CLIENT
        request = {"client": client, "lease": self.lease} | ({"stall": self.stall} if stalls else {})
        while True:
            granted = yield Call("acquire", request)
            if granted is None:
                continue
            holder = {"client": client, "token": granted.value.get("token")}
            if self.stall:
                yield from self._increment(holder, self.stall if stalls else self.work)
            else:
                yield from _skip_turns(self.work)
            yield Call("release", holder)

    def _increment(self, holder: dict[str, Any], seconds: float) -> Script:
        """Reads the counter, waits, and updates it, without noticing if the lease ends in between."""
        read = yield Call("read", None, COUNTER)
        if read is not None:
            yield from _skip_turns(seconds)
            yield Call("update", holder | {"to": (read.value or 0) + 1, "fenced": self.fencing}, COUNTER)

    def counts(self, history: History) -> Counts:
        """Counts the lock operations. A lock that is busy is no failure, so those attempts are left out."""
        changes = ("acquire", "release", "update")
        ops = [op for op in history.ops if op.f in changes and op.error not in LOCK_REFUSALS]
        return register_counts.tally(History(ops).columns, changes)


def _skip_turns(seconds: float) -> Script:
    end = now_ns() + seconds * NS
    while now_ns() < end:
        yield None
