"""A schedule for open-loop measurement: ticks at fixed times, however long the answers take."""

import asyncio
import os
import random
from collections.abc import Callable

from engine.runtime.clock import NS, now_ns, set_timer, timer_fd

LEAD_IN_NS = 20_000_000  # from the making of a ticker to its first tick, so that nothing is late for it


class Ticker:
    """Calls `tick(scheduled)` once in every `every_ns`; none is skipped: late ones are made up for.

    With a `jitter`, each tick is due at a random moment in that first part of its interval.
    """

    def __init__(
        self, first_ns: int, every_ns: int, tick: Callable[[int], None], jitter: float = 0.0
    ) -> None:
        self._interval = first_ns  # when the interval of the next tick begins
        self._every = every_ns
        self._spread = jitter * every_ns
        self._tick = tick
        self.next = first_ns  # when the next tick is due
        self._loop = asyncio.get_running_loop()
        self._fd = timer_fd(first_ns, 0 if jitter else every_ns)
        self._timer: asyncio.TimerHandle | None = None
        if self._fd is not None:
            self._loop.add_reader(self._fd, self._on_timer_fd)
        else:
            self._sleep()

    def _on_timer_fd(self) -> None:
        assert self._fd is not None
        try:
            os.read(self._fd, 8)
        except BlockingIOError:
            return
        self._tick_due()
        if self._spread:
            set_timer(self._fd, self.next)

    def _sleep(self) -> None:
        self._timer = self._loop.call_later(max(0.0, (self.next - now_ns()) / NS), self._wake)

    def _wake(self) -> None:
        self._tick_due()
        self._sleep()

    def _tick_due(self) -> None:
        now = now_ns()
        while self.next <= now:
            self._tick(self.next)
            self._interval += self._every
            self.next = self._interval + int(random.random() * self._spread)

    def stop(self) -> None:
        if self._timer:
            self._timer.cancel()
        if self._fd is not None:
            self._loop.remove_reader(self._fd)
            os.close(self._fd)
            self._fd = None
