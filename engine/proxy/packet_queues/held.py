"""Packets of a netfilter queue that wait for their time."""

from functools import partial

from engine.host.network import packet_queue
from engine.host.network.packet_queue import Packet
from engine.host.network.segments import Sender
from engine.proxy.loop import Loop

MAX_HELD = 256 << 20  # bytes; packets beyond that are dropped
RESENT = 0x0CB00000  # plus the rank of a process: the priority of the packets that it sends again
RANKS = 4096
# The queue cuts longer packets off, so they can't be sent again. They exist only on the loopback device, and are queued
# when they arrive. A priority marks them, because the device may split them into shorter ones.
_LONG = f"{RESENT + RANKS + 1:#x}"
SKIP_LONG = f'oifname "lo" meta length > {packet_queue.MAX_COPY} meta priority set {_LONG} return'
WAS_LONG = f'iifname "lo" meta priority {_LONG}'
WAS_SHORT = f'iifname "lo" meta priority != {_LONG}'


class Held:
    """Delays packets. Arriving ones wait in the kernel. Leaving ones are dropped there, and sent again from here.

    While the kernel holds a packet of a local socket, TCP sends hardly any more on it (TCP small queues).
    """

    def __init__(self, loop: Loop, queue: packet_queue.Queue, rank: int) -> None:
        self.sender = Sender(RESENT + rank)
        self._loop = loop
        self._queue = queue
        self._packets: dict[int, Packet] = {}  # by id, in the order in which they came
        self._bytes = 0  # of those
        self._latest: dict[object, int] = {}  # when the last packet of each flow is due, in monotonic ns

    def hold(self, packet: Packet, due: int, flow: object) -> None:
        """Passes the packet on at `due`, in monotonic ns, but after the earlier packets of its `flow`."""
        if packet.leaves or self._bytes > MAX_HELD:
            self._queue.drop(packet)
        if self._bytes <= MAX_HELD:
            due = self._latest[flow] = max(due, self._latest.get(flow, 0) + 1)
            self._packets[packet.id] = packet
            self._bytes += len(packet.data)
            self._loop.at(due, partial(self._release_due_packet, packet.id, flow, due))

    def _release_due_packet(self, id: int, flow: object, due: int) -> None:
        if self._latest.get(flow) == due:
            del self._latest[flow]
        if id in self._packets:
            self._pass_on(id)

    def _pass_on(self, id: int) -> None:
        packet = self._packets.pop(id)
        self._bytes -= len(packet.data)
        if packet.leaves:
            self.sender.send(packet.data)
        else:
            self._queue.accept(packet)

    def release(self) -> None:
        """Passes on all held packets now."""
        self._latest.clear()
        for id in list(self._packets):
            self._pass_on(id)


def output_chains(rank: int, rules: list[str]) -> list[str]:
    """Returns the nftables chains in which `rules` queue outgoing packets.

    A packet meets the rules of several processes in the order of their ranks, and those of each process once.
    """
    return [
        f" chain leaves {{ type filter hook output priority {rank - RANKS - 500};",
        f"  meta priority {RESENT + rank:#x}-{RESENT + RANKS:#x} return;",
        *(f"  {rule};" for rule in rules),
        " }",
        " chain left { type filter hook output priority -500;",
        f"  meta priority {RESENT:#x}-{RESENT + RANKS - 1:#x} meta priority set 0;",
        " }",
    ]
