"""Delays, duplicates, reorders or corrupts the packets of a queue. It needs no netem, and resets no connection."""

import random
import zlib
from collections.abc import Callable, Collection

from engine.host.namespaces import enter_network
from engine.host.network import nft, packet_queue, segments
from engine.host.network.packet_queue import CHAIN, MAX_COPY, Packet
from engine.host.network.segments import Ends
from engine.host.watchdog import Watchdog
from engine.proxy import Answer, Order, distributions, in_container
from engine.proxy.in_container import LEASE, MAX_HANG
from engine.proxy.loop import Loop
from engine.proxy.packet_queues._pacing import Pacer
from engine.proxy.packet_queues.held import RANKS, SKIP_LONG, WAS_LONG, Held, output_chains
from engine.runtime.clock import NS
from engine.target.disturbances import LinkDisturbance

MAX_BATCH = 64  # packets to read in a row, before timers have their turn
_MIN_MTU = 1280  # bytes, of IPv6
_READABLE = 1  # EPOLLIN, level-triggered


def serve(
    place: str,
    port: int,
    mark: str,
    how: LinkDisturbance,
    alive: Callable[[], bool],
    ready: Callable[[], None],
    *,
    forwarded: bool = False,
) -> None:
    """Moves this process into the network namespace at `place`, and delays the packets of `port` while `alive()`."""
    table = rules(port, rank(mark), how.get("direction", "both"), forwarded=forwarded)
    serve_table(place, table, mark, how, alive, ready)


def serve_table(
    place: str,
    table: str,
    mark: str,
    how: LinkDisturbance,
    alive: Callable[[], bool],
    ready: Callable[[], None],
    *,
    includes: Callable[[Ends], bool] | None = None,
    ports: Collection[int] = (),
    mends_checksums: bool = False,
) -> None:
    """Enters the network at `place`, and disturbs the packets that the rules of `table` queue while `alive()`. `includes`
    chooses among those of TCP.

    `ports` are as in `Pacer`. With `mends_checksums`, corrupted data reaches the program that reads it.
    """
    enter_network(place)
    loop = Loop()
    delay = _Delay(loop, mark, how, includes, ports, mends_checksums)
    nft.make(mark, {"inet": table})
    delay.queue.attach(mark)
    loop.priority.update(delay, True)
    in_container.run(loop, mark, delay, alive, ready)


def rank(mark: str) -> int:
    return zlib.crc32(mark.encode()) % RANKS


def rules(port: int, rank: int, direction: str = "both", *, forwarded: bool = False) -> str:
    """The body of the nftables table. As through a link proxy, connecting takes no longer.

    With `forwarded`, clients also arrive on the loopback device.
    """
    meant = f"{nft.LEASED} tcp flags & syn == 0"
    requests, responses = [], []
    if direction != "from-node":
        requests.append(f'  iifname != "lo" {meant} tcp dport {port} goto {CHAIN};')
    if direction != "to-node":
        responses.append(f'oifname != "lo" {meant} tcp sport {port} goto {CHAIN}')
    for end in {"to-node": "d", "from-node": "s"}.get(direction, "ds") if forwarded else "":
        queued = f"{meant} tcp {end}port {port} goto {CHAIN}"
        requests.append(f"  {WAS_LONG} {queued};")
        responses += [SKIP_LONG, f'oifname "lo" {queued}']
    return "\n".join(
        (
            nft.lease(LEASE),
            f" chain {CHAIN} {{ }}",
            " chain arrives { type filter hook prerouting priority -310;",
            *requests,
            " }",
            *output_chains(rank, responses),
        )
    )


class _Delay:
    def __init__(
        self,
        loop: Loop,
        mark: str,
        how: LinkDisturbance,
        includes: Callable[[Ends], bool] | None,
        ports: Collection[int],
        mends_checksums: bool,
    ) -> None:
        self._pacer = Pacer(how["rate"], ports) if "rate" in how else None
        self._mends_checksums = mends_checksums
        self.queue = packet_queue.Queue()
        self._loop, self._mark, self._how, self._includes = loop, mark, how, includes
        self._delay, self._jitter = how.get("delay", 0.0), how.get("jitter", 0.0)
        self._draw = distributions.DISTRIBUTIONS[how.get("distribution", "uniform")]
        self._held = Held(loop, self.queue, rank(mark))
        self._session = nft.Session()  # closing one waits for the kernel, and packets would wait meanwhile
        self._watchdog = Watchdog()
        self._watchdog.feed(MAX_HANG)
        self._hits = 0
        self._active = True
        loop.watch(self.queue.socket.fileno(), self._receive, _READABLE)

    def _receive(self, mask: int) -> None:
        for packet in self.queue.receive(MAX_BATCH):
            segment = segments.read(packet.data)
            if not self._active or (segment and self._includes and not self._includes(segment.ends)):
                self.queue.accept(packet)
            elif self._pacer:
                self._pace(
                    packet, self._pacer.due(packet, self._loop.now), segment.ends if segment else packet.id
                )
            elif "corrupt" in self._how:
                self._corrupt(packet)
            elif segment:
                self._disturb(packet, segment.ends)
            else:  # a long datagram waits in the kernel, since a raw socket would not fragment it
                is_resent = packet.leaves and len(packet.data) <= _MIN_MTU
                self._disturb(packet._replace(leaves=is_resent), packet.id)

    def _pace(self, packet: Packet, due: int | None, flow: object) -> None:
        """Holds the packet until `due`, or drops it. It waits in the kernel, which slows a local sender down as a slow
        device would.
        """
        self._hits += due is None or due > self._loop.now
        if due is None:
            self.queue.drop(packet)
        else:
            self._held.hold(packet._replace(leaves=False), due, flow)

    def _corrupt(self, packet: Packet) -> None:
        # The kernel hands over only a part of the largest loopback packets, so they pass unchanged.
        is_hit = len(packet.data) < MAX_COPY and random.random() < self._how["corrupt"]
        changed = segments.flip_random_bit(packet.data, mend=self._mends_checksums) if is_hit else b""
        self._hits += bool(changed)
        self.queue.accept(packet, data=changed)

    def _disturb(self, packet: Packet, flow: object) -> None:
        delay = max(0.0, self._draw(self._delay, self._jitter)) if self._jitter else self._delay
        if random.random() < self._how.get("reorder", 0.0):
            delay, flow = self._how["behind"], packet.id
        if random.random() < self._how.get("duplicate", 0.0) and len(packet.data) < MAX_COPY:
            self._hits += 1
            self._held.sender.send(packet.data)
        if delay or self._jitter:
            self._hits += delay > 0
            self._held.hold(packet, self._loop.now + int(delay * NS), flow)
        else:
            self.queue.accept(packet)

    def answer(self, order: Order) -> Answer:
        if order["do"] == "clear":
            self.stop()
        marks = [self._mark] if self._active else []
        return {"marks": marks, "hits": dict.fromkeys(marks, (self._hits, "packet"))}

    def renew(self) -> None:
        self._watchdog.feed(MAX_HANG)
        if self._active:
            self._session.order(nft.renewal_command(self._mark, LEASE))

    def stop(self) -> None:
        """Stops disturbing and passes on all held packets, which would be lost with this process."""
        self._active = False
        self._held.release()  # first, so that no later packet overtakes them
        self.queue.detach(self._mark)
        for packet in self.queue.receive(packet_queue.MAX_PACKETS):
            self.queue.accept(packet)
