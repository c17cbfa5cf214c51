"""Passes on half of what has come of a body. So the caller is always behind, whenever the body ends."""

from bisect import bisect_right
from collections.abc import Callable

from engine.proxy.cuts.events import Events
from engine.proxy.loop import Loop, Timer

BODY, STREAM, NO_BODY = "body", "stream", "no-body"  # what was cut
MAX_BODY = 2**17  # bytes, after which the rest is not awaited
PATIENCE = 5.0  # seconds from the first event, after which a stream counts as endless
PAUSE = 0.1  # seconds between a stream's last event and the close: Node.js drops what comes with an error


class Cut:
    """Passes on about half of a response's body, and then calls `close` once, with BODY or STREAM."""

    def __init__(
        self, loop: Loop, events: Events, send: Callable[[bytes], None], close: Callable[[str], None]
    ) -> None:
        self._loop, self._events, self._send, self._close = loop, events, send, close
        self._body = bytearray()
        self._pieces: list[int] = []  # where those end in which the body came
        self._sent = 0
        self._timer: Timer | None = None
        self._is_over = False

    def take(self, data: bytes) -> None:
        """Buffers more of the body, and passes on the part before its middle."""
        if self._is_over or not data:
            return
        self._body += data[: MAX_BODY - len(self._body)]
        self._pieces.append(len(self._body))
        self._events.find(self._body)
        if len(self._body) == MAX_BODY:
            return self.end()
        if self._timer is None:
            self._timer = self._loop.after(PATIENCE, self._give_up)
        self._send_to(self._middle_boundary())

    def end(self) -> None:
        """Sends the rest of the first half once the body has ended, and schedules the close."""
        if self._is_over:
            return
        self.stop()
        self._send_to(self._middle_boundary() or len(self._body) // 2)
        has_parts = len(self._events.ends) > 1 or len(self._pieces) > 1
        what = STREAM if has_parts and not self._events.is_document else BODY
        self._timer = self._loop.after(PAUSE if what == STREAM else 0, lambda: self._finish(what))

    def _finish(self, what: str) -> None:
        self._timer = None  # breaks the reference cycle, since the proxy collects no garbage
        self._close(what)

    def _give_up(self) -> None:
        """Ends the cut of a stream that stays open, after its first event. It waits on if no event has come yet."""
        if self._events.awaits_first:
            self._timer = None
            return
        self._send_to(next(iter(self._events.ends), 0))
        self.end()

    def _middle_boundary(self) -> int:
        """Returns the offset near the body's middle at which an event or a received piece ends, or 0."""
        if len(ends := self._events.ends) > 1:
            return ends[len(ends) // 2 - 1]
        half = len(self._body) // 2
        before = bisect_right(self._pieces, half)
        return self._pieces[before - 1] if before and 2 * self._pieces[before - 1] >= half else 0

    def _send_to(self, offset: int) -> None:
        if offset > self._sent:
            data, self._sent = bytes(self._body[self._sent : offset]), offset
            self._send(data)

    def stop(self) -> None:
        self._is_over = True
        if self._timer is not None:
            self._timer.cancel()
