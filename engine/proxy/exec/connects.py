"""Answers the connect() calls of the command: its own socket is connected to the relay, in place of the destination.

The command must see what it would see without the relay: a connection is established only when the destination has
accepted it. So the relay connects to the destination first. Meanwhile the command's socket calls a gate, a listener
that drops all packets. Then the relay connects to that socket from the gate's address, which TCP takes as a
simultaneous open (RFC 9293, 3.5).
"""

import errno
import fcntl
import os
import re
import select
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from typing import Protocol

from engine.host import under_exec
from engine.host.network import seccomp
from engine.host.network.segments import Ends
from engine.host.process_tracking import descriptors
from engine.proxy import file_limit
from engine.proxy._handshakes import ignore_packets
from engine.proxy.loop import OUT, Loop

_CLOSED = b"\x07"  # the first byte of TCP_INFO
_MAPPED = "::ffff:"
_ANY = {"0.0.0.0": "127.0.0.1", "::": "::1"}


@dataclass(frozen=True)
class Attempt:
    """A TCP connection that the command opens."""

    host: str
    port: int
    processes: tuple[int, ...]  # the caller and its ancestors below the relay
    began: int  # monotonic nanoseconds

    @property
    def family(self) -> socket.AddressFamily:
        return socket.AF_INET6 if ":" in self.host else socket.AF_INET


class Carrier(Protocol):
    def is_cut(self, attempt: Attempt) -> bool: ...
    def admit(
        self,
        attempt: Attempt,
        ends: Ends,
        inode: int,
        answer: Callable[[], None],
        abandon: Callable[[], None],
    ) -> None: ...
    def carry(self, attempt: Attempt, client: socket.socket, node: socket.socket | None) -> None: ...
    def failed(self, attempt: Attempt) -> None: ...


class Connects:
    """Takes over the command's TCP connect() calls. Any other, or one that it can't take over, is left to the kernel."""

    def __init__(self, loop: Loop, listener: seccomp.Listener, carrier: Carrier) -> None:
        self._loop = loop
        self._listener = listener
        self._carrier = carrier
        self._network = os.readlink("/proc/self/ns/net")
        self._anchor = socket.socket()  # keeps the port of all gates, and never listens
        self._anchor.bind(("", 0))
        self._anchor.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        loop.watch(listener.file, self._receive, select.EPOLLIN)

    def _receive(self, mask: int) -> None:
        if not mask & select.EPOLLIN:  # the command and its descendants have ended
            return self._loop.forget(self._listener.file)
        if connect := self._listener.receive():
            error = 0
            with suppress(OSError):
                error = self._take_over(connect)
            self._listener.answer(connect, error)
        return None

    def _take_over(self, connect: seccomp.Connect) -> int:
        """Routes one connect() through the relay, and returns the error with which the call ends. With 0, the kernel goes
        on with it.
        """
        to = _parse_sockaddr(self._listener.address(connect))
        if to is None or os.readlink(f"/proc/{connect.thread}/ns/net") != self._network:
            return 0
        attempt = Attempt(*to, _lineage(connect.thread), self._loop.now)
        with _socket_of(attempt.processes[0], connect.file) as theirs:
            if not _is_new(theirs):
                return 0
            if error := theirs.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):  # it asks how it went
                return error
            if not file_limit.take(2):
                return 0
            opening = _Opening(self._loop, self._carrier, attempt, connect.file)
            return opening.begin(theirs, self._anchor.getsockname()[1])


