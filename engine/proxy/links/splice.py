"""Moves the bytes of a flow from socket to socket through a pipe in the kernel, without copying them here."""

import os
from typing import Protocol

from engine.proxy.links import pipes
from engine.proxy.links.chain import StagedFlow

MAX_ROUNDS = 16  # full pipes in a row, before other connections have their turn
IDLE_TIMEOUT = 1.0  # seconds after which an idle flow gives its pipe back


class SplicedFlow(StagedFlow, Protocol):
    splice: "Splice | None"

    def finish(self) -> None: ...


class Splice:
    __slots__ = ("_active", "_flow", "_pipe", "_sink", "_source")

    def __init__(self, flow: SplicedFlow, pipe: pipes.Pipe, source: int, sink: int) -> None:
        self._flow = flow
        self._pipe = pipe
        self._source = source
        self._sink = sink
        self._active = True  # since the last check
        flow.loop.after(IDLE_TIMEOUT, self._release_if_idle)

    def run(self) -> None:
        flow, pipe, source, sink = self._flow, self._pipe, self._source, self._sink
        self._active = True
        for _ in range(MAX_ROUNDS):
            try:
                if not pipe.held:
                    pipe.held = os.splice(source, pipe.inlet, pipes.SIZE, flags=os.SPLICE_F_NONBLOCK)
                    if not pipe.held:
                        return flow.finish()
                    flow.side.received += pipe.held
            except BlockingIOError:
                return None
            except OSError:
                return flow.connection.abort()
            try:
                sent = os.splice(pipe.outlet, sink, pipe.held, flags=os.SPLICE_F_NONBLOCK)
            except BlockingIOError:
                flow.stuck = flow.unread = True
                return None
            except OSError:
                return flow.connection.abort()
            flow.side.sent += sent
            pipe.held -= sent
        flow.unread = True
        return flow.loop.soon(flow.resume)

    def _release_if_idle(self) -> None:
        """Gives the pipe back if nothing has passed since the last check."""
        if self._flow.splice is not self:
            return
        if self._active or self._pipe.held:
            self._active = False
            self._flow.loop.after(IDLE_TIMEOUT, self._release_if_idle)
        else:
            self._flow.splice = None
            self.end()

    def end(self) -> bytes:
        """Gives the pipe back, and returns the bytes that were in it."""
        data = self._pipe.drain() if self._pipe.held else b""
        pipes.give_back(self._pipe)
        return data

    def drop(self) -> None:
        """Gives the pipe back, and drops the bytes in it."""
        pipes.give_back(self._pipe)
