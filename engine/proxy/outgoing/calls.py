"""The node's connections to the destination, followed by copies of their packets and measured."""

from collections.abc import Callable
from functools import partial

from engine.host.network import tcp_sockets
from engine.host.network.segments import FIN, RST, SEQUENCE, SYN, Ends, Segment
from engine.proxy.loop import Loop
from engine.proxy.metering.meter import Meter
from engine.runtime.clock import NS

MIN_POLL = 0.005  # seconds between two checks whether a caller still waits
POLL_SHARE = 0.02  # of the time that it has waited
MAX_GAP = 1 << 17  # bytes of lost copies that the meter gets as zeros
SWEEP = 250  # connections that one sweep checks, besides those that have ended


class Stream:
    """One direction of a connection."""

    __slots__ = ("_next",)

    def __init__(self) -> None:
        self._next: int | None = None  # the sequence number after all that was seen

    def advance(self, segment: Segment) -> int:
        """Notes a segment, and returns by how many bytes the stream grew: 0 for a retransmission, extra after a gap."""
        end = (segment.sequence + segment.size) % SEQUENCE
        grown = segment.size if self._next is None else (end - self._next) % SEQUENCE
        if not segment.size or grown > SEQUENCE // 2:
            return 0
        self._next = end
        return grown


class Call:
    """A connection that the node has opened. `ends` has the node as its source."""

    def __init__(
        self, ends: Ends, inode: int, meter: Meter, now: int, *, midstream: bool, pid: int = 0
    ) -> None:
        self.ends = ends
        self.inode = inode
        self.began = now  # monotonic ns
        self.metered = meter.opened(now, midstream, pid)
        self.streams = Stream(), Stream()  # what arrives, and what leaves
        self.connected = midstream
        self.closed = False
        self.polled = False


class Calls:
    """Follows the node's connections. A caller that gives up on a blocked one sends no packet, so the kernel is asked
    while a call waits.

    `catch_up` reads the copies that have arrived.
    """

    def __init__(self, loop: Loop, meter: Meter, catch_up: Callable[[], None]) -> None:
        self.all: dict[Ends, Call] = {}  # the one that a sweep checked longest ago first
        self.sockets = tcp_sockets.Sockets()
        self._loop = loop
        self._meter = meter
        self._catch_up = catch_up

    def add(self, ends: Ends, inode: int, *, midstream: bool = False, pid: int = 0) -> Call:
        if before := self.all.get(ends):
            self._close(before, by_caller=True)
        call = self.all[ends] = Call(ends, inode, self._meter, self._loop.now, midstream=midstream, pid=pid)
        self._poll_later(call)
        return call

    def see(self, segment: Segment, *, leaves: bool) -> None:
        """Updates a call and its measurement from the copy of one of its segments."""
        call = self.all.get(segment.ends if leaves else segment.ends.reversed())
        if call is None or call.closed:
            return
        now = self._loop.now
        if segment.flags & SYN:
            call.connected = True
            call.metered.connected(now)
        elif grown := call.streams[leaves].advance(segment):
            data = segment.payload.ljust(segment.size, b"\0")[-grown:].rjust(min(grown, MAX_GAP), b"\0")
            (call.metered.sent if leaves else call.metered.answered)(now, data)
            self._poll_later(call)
        if segment.flags & (FIN | RST):
            self._close(call, by_caller=leaves, reset=bool(segment.flags & RST))

    def _close(self, call: Call, *, by_caller: bool, reset: bool = False) -> None:
        if not call.closed:
            call.closed = True
            call.metered.closed(self._loop.now, by_caller, reset)

    def _poll_later(self, call: Call) -> None:
        if not call.polled and not call.closed and (since := call.metered.waiting_since):
            call.polled = True
            wait = max(MIN_POLL, POLL_SHARE * (self._loop.now - since) / NS)
            self._loop.after(wait, partial(self._poll, call))

    def _poll(self, call: Call) -> None:
        call.polled = False
        if not call.closed and call.metered.waiting_since and self.exists(call):
            self._poll_later(call)

    def exists(self, call: Call) -> bool:
        """Returns whether the kernel still has the call's socket, and notes if the caller has closed it."""
        found = self.sockets.find(call.ends) if self.all.get(call.ends) is call else None
        if not (found and found.state in tcp_sockets.OPEN and found.inode == call.inode):
            self._catch_up()  # the other side may have ended it
            self._close(call, by_caller=True)
        return found is not None and found.state != tcp_sockets.TIME_WAIT and found.inode in (0, call.inode)

    def sweep(self) -> list[Ends]:
        """Forgets the connections that have ended, and returns their addresses."""
        calls = list(self.all.values())
        ended = []
        for call in (*calls[:SWEEP], *(call for call in calls[SWEEP:] if call.closed)):
            exists = self.exists(call)
            del self.all[call.ends]
            if exists:
                self.all[call.ends] = call
            else:
                ended.append(call.ends)
        return ended

    def close(self) -> None:
        for call in self.all.values():
            self._close(call, by_caller=False, reset=True)
        self.all.clear()
        self.sockets.close()
