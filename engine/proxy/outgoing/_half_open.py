"""The packets that the fault `half-open` keeps in the kernel's queue, in both directions.

The rollback delivers them, so no side waits for a retransmission. A connection that its caller has closed is reset
instead: its request must never arrive, and the server must not keep its locks. So is one that the caller has kept
using, since TCP would resume it only after a backoff that is nearly as long as the fault.
"""

from dataclasses import dataclass, field

from engine.host.network.packet_queue import MAX_PACKETS, Packet, Queue
from engine.host.network.segments import FIN, RST, Segment
from engine.proxy.loop import Loop, Timer
from engine.proxy.metering.silenced_connections import MIN_WRITES, POLL_INTERVAL, Silence, Silenced
from engine.proxy.outgoing.calls import Call, Calls
from engine.proxy.outgoing.packets import Disturbance, Packets


@dataclass
class _Dead:
    mark: str
    caller: Silenced
    kept: list[tuple[Packet, Segment]] = field(default_factory=list)
    has_message: bool = False
    has_ended: bool = False  # on the server's side


class HalfOpen:
    def __init__(
        self, loop: Loop, queue: Queue, calls: Calls, packets: Packets, active: dict[str, Disturbance]
    ) -> None:
        self._loop, self._queue, self._active = loop, queue, active
        self._calls, self._packets = calls, packets
        self._dead: dict[Call, _Dead] = {}
        self._timer: Timer | None = None

    def add(self, mark: str, call: Call) -> Silence:
        caller = Silenced(call.ends, self._loop.now, in_call=bool(call.metered.waiting_since))
        caller.poll(self._calls.sockets, self._loop.now, has_message=False)
        self._timer = self._timer or self._loop.after(POLL_INTERVAL, self._watch)
        return self._dead.setdefault(call, _Dead(mark, caller)).caller.silence

    def holds(self, call: Call, packet: Packet, segment: Segment, *, leaves: bool) -> bool:
        """Keeps or drops the packet if its connection is silenced, and returns whether it did."""
        if not (dead := self._dead.get(call)):
            return False
        if not leaves:
            dead.has_message |= bool(segment.size)
            dead.has_ended |= bool(segment.flags & (FIN | RST))
        if len(dead.kept) < MAX_PACKETS // 2 // len(self._dead):
            dead.kept.append((packet, segment))
        else:
            self._queue.drop(packet)
        return True

    def _watch(self) -> None:
        self._poll()
        self._timer = self._loop.after(POLL_INTERVAL, self._watch) if self._dead else None

    def _poll(self) -> None:
        """Resets each silenced connection that its caller has closed, or has kept using until the fault ended."""
        for call, dead in list(self._dead.items()):
            has_message = dead.has_message and not dead.has_ended
            dead.caller.poll(self._calls.sockets, self._loop.now, has_message=has_message)
            silence, is_over = dead.caller.silence, dead.mark not in self._active
            if silence["closed"] or (is_over and silence["writes"] >= MIN_WRITES):
                self._packets.doomed.add(call)
                for packet, segment in self._dead.pop(call).kept:
                    self._queue.drop(packet)
                    if segment.ends == call.ends:
                        self._packets.reset(segment)

    def take(self, *, everything: bool = False) -> list[Packet]:
        """Returns and forgets the held packets of the disturbances that have ended, to be accepted or dropped."""
        self._poll()
        over = [call for call, dead in self._dead.items() if everything or dead.mark not in self._active]
        return [packet for call in over for packet, _ in self._dead.pop(call).kept]
