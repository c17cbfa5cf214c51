"""The packets that the fault `hang` keeps in the kernel's queue.

Requests and bare acknowledgments pass, so neither keepalive nor TCP_USER_TIMEOUT ends a wait. The rollback delivers what
was held, so no side waits for a retransmission. If this process dies, the kernel drops the packets and TCP repeats them.
"""

from engine.host.network.packet_queue import MAX_PACKETS, Packet, Queue
from engine.host.network.segments import FIN, RST, SYN, Segment
from engine.proxy.outgoing.calls import Call
from engine.proxy.outgoing.packets import Disturbance
from engine.proxy.packet_queues.held import MAX_HELD


class Hanging:
    def __init__(self, queue: Queue, active: dict[str, Disturbance]) -> None:
        self._queue, self._active = queue, active
        self._packets: dict[tuple[object, ...], Packet] = {}  # only the latest copy of each segment
        self._bytes = 0

    def holds(self, call: Call, packet: Packet, segment: Segment, *, leaves: bool) -> bool:
        """Keeps the packet back if an active hang applies to it, and returns whether one does."""
        hangs = [d for d in self._active.values() if _applies(d, call, segment, leaves=leaves)]
        if not hangs:
            return False
        for hang in hangs:
            if (leaves or segment.size) and call not in hang.hung:
                hang.hung.add(call)
                hang.hits += 1
        key = segment.ends, segment.sequence, segment.size, segment.flags
        if earlier := self._packets.get(key):
            self._queue.drop(earlier)
        elif self._bytes > MAX_HELD or len(self._packets) > MAX_PACKETS // 2:
            self._queue.drop(packet)
            return True
        else:
            self._bytes += len(packet.data)
        self._packets[key] = packet
        return True

    @property
    def awaits_call(self) -> bool:
        """Returns whether a hang that is meant for only one call has not hit any yet."""
        return any(each.how.get("first_only") and not each.hits for each in self._active.values())

    def take(self) -> list[Packet]:
        """Returns and forgets all held packets, in their order. They still need a verdict."""
        packets, self._packets, self._bytes = self._packets, {}, 0
        return list(packets.values())


def _applies(disturbance: Disturbance, call: Call, segment: Segment, *, leaves: bool) -> bool:
    if not (at := disturbance.how.get("hang")):
        return False
    if leaves:
        return at == "connect" and bool(segment.flags & SYN)
    if disturbance.how.get("first_only") and call not in disturbance.hung:
        is_answer = segment.size and call.metered.waiting_since and not call.metered.is_fresh
        return bool(is_answer) and not disturbance.hits
    logs_in = call.began >= disturbance.began and call.metered.is_fresh
    return not logs_in and bool(segment.size or segment.flags & (FIN | RST))
