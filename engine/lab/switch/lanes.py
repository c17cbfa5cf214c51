"""Lanes, on which packets pass from one port to another, with the effects on them."""

import time
from collections.abc import Iterable, Sequence
from functools import partial

from engine.lab.switch import large
from engine.lab.switch.effect import Carrier, Effect
from engine.lab.switch.frames import ARP, TO, TYPE
from engine.lab.switch.ports import Port
from engine.proxy.loop import Loop

# What is read of one port before others have their turn; so few bytes are still in the processor's cache when sent
MAX_PACKETS, MAX_BYTES = 32, 500_000
MAX_AGE = 1_000_000_000  # ns since a packet came; one that seems older shows that the wall clock was set
MAX_QUEUE = 256 << 20  # bytes that may wait on a lane; packets beyond that are dropped


class Lane:
    """The way from one port to another. `effects` are by mark; packets delayed by an earlier effect still arrive."""

    def __init__(self, loop: Loop, source: Port, target: Port) -> None:
        self.source = source
        self.target = target
        self.effects: dict[str, Effect] = {}
        self.clear = True
        self._loop = loop
        self._waiting = 0  # bytes
        self._came = 0  # of the last packet, in monotonic ns
        self._chain: list[Carrier] = []

    def put(self, mark: str, effect: Effect | None) -> None:
        """Replaces the effect of a mark; None removes it."""
        self.effects.pop(mark, None)
        if effect:
            self.effects[mark] = effect
        self._chain = [active_effect.carrier() for active_effect in self.effects.values()]
        self.clear = not self._chain

    def carry(self, packet: bytes, came: int) -> None:
        """Passes a packet that arrived at `came` (monotonic ns) through the lane's effects, and sends it when it is due."""
        self._came = max(came, self._came)  # each batch converts the kernel's times a little differently
        packets: Iterable[tuple[int, bytes]] = [(self._came, packet)]
        for carrier in self._chain:
            packets = [out for due, pending in packets for out in carrier(due, pending)]
        now = self._loop.instant()
        for due, pending in packets:
            if due <= now and not self._waiting:  # a waiting packet may be due before this one
                self.target.send(pending)
            elif self._waiting < MAX_QUEUE:
                self._waiting += len(pending)
                self._loop.at(due, partial(self._deliver, pending))

    def _deliver(self, packet: bytes) -> None:
        self._waiting -= len(packet)
        self.target.send(packet)


class Lanes:
    """Forwards packets between the ports, on one lane for each direction of each pair."""

    def __init__(self, loop: Loop, ports: Sequence[Port]) -> None:
        self.ports = {port.name: port for port in ports}
        self._loop = loop
        self._buffer = bytearray(large.MAX_PACKET + (1 << 12))
        self._view = memoryview(self._buffer)
        self._clear = dict.fromkeys(self.ports, True)
        self._of = {
            port.name: {other.mac: Lane(loop, port, other) for other in ports if other is not port}
            for port in ports
        }
        for port in ports:
            loop.watch(port.fileno, partial(self._receive, port, self._of[port.name]), 1)

    def lane(self, source: str, target: str) -> Lane:
        return self._of[source][self.ports[target].mac]

    def all(self) -> Iterable[Lane]:
        return (lane for lanes in self._of.values() for lane in lanes.values())

    def adapt_ports(self) -> None:
        """Turns segmentation offload off and timestamps on, but only for the ports whose effects need that."""
        for name, port in self.ports.items():
            effects = [e for lane in self._of[name].values() for e in lane.effects.values()]
            port.keep_whole(not any(effect.singles_out for effect in effects))
            port.stamp(bool(effects))
            self._clear[name] = not effects

    def _receive(self, port: Port, lanes: dict[bytes, Lane], mask: int) -> None:
        if not self._clear[port.name]:
            return self._receive_stamped(port, lanes)
        buffer, view, receive = self._buffer, self._view, port.socket.recv_into
        taken = 0
        for _ in range(MAX_PACKETS):
            try:
                size = receive(buffer)
            except OSError:  # nothing more, or its node is gone
                return None
            for lane in _lanes_for_packet(buffer, lanes):
                lane.target.send(view[:size])
            if (taken := taken + size) > MAX_BYTES:
                return None
        return None

    def _clocks(self) -> tuple[int, int]:
        """The monotonic time, and by how much the wall clock is ahead of it, both in ns.

        The wall clock is read first: if this process is interrupted between the two readings, packets seem younger
        than they are, never older.
        """
        wall = time.time_ns()
        now = self._loop.instant()
        return now, wall - now

    def _receive_stamped(self, port: Port, lanes: dict[bytes, Lane]) -> None:
        """Forwards the waiting packets of a port that has effects. Delays count from when the kernel got each packet."""
        buffer, view = self._buffer, self._view
        now, ahead = self._clocks()
        taken = 0
        for _ in range(MAX_PACKETS):
            try:
                size, stamp = port.receive(buffer)
            except OSError:
                return
            if stamp - ahead > now:  # it came after the clocks were read
                now, ahead = self._clocks()
            came = min(max(stamp - ahead, now - MAX_AGE), now) if stamp else self._loop.now
            for lane in _lanes_for_packet(buffer, lanes):
                if lane.clear or buffer[TYPE] == ARP:
                    lane.target.send(view[:size])
                else:
                    lane.carry(bytes(view[:size]), came)
            if (taken := taken + size) > MAX_BYTES:
                return


def _lanes_for_packet(buffer: bytearray, lanes: dict[bytes, Lane]) -> Iterable[Lane]:
    """Returns the lane to the packet's receiver, or all lanes for a broadcast."""
    lane = lanes.get(bytes(buffer[TO]))
    return (lane,) if lane else lanes.values() if buffer[TO][0] & 1 else ()
