"""The rules, the queue and the log in one network namespace: finds the node's calls there, and hands on their packets."""

import contextlib
import socket
from collections.abc import Callable

from engine.errors import EngineError
from engine.host.network import nft, packet_log, packet_queue, segments
from engine.host.network.packet_queue import Packet
from engine.host.network.segments import ACK, SYN, Ends, Segment
from engine.proxy.in_container import LEASE
from engine.proxy.loop import Loop
from engine.proxy.metering.meter import Meter
from engine.proxy.outgoing import _lookups, rules
from engine.proxy.outgoing._half_open import HalfOpen
from engine.proxy.outgoing._hanging import Hanging
from engine.proxy.outgoing.addresses import Addresses
from engine.proxy.outgoing.caller import Caller
from engine.proxy.outgoing.calls import Call, Calls
from engine.proxy.outgoing.packets import Disturbance, Packets

MAX_BATCH = 64  # packets to read in a row, before timers have their turn
MAX_BACKLOG = 10_000  # copies to read before a decision that depends on them
_READABLE = 1  # EPOLLIN, level-triggered
_UDP_HEAD = 8  # bytes


class Tap:
    """Intercepts the node's calls in the network namespace of this thread. `opened` is called with each call that it
    finds.
    """

    def __init__(
        self,
        loop: Loop,
        mark: str,
        *,
        caller: Caller,
        to: Addresses,
        meter: Meter,
        active: dict[str, Disturbance],
        proxy_port: int,
        opened: Callable[[Call], None],
    ) -> None:
        self._loop, self._mark, self._caller, self._to, self._opened = loop, mark, caller, to, opened
        self._queue, self._log = packet_queue.Queue(), packet_log.Log()
        self.calls = Calls(loop, meter, lambda: self._read_log(MAX_BACKLOG))
        self.packets = Packets(loop, self._queue, mark, active)
        self._hanging = Hanging(self._queue, active)
        self.half_open = HalfOpen(loop, self._queue, self.calls, self.packets, active)
        self._queues_all = False
        self._failing_lookups: list[Disturbance] = []
        nft.make(mark, {"inet": rules.table(mark, self._log.number, proxy_port)})
        self._queue.attach(mark)
        self._session = nft.Session()  # closing one waits for the kernel, and packets would wait meanwhile
        self.narrow([])
        self.aim()
        loop.watch(self._queue.socket.fileno(), lambda mask: self._read_queue(MAX_BATCH), _READABLE)
        loop.watch(self._log.socket.fileno(), lambda mask: self._read_log(MAX_BATCH), _READABLE)

    def aim(self) -> None:
        """Updates the kernel's rules with the destination's current addresses."""
        self._session.order(rules.destinations(self._mark, self._to.numbers, self._to.named_ports))

    def narrow(self, matches: list[str]) -> None:
        """Keeps the connections of other callers out of the queue, as far as the kernel can tell them apart."""
        try:
            self._session.order(rules.callers(self._mark, matches))
        except EngineError:  # a control group has ended, or the kernel can't match one
            self._session.order(rules.callers(self._mark, []))

    def adopt(self) -> list[Call]:
        """Starts following the node's connections that are already open, and returns those that are new to it."""
        self._read_queue(MAX_BACKLOG)
        unknown = {
            found.inode: ends
            for ends, found in self.calls.sockets.open_to(self._to.ports)
            if found.inode and ends not in self.calls.all and self._to.has(*ends[2:])
        }
        owned = self._owners(unknown) if unknown else {}
        calls = [
            self.calls.add(unknown[inode], inode, midstream=True, pid=pid) for inode, pid in owned.items()
        ]
        if calls:
            self._session.order(rules.elements(self._mark, "add", [call.ends for call in calls]))
        for call in calls:
            self._opened(call)
        return calls

    def _owners(self, sockets: dict[int, Ends]) -> dict[int, int]:
        """Returns the pid that holds each of the node's sockets, without the connections on the other side of a mesh
        proxy.
        """
        return {
            inode: pid
            for inode, pid in self._caller.owners(sockets).items()
            if pid or not self._caller.is_other_leg(self.calls.sockets.user(sockets[inode]))
        }

    def queue_all(self, *, wanted: bool) -> None:
        """Makes all packets of the calls wait for a verdict if `wanted`, and else only their first."""
        if wanted != self._queues_all:
            self._queues_all = wanted
            self._session.order(rules.gate(self._mark, open=wanted))
            if not wanted:
                self.packets.held.release()

    def fail_lookups(self, disturbances: list[Disturbance]) -> None:
        """Sets the disturbances that act on DNS responses. These are queued only while there is one."""
        if bool(disturbances) != bool(self._failing_lookups):
            self._session.order(rules.lookups(self._mark, queued=bool(disturbances)))
        self._failing_lookups = disturbances

    def established(self) -> list[Call]:
        """Returns the calls that are connected and still open."""
        self._read_log(MAX_BACKLOG)
        connected = [call for call in self.calls.all.values() if call.connected and not call.closed]
        return [call for call in connected if self.calls.exists(call) and not call.closed]

    def renew(self) -> None:
        commands = [nft.renewal_command(self._mark, LEASE)]
        if ended := self.calls.sweep():  # the kernel may have deleted some, and refuses to do so twice
            commands += [rules.elements(self._mark, verb, ended) for verb in ("add", "delete")]
        self._session.order("\n".join(commands))

    def _read_log(self, most: int) -> None:
        for leaves, packet in self._log.receive(most):
            protocol, start, _ = segments.locate_payload(packet)
            if protocol == socket.IPPROTO_UDP:
                self._to.overhear(packet[start + _UDP_HEAD :])
            elif segment := segments.read(packet):
                self.calls.see(segment, leaves=leaves)

    def _read_queue(self, most: int) -> None:
        for packet in self._queue.receive(most):
            self._judge(packet)

    def release(self) -> None:
        """Passes on the packets that no disturbance holds any more, after one has ended."""
        for packet in (*self._hanging.take(), *self.half_open.take()):
            self._judge(packet)

    def _judge(self, packet: Packet) -> None:
        segment, leaves = segments.read(packet.data), packet.hook != packet_queue.INPUT
        if segment and leaves and segment.flags & (SYN | ACK) == SYN:
            self._judge_syn(packet, segment)
        elif segment and (call := self.calls.all.get(segment.ends if leaves else segment.ends.reversed())):
            if segment.size and not leaves and (call.metered.is_fresh or self._hanging.awaits_call):
                self._read_log(MAX_BACKLOG)  # it may hold the request that this packet answers
            holders = self.half_open, self._hanging
            if not any(holder.holds(call, packet, segment, leaves=leaves) for holder in holders):
                self.packets.judge(call, packet, segment, leaves=leaves)
        elif self._failing_lookups and (failure := _lookups.failure_for(packet.data, self._caller, self._to)):
            self._judge_dns_response(packet, failure)
        else:
            self._queue.accept(packet)

    def _judge_dns_response(self, packet: Packet, failure: bytes) -> None:
        failing = [each for each in self._failing_lookups if "fail_lookups" in each.how]
        for disturbance in failing:
            disturbance.hits += 1
        for disturbance in () if failing else self._failing_lookups:
            disturbance.lookups += 1
        self.packets.replace(packet, failure) if failing else self._queue.accept(packet)

    def _judge_syn(self, packet: Packet, segment: Segment) -> None:
        if not self._is_call(segment):
            self._queue.accept(packet)
        elif self._hanging.holds(self.calls.all[segment.ends], packet, segment, leaves=True):
            return
        elif self.packets.blocks(packet, segment, leaves=True):
            self._add_to_calls_set(segment)  # so that an answer in the destination's place is measured
        elif packet.mark:  # the caller's own, which must stay
            self._add_to_calls_set(segment)
            self._queue.accept(packet)
        else:
            self._queue.accept(packet, rules.call_packet_mark(self._mark))

    def _add_to_calls_set(self, segment: Segment) -> None:
        self._session.order(rules.elements(self._mark, "add", [segment.ends]))

    def _is_call(self, segment: Segment) -> bool:
        """Returns whether this SYN opens a call of the node to the destination, and if so starts following it."""
        ends = segment.ends
        if not self._to.has(*ends[2:]):
            self._read_log(MAX_BACKLOG)  # it may hold the answer of a name server
            if not self._to.has(*ends[2:]) and self._caller.pids:
                self._to.read_hosts_file(self._caller.pids[0])
        found = self.calls.sockets.find(ends) if self._to.has(*ends[2:]) else None
        if not found or not found.inode:
            return False
        if (known := self.calls.all.get(ends)) and known.inode == found.inode:
            return True
        if not (owners := self._owners({found.inode: ends})):
            return False
        self._opened(self.calls.add(ends, found.inode, pid=owners[found.inode]))
        return True

    def close(self) -> None:
        """Passes on what is held, which would be lost with this process."""
        with contextlib.suppress(EngineError), contextlib.closing(self._session):
            self._queue.detach(self._mark)
        held = *self._hanging.take(), *self.half_open.take(everything=True)
        self.packets.close()
        for packet in (*held, *self._queue.receive(packet_queue.MAX_PACKETS)):
            self._queue.accept(packet)
        self.calls.close()
        for source in (self._queue.socket, self._log.socket):
            self._loop.forget(source.fileno())
            source.close()
        with contextlib.suppress(EngineError):  # the rollback tries again
            nft.drop(self._mark)
