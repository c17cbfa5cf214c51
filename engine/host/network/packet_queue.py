"""A netfilter queue: the kernel hands packets to this process, and waits for its verdict on each.

Rules with `bypass` let packets pass when no process listens, so a queue has no effect after its process has ended.
"""

import contextlib
import errno
import random
import socket
import struct
from collections.abc import Callable, Iterator
from functools import cache
from typing import NamedTuple

from engine.errors import EngineError, Fix, Refused
from engine.host import namespaces
from engine.host.network import netlink, networks, nft
from engine.host.network.netlink import ACK, NESTED, attribute, message

CHAIN = "queued"  # an empty chain of a table, which `Queue.attach` connects to the queue
MAX_PACKETS = 100_000  # that may wait for a verdict
BUFFER = 32 << 20  # bytes of packets that this process has not read yet
MAX_COPY = 65_531  # bytes of a packet that the kernel hands over
MAX_TRIES = 20  # queue numbers

# From linux/netfilter/nfnetlink_queue.h, nfnetlink.h and nf_tables.h
_NETFILTER = 12
_PACKET, _VERDICT, _CONFIG = 0x300, 0x301, 0x302
_PACKET_HEADER, _VERDICT_HEADER, _MARK, _PAYLOAD = 1, 2, 3, 10
_COMMAND, _PARAMS, _MAX_LENGTH = 1, 2, 3
_BIND, _COPY_PACKET = 1, 2
_DROP, _ACCEPT = 0, 1
INPUT, OUTPUT = 1, 3  # hooks
_BATCH_BEGIN, _BATCH_END, _TABLES, _NEW_RULE, _CREATE = 16, 17, 10, 0xA06, 0x400
_INET = 1
_SOL_NETLINK, _NO_ENOBUFS, _RCVBUFFORCE = 270, 5, 33


class Packet(NamedTuple):
    id: int
    leaves: bool  # this network namespace sends it
    data: bytes  # from the IP header on, as on the wire
    hook: int = 0
    mark: int = 0


class Queue:
    """A free queue in the network namespace of this thread. Raises OSError."""

    def __init__(self) -> None:
        self.socket, self._number = listen(self._bind_free_queue)

    @staticmethod
    def _bind_free_queue(kernel: socket.socket) -> int:
        config = (
            attribute(_COMMAND, struct.pack("!BxH", _BIND, 0))
            + attribute(_PARAMS, struct.pack("!IB", 0xFFFF, _COPY_PACKET))
            + attribute(_MAX_LENGTH, struct.pack("!I", MAX_PACKETS))
        )
        for number in random.sample(range(1000, 1 << 16), MAX_TRIES):
            with contextlib.suppress(PermissionError):  # another process has that queue
                netlink.ask(kernel, message(_CONFIG, ACK, netfilter_header(0, number) + config))
                return number
        raise OSError(errno.EPERM, "no packet queue is free")

    def attach(self, mark: str) -> None:
        """Makes CHAIN in the table of `mark` send packets here. Raises OSError."""
        try:
            nft.order(f"add rule inet {nft.table_of(mark)} {CHAIN} queue num {self._number} bypass")
        except EngineError:
            self._attach_as_iptables(nft.table_of(mark))

    def detach(self, mark: str) -> None:
        """Stops sending packets to this queue, but keeps those in it. Raises EngineError if the table is gone."""
        nft.order(f"flush chain inet {nft.table_of(mark)} {CHAIN}")

    def _attach_as_iptables(self, table: str) -> None:
        """Adds the queue's rule by netlink, for a kernel that has only iptables' NFQUEUE target, which libnftables can't
        express.
        """
        options = struct.pack("=HHHxx", self._number, 1, 1)  # the queue, how many, bypass
        target = attribute(1, b"NFQUEUE\0") + attribute(2, struct.pack("!I", 3)) + attribute(3, options)
        expression = attribute(1 | NESTED, attribute(1, b"target\0") + attribute(2 | NESTED, target))
        place = attribute(1, f"{table}\0".encode()) + attribute(2, f"{CHAIN}\0".encode())
        rule = message(
            _NEW_RULE, _CREATE | ACK, netfilter_header(_INET, 0) + place + attribute(4 | NESTED, expression)
        )
        begin, end = (message(kind, 0, netfilter_header(0, _TABLES)) for kind in (_BATCH_BEGIN, _BATCH_END))
        with netlink.connect(_NETFILTER) as kernel:
            netlink.ask(kernel, begin + rule + end)

    def receive(self, most: int) -> Iterator[Packet]:
        """Yields up to `most` packets that wait in the queue, without blocking."""
        for values in receive_messages(self.socket, _PACKET, most):
            id, _, hook = struct.unpack("!IHB", values[_PACKET_HEADER])
            mark = int.from_bytes(values.get(_MARK, b""), "big")
            yield Packet(id, hook == OUTPUT, values.get(_PAYLOAD, b""), hook, mark)

    def accept(self, packet: Packet, mark: int = 0, data: bytes = b"") -> None:
        """Lets the packet pass. Later rules see the `mark` on it, and `data` replaces its content."""
        marked = attribute(_MARK, struct.pack("!I", mark)) if mark else b""
        self._send_verdict(packet, _ACCEPT, marked + (attribute(_PAYLOAD, data) if data else b""))

    def drop(self, packet: Packet) -> None:
        self._send_verdict(packet, _DROP)

    def _send_verdict(self, packet: Packet, verdict: int, more: bytes = b"") -> None:
        header = attribute(_VERDICT_HEADER, struct.pack("!II", verdict, packet.id))
        with contextlib.suppress(OSError):  # a lost packet is sent again by TCP
            self.socket.send(message(_VERDICT, 0, netfilter_header(0, self._number) + header + more))


