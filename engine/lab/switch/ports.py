"""A port of the switch: a packet socket on its end of the cable to a node."""

import contextlib
import ctypes
import fcntl
import socket
import struct

from engine.lab import namespaces
from engine.lab.switch import large
from engine.runtime.clock import NS

_SOL_PACKET, _VNET_HDR, _QDISC_BYPASS, _IGNORE_OUTGOING = 263, 15, 20, 23
_ETH_P_ALL = 3
_TIMESTAMPNS, _ANCILLARY_SIZE, _TIME = 35, socket.CMSG_SPACE(16), struct.Struct("qq")
_SIOCETHTOOL = 0x8946
_SUMS, _SCATTER, _SEGMENTS = 0x17, 0x19, 0x1F  # ETHTOOL_STXCSUM, _SSG, _STSO
SOCKET_BUFFER = 4 << 20  # bytes, as far as the kernel allows


class Port:
    """A port of the switch. `device` is the switch's end of the cable, and `far` the node's, in the namespace of the
    descriptor `space`.
    """

    def __init__(self, name: str, device: str, mac: str, far: str, space: int) -> None:
        self.name = name
        self.mac = bytes.fromhex(mac.replace(":", ""))
        self.whole = False  # whether the node may send large packets, without checksums
        self._far = far
        self._space = space
        self.socket = _open_packet_socket(device)
        self.fileno = self.socket.fileno()
        large.allow(device)
        with namespaces.inside(space):
            large.allow(far)
        self.keep_whole(True)  # a killed switch may have left it off

    def stamp(self, on: bool) -> None:
        """Turns the kernel's timestamps of arriving packets on or off."""
        self.socket.setsockopt(socket.SOL_SOCKET, _TIMESTAMPNS, int(on))

    def receive(self, buffer: bytearray) -> tuple[int, int]:
        """The size of the next packet, and when it came in ns of the wall clock, 0 where it is not known.

        Raises OSError where there is none.
        """
        size, ancillary, _, _ = self.socket.recvmsg_into([buffer], _ANCILLARY_SIZE)
        for _, kind, data in ancillary:
            if kind == _TIMESTAMPNS:
                seconds, ns = _TIME.unpack_from(data)
                return size, seconds * NS + ns
        return size, 0

    def send(self, packet: "bytes | memoryview") -> None:
        with contextlib.suppress(
            OSError
        ):  # the buffer is full or the node is gone: the packet is lost, as on a wire
            self.socket.send(packet)

    def keep_whole(self, whole: bool) -> None:
        """Turns the node's offload of segmentation and checksums on or off."""
        if whole == self.whole:
            return
        self.whole = whole
        with namespaces.inside(self._space), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
            for command in (_SUMS, _SCATTER, _SEGMENTS) if whole else (_SEGMENTS, _SUMS):
                _ethtool(control, self._far, command, int(whole))


def _open_packet_socket(device: str) -> socket.socket:
    packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    for option in (_VNET_HDR, _IGNORE_OUTGOING, _QDISC_BYPASS):
        packets.setsockopt(_SOL_PACKET, option, 1)
    packets.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, SOCKET_BUFFER)
    packets.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, SOCKET_BUFFER)
    packets.bind((device, _ETH_P_ALL))
    packets.setblocking(False)
    return packets


def _ethtool(control: socket.socket, device: str, command: int, value: int) -> None:
    value_buffer = ctypes.create_string_buffer(struct.pack("II", command, value))
    request = struct.pack("16sP16x", device.encode(), ctypes.addressof(value_buffer))
    with contextlib.suppress(OSError):  # a device without this offload needs no change
        fcntl.ioctl(control, _SIOCETHTOOL, request)