class _Opening:
    """One connection, until the destination has accepted or refused it."""

    def __init__(self, loop: Loop, carrier: Carrier, attempt: Attempt, file: int) -> None:
        self._loop = loop
        self._carrier = carrier
        self._attempt = attempt
        self._file = file
        self._undo = ExitStack()  # unless the connection is handed to the carrier
        self._undo.callback(file_limit.give_back, 2)
        self._node: socket.socket | None = None

    def begin(self, theirs: socket.socket, gate_port: int) -> int:
        attempt, own = self._attempt, "::1" if ":" in self._attempt.host else "127.0.0.1"
        try:
            if not self._carrier.is_cut(attempt):
                if error := self._connect(theirs):
                    self._undo.close()
                    self._carrier.failed(attempt)
                    return error
                assert self._node
                own = self._node.getsockname()[0]  # so the command's socket gets its usual address
            blocks = self._call_gate(theirs, own, gate_port)
        except OSError:
            self._undo.close()
            raise
        if self._node is None:
            source, gate = (socket.inet_pton(attempt.family, host) for host in (self._theirs[0], own))
            ends = Ends(source, self._theirs[1], gate, gate_port)
            self._carrier.admit(attempt, ends, self._inode, self._finish, self._undo.close)
        elif _is_writable(self._node):
            self._finish()
        else:
            self._loop.watch(self._node.fileno(), lambda mask: self._finish() if mask & OUT else None)
        return 0 if blocks else errno.EINPROGRESS

    def _connect(self, theirs: socket.socket) -> int:
        """Starts connecting to the destination, and returns the errno of an immediate failure, or 0."""
        attempt = self._attempt
        node = socket.socket(attempt.family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        self._node = self._undo.enter_context(node)
        if (source := theirs.getsockname()[0].removeprefix(_MAPPED)) not in _ANY:
            node.bind((source, 0))
        error = node.connect_ex((attempt.host, attempt.port))
        return node.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) if error == errno.EINPROGRESS else error

    def _call_gate(self, theirs: socket.socket, host: str, port: int) -> bool:
        """Starts connecting the command's socket to a silent gate, and returns whether that socket blocks. It is not
        kept: the command's close must be the last.
        """
        self._gate = self._undo.enter_context(self._bind_socket(host, port))
        ignore_packets(self._gate)
        self._gate.listen()
        self._client = self._undo.enter_context(self._bind_socket(host, port))
        flags = fcntl.fcntl(theirs, fcntl.F_GETFL)
        fcntl.fcntl(theirs, fcntl.F_SETFL, flags | os.O_NONBLOCK)
        error = theirs.connect_ex((host if theirs.family == self._attempt.family else _MAPPED + host, port))
        fcntl.fcntl(theirs, fcntl.F_SETFL, flags)
        if error != errno.EINPROGRESS:
            raise OSError(error, os.strerror(error))
        their_host, their_port = theirs.getsockname()[:2]
        self._theirs = their_host.removeprefix(_MAPPED), their_port
        self._inode = os.fstat(theirs.fileno()).st_ino
        return not flags & os.O_NONBLOCK

    def _bind_socket(self, host: str, port: int) -> socket.socket:
        made = socket.socket(self._attempt.family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        made.bind((host, port))
        return made

    def _finish(self) -> None:
        node = self._node
        if node is not None:
            self._loop.forget(node.fileno())
        failed = node is not None and node.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if failed or self._client.connect_ex(self._theirs) not in (0, errno.EINPROGRESS):
            self._reset()
            self._undo.close()
            self._carrier.failed(self._attempt)
        else:
            self._gate.close()
            self._undo.pop_all()
            self._carrier.carry(self._attempt, self._client, node)

    def _reset(self) -> None:
        """Aborts the command's attempt to connect. If it has moved the socket, its next packet finds the gate closed."""
        with suppress(OSError), _socket_of(self._attempt.processes[0], self._file) as theirs:
            if os.fstat(theirs.fileno()).st_ino == self._inode:
                theirs.shutdown(socket.SHUT_RDWR)


def _parse_sockaddr(address: bytes) -> tuple[str, int] | None:
    """Host and port of a sockaddr; None for other families, and for an address that needs an interface."""
    family, port = int.from_bytes(address[:2], "little"), int.from_bytes(address[2:4], "big")
    if family == socket.AF_INET and len(address) >= 16:
        host = socket.inet_ntop(family, address[4:8])
    elif family == socket.AF_INET6 and len(address) >= 24 and not any(address[24:]):
        host = socket.inet_ntop(family, address[8:24])
        host = host.removeprefix(_MAPPED) if "." in host else host
    else:
        return None
    return _ANY.get(host, host), port


def _lineage(thread: int) -> tuple[int, ...]:
    with open(f"/proc/{thread}/status", "rb") as status:
        pids = [int(re.findall(rb"\nTgid:\s*(\d+)", status.read())[0])]
    while (parent := under_exec.parent_of(pids[-1])) not in (0, os.getpid()):
        pids.append(parent)
    return tuple(pids)


@contextmanager
def _socket_of(pid: int, file: int) -> Iterator[socket.socket]:
    """Yields a duplicate of another process's socket, and closes it afterwards. Raises OSError."""
    with ExitStack() as stack:
        stack.callback(os.close, pidfd := descriptors.of_process(pid))
        stack.callback(os.close, copy := seccomp.copy_file(pidfd, file))
        stack.callback((theirs := socket.socket(fileno=copy)).detach)
        yield theirs


def _is_new(theirs: socket.socket) -> bool:
    """Returns whether the command's socket is an unconnected TCP socket that is not bound to an interface."""
    return (
        theirs.proto == socket.IPPROTO_TCP
        and theirs.family in (socket.AF_INET, socket.AF_INET6)
        and theirs.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1) == _CLOSED
        and not theirs.getsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, 16)
    )


def _is_writable(node: socket.socket) -> bool:
    poll = select.poll()
    poll.register(node, select.POLLOUT)
    return bool(poll.poll(0))
