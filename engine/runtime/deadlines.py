"""Cancels many tasks after the same timeout with one timer, which costs far less than a timer for each."""

import asyncio
from collections import deque
from dataclasses import dataclass
from typing import Any

from engine.runtime.clock import NS, now_ns


@dataclass(eq=False, slots=True)
class Timed:
    """Work whose timeout counts from `scheduled`, in monotonic ns. Its owner clears `task` when the work ends."""

    scheduled: int
    task: "asyncio.Task[Any] | None" = None
    expired: bool = False


class Deadlines:
    """Cancels the work that takes longer than `timeout` seconds, and never earlier. Add the oldest work first."""

    def __init__(self, timeout: float) -> None:
        self.timeout, self.timeout_ns = timeout, round(timeout * NS)
        self._queue: deque[Timed] = deque()  # the timer is armed while it has entries
        self._loop = asyncio.get_running_loop()

    def add(self, work: Timed) -> None:
        queue = self._queue
        is_armed = bool(queue)
        while queue and queue[0].task is None:
            queue.popleft()
        queue.append(work)
        if not is_armed:
            self._arm_timer()

    def _arm_timer(self) -> None:
        wait = (self._queue[0].scheduled + self.timeout_ns - now_ns()) / NS
        self._loop.call_later(max(wait, 0.001), self._cancel_late_work)

    def _cancel_late_work(self) -> None:
        limit, queue = now_ns() - self.timeout_ns, self._queue
        while queue and (queue[0].task is None or queue[0].scheduled <= limit):
            work = queue.popleft()
            if work.task:
                work.expired = True
                work.task.cancel()
        if queue:
            self._arm_timer()
