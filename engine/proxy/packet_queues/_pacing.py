"""A link of limited bandwidth in a packet queue: when each packet has passed it."""

from collections import deque
from collections.abc import Collection

from engine.host.network import segments
from engine.host.network.packet_queue import Packet
from engine.runtime.clock import NS

BURST = NS // 100  # of the rate that passes at once
MIN_BURST = 3000  # bytes
MAX_BACKLOG = 2 * NS  # packets that would wait longer are dropped
MIN_BACKLOG = 256 << 10  # bytes that may wait, however low the rate is


class Pacer:
    """Limits the rate that all connections share, in each direction. `ports` are the node's, for when both ends may be on
    this host.
    """

    def __init__(self, rate: float, ports: Collection[int]) -> None:
        self._rate, self._ports = rate, ports
        self._burst = max(BURST, self._transfer_time(MIN_BURST))
        self._backlog = max(MAX_BACKLOG, self._transfer_time(MIN_BACKLOG))
        self._free_at = {True: 0, False: 0}  # in monotonic ns, by whether the packets go to the node
        self._waiting: dict[bool, deque[tuple[int, object]]] = {True: deque(), False: deque()}
        self._segments: set[object] = set()  # that wait

    def due(self, packet: Packet, now: int) -> int | None:
        """Returns when the packet may pass, in monotonic ns. None drops it: the backlog is full, or it repeats a waiting
        segment.
        """
        segment = segments.read(packet.data)
        ends, data = (segment.ends, b"") if segment else segments.read_datagram(packet.data) or (None, b"")
        size = segment.size if segment else len(data)
        if not size or not ends:
            return now
        is_inbound = ends.destination_port in self._ports if self._ports else not packet.leaves
        waiting, key = self._waiting[is_inbound], (ends, segment.sequence) if segment else packet.id
        while waiting and waiting[0][0] <= now:
            self._segments.discard(waiting.popleft()[1])
        if key in self._segments or self._free_at[is_inbound] - now > self._backlog:
            return None
        due = self._free_at[is_inbound] = max(
            self._free_at[is_inbound], now - self._burst
        ) + self._transfer_time(size)
        waiting.append((due, key))
        self._segments.add(key)
        return due

    def _transfer_time(self, size: int) -> int:
        return int(size / self._rate * NS)
