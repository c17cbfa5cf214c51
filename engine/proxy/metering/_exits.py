"""Tells a caller that gave up from one that died: both close their connections."""

from engine.errors import Unreachable
from engine.host import processes
from engine.runtime.clock import NS

GRACE = NS  # a process that is told to stop may close its connections this long before it exits
START_UP = 2.0  # seconds in which a process that was started for one call makes that call


class Exits:
    """A process that was started for one call, as curl is, exits whenever it gives up. That is no death.

    Once an older process has died, such new ones are its replacements, and their exits count too.
    """

    def __init__(self) -> None:
        self._began = processes.ticks()
        self._has_seen_death = False

    def owner(self, pid: int) -> processes.Identity | None:
        try:
            return processes.identity(pid) if pid else None
        except (Unreachable, OSError):
            return None

    def has_died(self, owner: processes.Identity, call_age: float) -> bool:
        """Returns whether the caller's process has died, and did not just exit after a single call. `call_age` is the
        seconds since its call began.
        """
        if processes.status(owner) != "gone":
            return False
        age = (processes.ticks() - owner["started"]) / processes.TICKS_PER_SECOND
        self._has_seen_death |= owner["started"] <= self._began or age > call_age + START_UP
        return self._has_seen_death
