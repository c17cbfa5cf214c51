"""The journey generator's part: sends passes between the scheduled ones, one at a time. Times are monotonic ns."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence

from engine.journeys.passes import rate_limits
from engine.journeys.player import Pass
from engine.run.child_processes.journey_orders import LoopOrder
from engine.run.child_processes.journey_track import Track
from engine.runtime.clock import NS, now_ns

MAX_SPEED_UP = 5  # times the rate of a journey
SLOW = 0.5  # share of its journey's interval from which on a pass is slow
POLL_INTERVAL = 0.005  # seconds


def _interval(track: Track) -> float:
    return NS / track.player.journey.rate


class ClosedLoop:
    """It ends as soon as the application slows down, limits its rate or fails unexpectedly. The schedule goes on."""

    def __init__(
        self, tracks: Sequence[Track], send: Callable[[Track], Awaitable[object]], is_busy: Callable[[], bool]
    ) -> None:
        self._tracks, self._send, self._is_busy = tracks, send, is_busy
        self._left: Counter[Track] = Counter()  # passes
        self._may_fail = self._has_succeeded = False
        self._since = 0
        self._began = dict.fromkeys(tracks, 0)  # the latest pass of each journey
        self._slow_at = 0.0  # when the loop's open pass becomes slow; 0 without one
        self._task: asyncio.Task[None] | None = None

    def switch(self, order: LoopOrder) -> None:
        self._left = Counter(dict.fromkeys(self._tracks, order["passes"]))
        self._may_fail, self._has_succeeded, self._since = order["may_fail"], False, now_ns()
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._keep_sending())

    def stop(self) -> None:
        self._left.clear()

    @property
    def is_sending(self) -> bool:
        """Returns whether a pass of the loop is open, so that a scheduled pass is skipped and can't mix with it."""
        return now_ns() < self._slow_at

    def note(self, track: Track, began: int, took: int, outcome: Pass) -> None:
        """Counts any pass that has ended, and stops the loop if it was slow, rate-limited or failed unexpectedly."""
        self._began[track] = max(self._began[track], began)
        if began < self._since or not self._left[track]:
            return
        self._left[track] -= 1
        self._has_succeeded |= outcome.ok
        # Where no pass succeeds, the application may only pass on the rejections of the fault.
        is_limited = self._has_succeeded and not outcome.ok and rate_limits.may_be_limited(outcome.error)
        if is_limited or took > SLOW * _interval(track) or not (outcome.ok or self._may_fail):
            self.stop()

    async def _keep_sending(self) -> None:
        while waiting := +self._left:
            track = min(waiting, key=self._earliest_next_pass)
            if self._is_busy() or now_ns() < self._earliest_next_pass(track):
                await asyncio.sleep(POLL_INTERVAL)  # until no pass is open, and the journey's turn has come
                continue
            self._slow_at = now_ns() + SLOW * min(map(_interval, self._tracks))
            try:
                await self._send(track)
            finally:
                self._slow_at = 0.0

    def _earliest_next_pass(self, track: Track) -> float:
        return self._began[track] + _interval(track) / MAX_SPEED_UP
