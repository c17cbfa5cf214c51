"""The disturbances of outgoing calls that need no proxy, so that open connections feel them and survive them."""

import random
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary, WeakSet

from engine.host.network import packet_queue, segments
from engine.host.network.packet_queue import Packet
from engine.host.network.segments import ACK, RST, SYN, Segment
from engine.proxy import distributions
from engine.proxy.loop import Loop
from engine.proxy.outgoing import rules
from engine.proxy.outgoing.calls import Call, Stream
from engine.proxy.packet_queues.held import Held
from engine.runtime.clock import NS
from engine.target.disturbances import LinkDisturbance

KEYS = frozenset({
    "answer", "behind", "cut", "delay", "direction", "distribution", "duplicate", "hang", "jitter", "loss", "rate",
    "reorder", "reset", "disconnect", "fail_lookups", "half_open", "until_lookup", "first_only",
})  # fmt: skip
_SPARED = {"to-node": False, "from-node": True}  # by direction: whether it spares packets that leave


def needs_proxy(how: LinkDisturbance) -> bool:
    return not KEYS.issuperset(how)


@dataclass
class _Pace:
    """One direction of a connection under a limit of its bandwidth."""

    stream: Stream = field(default_factory=Stream)
    free: int = 0  # when all that it has sent has passed, in monotonic ns


@dataclass
class Disturbance:
    how: LinkDisturbance
    began: int  # monotonic ns
    hits: int = 0
    paces: "WeakKeyDictionary[Call, tuple[_Pace, _Pace]]" = field(default_factory=WeakKeyDictionary)
    hung: "WeakSet[Call]" = field(default_factory=WeakSet)  # the calls that a hang has counted
    lookups: int = 0

    @property
    def unit(self) -> str:
        if "fail_lookups" in self.how:
            return "lookup"
        return "connection" if self.how.keys() & {"reset", "hang", "disconnect", "half_open"} else "packet"

    def drops(self) -> bool:
        return bool(self.how.get("cut") and not self.lookups) or random.random() < self.how.get("loss", 0.0)

    def delay(self, call: Call, segment: Segment, now: int, *, leaves: bool) -> float:
        """Returns the seconds by which to delay a segment. As through a link proxy, connecting takes no longer."""
        if segment.flags & SYN:
            return 0.0
        if "rate" in self.how:
            pace = self.paces.setdefault(call, (_Pace(), _Pace()))[leaves]
            size = min(segment.size, pace.stream.advance(segment))  # a packet that is held is sent again
            pace.free = max(now, pace.free) + int(size / self.how["rate"] * NS)
            return (pace.free - now) / NS
        delay, jitter = self.how.get("delay", 0.0), self.how.get("jitter", 0.0)
        draw = distributions.DISTRIBUTIONS[self.how.get("distribution", "uniform")]
        return max(0.0, draw(delay, jitter)) if jitter else delay

    def picks(self, key: str) -> bool:
        """Decides at random whether the effect `key`, such as `reorder`, hits a packet, and counts the hit."""
        share = self.how.get(key, 0.0)
        picked = isinstance(share, float | int) and random.random() < share
        self.hits += picked
        return picked


class Packets:
    """Gives the verdicts on the packets of the node's calls. `active` are the disturbances by their marks."""

    def __init__(
        self, loop: Loop, queue: packet_queue.Queue, mark: str, active: dict[str, Disturbance]
    ) -> None:
        self.doomed: WeakSet[Call] = WeakSet()  # these are reset at their next packet
        self.held = Held(loop, queue, rules.rank(mark))
        self._loop = loop
        self._queue = queue
        self._active = active
        self._to_caller = segments.Sender(rules.FORGED)

    def blocks(self, packet: Packet, segment: Segment, *, leaves: bool) -> bool:
        """Drops the packet if a disturbance says so, and returns whether it did."""
        for disturbance in self._disturbances_on(leaves=leaves):
            if disturbance.drops():
                disturbance.hits += 1
                self._queue.drop(packet)
                if not segment.flags & RST:
                    self._answer(disturbance.how.get("answer", ""), packet, segment, leaves=leaves)
                return True
        return False

    def _answer(self, answer: str, packet: Packet, segment: Segment, *, leaves: bool) -> None:
        if answer == "reset" and leaves:
            self.reset(segment)
        elif answer in ("reset", "unreachable"):
            made = (
                segments.reset_for(segment)
                if answer == "reset"
                else segments.unreachable_for(segment, packet.data)
            )
            (self._to_caller if leaves else self.held.sender).send(made)

    def judge(self, call: Call, packet: Packet, segment: Segment, *, leaves: bool) -> None:
        """Resets, drops, delays or passes a packet of a call, as the active disturbances say."""
        if leaves and call in self.doomed and not segment.flags & RST:
            self._queue.drop(packet)
            self.reset(segment)
        elif not self.blocks(packet, segment, leaves=leaves):
            self._pass_on(call, packet, segment, leaves=leaves)

    def _pass_on(self, call: Call, packet: Packet, segment: Segment, *, leaves: bool) -> None:
        now, delay, in_order = self._loop.now, 0.0, True
        for disturbance in self._disturbances_on(leaves=leaves):
            if own := disturbance.delay(call, segment, now, leaves=leaves):
                disturbance.hits += 1
                delay += own
            if disturbance.picks("reorder"):
                delay, in_order = delay + disturbance.how["behind"], False
            if disturbance.picks("duplicate") and len(packet.data) < packet_queue.MAX_COPY:
                (self.held.sender if leaves else self._to_caller).send(packet.data)
        if delay:
            self.held.hold(packet, now + int(delay * NS), segment.ends if in_order else packet.id)
        else:
            self._queue.accept(packet)

    def _disturbances_on(self, *, leaves: bool) -> list[Disturbance]:
        return [d for d in self._active.values() if _SPARED.get(d.how.get("direction", "")) is not leaves]

    def doom(self, call: Call) -> None:
        """Has the call reset at its next packet, and provokes one with a stray ACK: only the caller knows the numbers
        that a reset needs.
        """
        self.doomed.add(call)
        if call.connected:  # else its next packet comes by itself
            self._to_caller.send(segments.make(call.ends.reversed(), ACK))

    def replace(self, packet: Packet, forged: bytes) -> None:
        """Drops a packet that has arrived, and gives the caller the `forged` one instead."""
        self._queue.drop(packet)
        self._to_caller.send(forged)

    def reset(self, segment: Segment) -> None:
        """Resets both ends of the connection on which the caller has sent `segment`."""
        self._to_caller.send(segments.reset_for(segment))
        if segment.flags & ACK:
            self.held.sender.send(segments.make(segment.ends, RST, segment.sequence))

    def close(self) -> None:
        self.held.release()
        self.held.sender.close()
        self._to_caller.close()
