"""The base of toxics that delay data and keep its order."""

from collections import deque

from engine.proxy.links.interfaces import AnyFlow
from engine.proxy.loop import Timer
from engine.proxy.toxics import Stage, Toxic

MAX_BATCH = 256  # pieces to pass on in a row, before other events have their turn


class QueueStage(Stage):
    def __init__(self, flow: AnyFlow, toxic: Toxic) -> None:
        super().__init__(flow, toxic)
        self.waiting: deque[tuple[int, bytes | None]] = deque()
        self.latest = 0  # when the last piece is due, in monotonic nanoseconds
        self._timer: Timer | None = None

    def put(self, due: int, data: bytes | None) -> None:
        """Passes `data` on at `due`, and never before earlier data. None is the end."""
        due = self.latest = max(due, self.latest)
        if data is not None:
            self.flow.pending += len(data)
        self.waiting.append((due, data))
        if self._timer is None:
            self._timer = self.flow.loop.at(due, self._pass_on_due_data)

    def _pass_on_due_data(self) -> None:
        self._timer = None
        waiting, now = self.waiting, self.flow.loop.instant()
        for _ in range(MAX_BATCH):
            if not waiting or waiting[0][0] > now:
                break
            self._pass_on(waiting.popleft()[1])
        if waiting:
            self._timer = self.flow.loop.at(waiting[0][0], self._pass_on_due_data)
        self.flow.resume()

    def _pass_on(self, data: bytes | None) -> None:
        if data is None:
            self.next.end()
        else:
            self.flow.pending -= len(data)
            self.next.take(data)

    def release(self) -> None:
        self._cancel_timer()
        while self.waiting:
            self._pass_on(self.waiting.popleft()[1])

    def stop(self) -> None:
        self._cancel_timer()
        self.waiting.clear()

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
