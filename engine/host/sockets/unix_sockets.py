"""The Unix stream sockets of a network namespace, asked of the kernel: sock_diag(7)."""

import os
import re
import socket
import struct
from collections.abc import Iterator
from contextlib import closing, suppress
from typing import NamedTuple

from engine.host.network import netlink
from engine.host.network.tcp_listeners import NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY
from engine.host.network.tcp_sockets import ESTABLISHED, LISTEN

_QUERY = struct.Struct("=B3xI4xI8x")  # family, states, attributes to show
_ANSWER = struct.Struct("=xBBxI8x")  # type, state, inode
_NAME, _FILE, _PEER = 0, 1, 2  # attributes
# Each unit writes its output to the journal's socket, and libc asks the others for users and names. They are no dependencies.
_OF_THE_HOST = re.compile(r"(/var)?/run/(user/\d+/)?(systemd/|dbus/|nscd/|bus$)|/var/lib/sss/pipes/")


class Socket(NamedTuple):
    """A Unix socket that listens, or that a server has accepted from the socket with the inode `peer`."""

    inode: int
    path: str  # as its server has named it; an abstract name begins with @
    key: str  # the same for a listener and all that it accepts, also across namespaces
    peer: int
    listens: bool


def dump(kernel: socket.socket) -> list[bytes]:
    """Asks the kernel for all listening and connected Unix sockets, and returns its raw answers. Raises OSError."""
    query = _QUERY.pack(socket.AF_UNIX, 1 << ESTABLISHED | 1 << LISTEN, 1 << _NAME | 1 << _FILE | 1 << _PEER)
    return netlink.ask(kernel, netlink.message(SOCK_DIAG_BY_FAMILY, netlink.DUMP, query))


def parse_named_sockets(answers: list[bytes], network: int = 0) -> Iterator[Socket]:
    for answer in answers:
        kind, state, inode = _ANSWER.unpack_from(answer)
        values = netlink.attributes(answer[_ANSWER.size :])
        if kind == socket.SOCK_STREAM and (name := values.get(_NAME)):
            path = os.fsdecode(name.rstrip(b"\0")).replace("\0", "@")
            if _OF_THE_HOST.match(path):
                continue
            key = values[_FILE].hex() if _FILE in values else f"{network} {path}"
            yield Socket(
                inode, path, key, struct.unpack("=I", values.get(_PEER, bytes(4)))[0], state == LISTEN
            )


def here() -> list[Socket]:
    """Returns the named Unix stream sockets of this thread's network, or [] if the kernel doesn't tell."""
    with suppress(OSError, AttributeError), closing(netlink.connect(NETLINK_SOCK_DIAG)) as kernel:
        return list(parse_named_sockets(dump(kernel)))
    return []
