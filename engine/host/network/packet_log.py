"""A netfilter log group: the kernel sends this process copies of packets, and does not wait for it."""

import contextlib
import errno
import random
import socket
import struct
from collections.abc import Iterator

from engine.host.network import netlink, packet_queue
from engine.host.network.netlink import ACK, attribute, message
from engine.host.network.packet_queue import MAX_TRIES, OUTPUT, netfilter_header

# From linux/netfilter/nfnetlink_log.h
_PACKET, _CONFIG = 0x400, 0x401
_PACKET_HEADER, _PAYLOAD = 1, 9
_COMMAND, _MODE, _THRESHOLD = 1, 2, 5
_BIND, _COPY_PACKET = 1, 2


class Log:
    """A free group in the network namespace of this thread, for rules with `log group NUMBER`. Raises OSError."""

    def __init__(self) -> None:
        self.socket, self.number = packet_queue.listen(self._bind_free_group)

    @staticmethod
    def _bind_free_group(kernel: socket.socket) -> int:
        config = (
            attribute(_COMMAND, bytes([_BIND]))
            + attribute(_MODE, struct.pack("!IBx", 0xFFFF, _COPY_PACKET))
            + attribute(_THRESHOLD, struct.pack("!I", 1))  # each packet at once
        )
        for number in random.sample(range(1000, 1 << 16), MAX_TRIES):
            with contextlib.suppress(PermissionError):  # another process has that group
                netlink.ask(kernel, message(_CONFIG, ACK, netfilter_header(0, number) + config))
                return number
        raise OSError(errno.EPERM, "no log group is free")

    def receive(self, most: int) -> Iterator[tuple[bool, bytes]]:
        """Yields up to `most` logged packets, each as (whether it is outgoing, its bytes)."""
        for values in packet_queue.receive_messages(self.socket, _PACKET, most):
            if _PAYLOAD in values:
                yield values[_PACKET_HEADER][2] == OUTPUT, values[_PAYLOAD]
