"""Listening sockets, from addresses such as "127.0.0.1:8080"."""

import errno
import os
import socket
from contextlib import suppress
from pathlib import Path

from engine.proxy.links.upstream import Address, look_up, split

BACKLOG = 4096


def listen_on(address: str) -> socket.socket:
    """Listens on "host:port". Port 0 is any free one, an empty host means all addresses. Raises OSError, ValueError."""
    host, port = split(address or ":0")
    if not host:
        return _listen_everywhere(port)
    family, name = _look_up(address)
    return _listen(socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK), name)


def bind_on(address: str) -> socket.socket:
    """Receives datagrams on "host:port". An empty host means all IPv4 addresses. Raises OSError, ValueError."""
    host, port = split(address or ":0")
    family, name = _look_up(address) if host else (socket.AF_INET, ("", port))
    bound = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    try:
        bound.bind(name)
    except OSError:
        bound.close()
        raise
    return bound


def _look_up(address: str) -> Address:
    addresses = look_up(address)
    if not addresses:
        raise OSError(errno.EADDRNOTAVAIL, os.strerror(errno.EADDRNOTAVAIL))
    return addresses[0]


def _listen_everywhere(port: int) -> socket.socket:
    if not socket.has_dualstack_ipv6():
        return _listen(socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK), ("", port))
    both = socket.socket(socket.AF_INET6, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    both.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    return _listen(both, ("::", port))


def _listen(listener: socket.socket, name: tuple[object, ...]) -> socket.socket:
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind(name)
        listener.listen(BACKLOG)
    except OSError:
        listener.close()
        raise
    return listener


def name_of(listener: socket.socket) -> str:
    """Returns the "host:port" on which the socket listens."""
    host, port = listener.getsockname()[:2]
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def listen_at(path: Path) -> socket.socket:
    """Listens on a unix socket that only the user of this process may use."""
    with suppress(FileNotFoundError):
        path.unlink()
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.bind(str(path))
    path.chmod(0o600)
    listener.listen(128)
    return listener
