"""What a caller does with a connection that has gone silent. Its packets don't show that, but its socket does."""

from typing import TypedDict

from engine.host.network.segments import Ends
from engine.host.network.tcp_sockets import OPEN, Sockets

MIN_WRITES = 3  # that show further use: two may be a request and its cancellation
POLL_INTERVAL = 0.1  # seconds


class Silence(TypedDict):
    """One connection. Times are monotonic nanoseconds, and 0 means never."""

    began: int
    until: int  # the latest time at which the caller had it open
    closed: bool
    first_write: int
    writes: int  # polls at which the caller had sent more
    keepalive: bool
    missed: bool  # the other side has sent a message that answers no open call, and has not closed


class Silenced:
    """Watches the caller's socket of a silenced connection. `ends` has the caller as its source, and with `in_call` it
    awaits an answer already.
    """

    def __init__(self, ends: Ends, now: int, *, in_call: bool) -> None:
        self.silence = Silence(
            began=now, until=now, closed=False, first_write=0, writes=0, keepalive=False, missed=False
        )
        self._ends, self._in_call = ends, in_call
        self._inode = self._unacknowledged = 0

    def poll(self, sockets: Sockets, now: int, *, has_message: bool) -> None:
        """Updates the silence from the state of the caller's socket. It learns nothing of a caller in another network."""
        silence, found = self.silence, sockets.details(self._ends)
        if not found or found.state not in OPEN or self._inode not in (0, found.inode):
            silence["closed"] = bool(found or self._inode)
            return
        if found.unacknowledged > self._unacknowledged:
            silence["first_write"] = silence["first_write"] or now
            silence["writes"] += 1
        self._inode, self._unacknowledged = found.inode, found.unacknowledged
        silence["until"] = now
        silence["keepalive"] |= found.keepalive
        silence["missed"] = has_message and not self._in_call