def listen(bind: Callable[[socket.socket], int]) -> tuple[socket.socket, int]:
    """Opens a netfilter socket, and returns it with the number of the queue or group that `bind` gave it."""
    kernel = netlink.connect(_NETFILTER)
    try:
        number = bind(kernel)
    except OSError:
        kernel.close()
        raise
    kernel.setsockopt(_SOL_NETLINK, _NO_ENOBUFS, 1)
    kernel.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER)
    with contextlib.suppress(PermissionError):  # in a user namespace, the host's limit stays
        kernel.setsockopt(socket.SOL_SOCKET, _RCVBUFFORCE, BUFFER)
    kernel.setblocking(False)
    return kernel, number


def receive_messages(kernel: socket.socket, wanted: int, most: int) -> Iterator[dict[int, bytes]]:
    """The attributes of the messages of one type that have arrived, from up to `most` reads."""
    for _ in range(most):
        try:
            data = kernel.recv(1 << 17)
        except BlockingIOError:
            return
        for kind, body in netlink.messages(data):
            if kind == wanted:
                yield netlink.attributes(body[4:])


def netfilter_header(family: int, resource: int) -> bytes:
    return struct.pack("!BxH", family, resource)


def refusal() -> Refused | None:
    """Returns why this host can't make rules with a packet queue, with the remedy, or None if it can."""
    if (refused := networks.refusal()) or available():
        return refused
    return Refused(
        "This kernel has no packet queues, which this fault needs.",
        "Load the module nft_queue, and restart chaosboard.",
        fix=Fix("install", "modprobe -a nfnetlink_queue nft_queue"),
    )


@cache
def available() -> bool:
    """Whether this kernel has queues, and this process may send raw packets; tried in a temporary network namespace."""

    def attempt() -> bool:
        namespaces.unshare(namespaces.NETWORK)
        socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW).close()
        nft.order(f"table inet {nft.table_of('trial')} {{ chain {CHAIN} {{ }}; }}")
        queue = Queue()
        with queue.socket:
            queue.attach("trial")
        return True

    with contextlib.suppress(OSError, EngineError):
        return namespaces.in_thread(attempt)
    return False
