"""Answers requests on a listening socket, in the loop that also runs the links."""

import contextlib
import socket
from collections.abc import Callable

from engine.proxy import file_limit
from engine.proxy.loop import IN_OR_OVER, OUT, Loop

IDLE_TIMEOUT = 60.0  # seconds after which a silent client is disconnected
READ_SIZE = 64 * 1024  # bytes

# Takes a whole request out of what was received. Returns the answer and whether the connection stays open, or None
# while the request is incomplete.
Respond = Callable[[bytearray], tuple[bytes, bool] | None]


class Responder:
    def __init__(self, loop: Loop, listener: socket.socket, respond: Respond) -> None:
        self._loop = loop
        self._listener = listener
        self._respond = respond
        listener.setblocking(False)
        loop.watch(listener.fileno(), self._accept)

    def _accept(self, mask: int = 0) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except BlockingIOError:
                return
            except OSError:
                self._loop.after(file_limit.RETRY_INTERVAL, self._accept)
                return
            _Client(self._loop, client, self._respond)


class _Client:
    def __init__(self, loop: Loop, client: socket.socket, respond: Respond) -> None:
        self._loop = loop
        self._socket = client
        self._respond = respond
        self._received = bytearray()
        self._unsent = b""
        self._ending = False  # closes when all is sent
        self._active = False  # since the last check
        client.setblocking(False)
        if client.family != socket.AF_UNIX:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        loop.watch(client.fileno(), self._handle)
        self._timer = loop.after(IDLE_TIMEOUT, self._close_if_idle)

    def _close_if_idle(self) -> None:
        if not self._active:
            return self._close()
        self._active = False
        self._timer = self._loop.after(IDLE_TIMEOUT, self._close_if_idle)
        return None

    def _handle(self, mask: int) -> None:
        if mask & OUT and self._unsent:
            self._send()
        if mask & IN_OR_OVER and self._socket.fileno() >= 0:
            self._read()

    def _read(self) -> None:
        self._active = True
        over = False
        try:
            while data := self._socket.recv(READ_SIZE):
                self._received += data
            over = True
        except BlockingIOError:
            pass
        except OSError:
            return self._close()
        while not self._ending and (response := self._respond(self._received)) is not None:
            answer, stays_open = response
            self._unsent += answer
            self._ending = not stays_open
        self._ending = self._ending or over
        return self._send()

    def _send(self) -> None:
        try:
            while self._unsent:
                self._unsent = self._unsent[self._socket.send(self._unsent) :]
        except BlockingIOError:
            return
        except OSError:
            return self._close()
        if self._ending:
            self._close()

    def _close(self) -> None:
        self._timer.cancel()
        if self._socket.fileno() >= 0:
            self._loop.forget(self._socket.fileno())
            with contextlib.suppress(OSError):
                self._socket.close()
