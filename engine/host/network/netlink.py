"""Netlink messages and their attributes, for the few requests that remote hosts must make without pyroute2."""

import os
import socket
import struct
from collections.abc import Iterator

REQUEST, ACK, DUMP = 0x1, 0x4, 0x300  # flags of a message
ERROR, DONE = 2, 3  # types of messages
NESTED = 0x8000  # in the type of an attribute
TIMEOUT = 2.0  # seconds for the kernel to answer
_HEADER = struct.Struct("=IHHII")  # length, type, flags, sequence, port
_ATTRIBUTE = struct.Struct("=HH")  # length, type


def connect(protocol: int) -> socket.socket:
    """A socket to the kernel in the network namespace of this thread. Raises OSError."""
    kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol)
    kernel.settimeout(TIMEOUT)
    return kernel


def message(kind: int, flags: int, body: bytes) -> bytes:
    return _HEADER.pack(_HEADER.size + len(body), kind, REQUEST | flags, 0, 0) + body


def attribute(kind: int, value: bytes) -> bytes:
    return _ATTRIBUTE.pack(_ATTRIBUTE.size + len(value), kind) + value + bytes(-len(value) % 4)


def messages(data: bytes) -> Iterator[tuple[int, bytes]]:
    """The type and the body of each message."""
    start = 0
    while start < len(data):
        length, kind, *_ = _HEADER.unpack_from(data, start)
        yield kind, data[start + _HEADER.size : start + length]
        start += length + -length % 4


def attributes(data: bytes) -> dict[int, bytes]:
    values, start = {}, 0
    while start < len(data):
        length, kind = _ATTRIBUTE.unpack_from(data, start)
        values[kind & ~NESTED] = data[start + _ATTRIBUTE.size : start + length]
        start += length + -length % 4
    return values


def ask(kernel: socket.socket, request: bytes) -> list[bytes]:
    """Sends a request with the flag DUMP or ACK, and returns the bodies of the answers. Raises OSError if refused."""
    kernel.send(request)
    bodies: list[bytes] = []
    while True:
        for kind, body in messages(kernel.recv(1 << 16)):
            if kind not in (ERROR, DONE):
                bodies.append(body)
            elif code := -struct.unpack_from("=i", body)[0]:
                raise OSError(code, os.strerror(code))
            else:
                return bodies
