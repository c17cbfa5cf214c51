"""Sends ever fewer requests to a silent server. Times are monotonic ns.

Most servers work off each queued request, also if its client has hung up. Requests at the full rate would therefore
lengthen the outage that they measure.

A server is silent once a request has timed out, and nothing was answered since that request was sent. The distance
between two requests is then a share of the silence so far. The requests in between are held back until a neighbor is
answered, or until their callers give up.

Sent requests stay open until two more have followed, so a server that resumes its work shows that at once. A server
may also never answer them. The next request then shows its recovery, and the time before that request is a blind spot.
"""

import asyncio
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any, TypeVar

from engine.runtime.clock import NS, now_ns
from engine.wire import Overload

SHARE = 0.1  # of the silence so far, between two requests
MAX_DISTANCE = 10 * NS
GRACE = 0.5  # seconds in which a server with several workers may still answer an earlier request
T = TypeVar("T")


@dataclass
class Server:
    """Brakes that share a server hold nothing back while it answers one of them: it still has a free worker."""

    answered_at: int = 0


@dataclass(eq=False, slots=True)
class Turn:
    """The permission to send one request."""

    at: int
    stays_open: bool = False  # beyond its timeout
    previous: "Turn | None" = None  # only if requests were held back between the two
    release: asyncio.Event | None = None  # for the requests that are held back behind this one
    is_open: bool = True
    is_answered: bool = False


@dataclass(eq=False)
class Brake:
    """Serves one series of requests to one server. Callers cancel a request after `timeout` seconds.

    With a `share` of 0, it holds nothing back. `on_blind_spot` gets the start and the end of each blind spot.
    """

    timeout: float
    share: float = SHARE
    on_blind_spot: Callable[[int, int], None] | None = None
    server: Server = field(default_factory=Server)
    _silent_since: int = field(default=0, init=False)
    _is_closed: bool = field(default=False, init=False)
    _eased_at: int = field(default=0, init=False)
    _latest: Turn = field(default_factory=lambda: Turn(0), init=False)
    _left_open: dict[Turn, "asyncio.Task[Any]"] = field(default_factory=dict, init=False)

    def ease(self) -> None:
        """Restarts the count of the silence, since after a rollback, say, the server may be back at any moment."""
        self._eased_at = now_ns()

    async def turn(self) -> Turn:
        """Waits until the brake lets a request pass, and returns the permission, which `send` must get at once."""
        now, latest = now_ns(), self._latest
        distance = self._request_gap(now)
        if now - latest.at < distance:
            latest.release = latest.release or asyncio.Event()
            await latest.release.wait()
            return Turn(now_ns())
        if self._left_open:
            self._hang_up([turn for turn in self._left_open if turn is not latest])
        self._latest = Turn(now, 2 * distance > self.timeout * NS, latest if latest.release else None)
        return self._latest

    def send(
        self, turn: Turn, request: Coroutine[Any, Any, T], was_sent: Callable[[T], bool] = lambda _: True
    ) -> Coroutine[Any, Any, T]:
        """Wraps the request so that the brake sees whether it is answered. `was_sent` is false for a result that stands
        for `Overload`.
        """
        watched = self._watch(turn, request, was_sent)
        return self._keep_open(turn, watched) if turn.stays_open else watched

    async def _keep_open(self, turn: Turn, request: Coroutine[Any, Any, T]) -> T:
        """Awaits the request, and leaves it open if its caller gives up."""
        task = asyncio.create_task(request)
        task.add_done_callback(
            lambda _: task.cancelled() or task.exception()
        )  # else asyncio logs a late error
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            self._left_open[turn] = task
            if self._is_closed:
                self.close()
            raise

    def close(self) -> None:
        """Ends the requests that their callers have given up, and leaves no further ones open."""
        self._is_closed = True
        self._hang_up(list(self._left_open))

    def _is_silent(self) -> bool:
        return self._silent_since > self.server.answered_at

    def _request_gap(self, now: int) -> float:
        """Returns the least time between two requests, in ns: a share of the silence so far."""
        if not self._is_silent():
            return 0.0
        return min(self.share * (now - max(self._silent_since, self._eased_at)), MAX_DISTANCE)

    async def _watch(self, turn: Turn, request: Coroutine[Any, Any, T], was_sent: Callable[[T], bool]) -> T:
        """Awaits the request, and notes an answer or silence. An error or a failure to connect counts as an answer:
        neither leaves work at the server.
        """
        try:
            result = await request
        except asyncio.CancelledError:
            if not self._is_silent():
                self._silent_since = turn.at
            raise
        except Exception as error:
            if not isinstance(error, Overload):
                self._note_answer(turn)
            raise
        else:
            if was_sent(result):
                self._note_answer(turn)
            return result
        finally:
            turn.is_open, turn.previous = False, None

    def _note_answer(self, turn: Turn) -> None:
        """Ends the silence, and releases the requests that were held back next to this one."""
        turn.is_answered, self.server.answered_at = True, now_ns()
        for neighbor in (turn.previous, turn):
            if neighbor and neighbor.release:
                neighbor.release.set()
        if turn.previous and turn.previous.is_open:
            asyncio.get_running_loop().call_later(GRACE, self._check_overtaken, turn.previous, turn.at)

    def _check_overtaken(self, overtaken: Turn, next_sent: int) -> None:
        """Reports a blind spot if a request is still unanswered although the next one was answered."""
        if self.on_blind_spot and not overtaken.is_answered:
            self.on_blind_spot(overtaken.at, next_sent)

    def _hang_up(self, turns: list[Turn]) -> None:
        for turn in turns:
            self._left_open.pop(turn).cancel()
