"""The event loop of the proxy's only thread: epoll for sockets, and one kernel timer for all delays."""

import contextlib
import ctypes
import heapq
import itertools
import os
import select
import struct
import time
from collections import deque
from collections.abc import Callable

from engine.errors import EngineError
from engine.proxy.priority import Priority
from engine.runtime.clock import NS, timer_fd

IN_OR_OVER = select.EPOLLIN | select.EPOLLRDHUP | select.EPOLLHUP | select.EPOLLERR
OVER = select.EPOLLRDHUP | select.EPOLLHUP | select.EPOLLERR
OUT = select.EPOLLOUT | select.EPOLLHUP | select.EPOLLERR
EDGES = select.EPOLLIN | select.EPOLLOUT | select.EPOLLRDHUP | select.EPOLLET
_LEVEL = select.EPOLLIN
_ABSOLUTE = 1
_NEVER = 1 << 62
MIN_LAG = 40_000  # ns from an event to the moment when a process that waited for it runs
MAX_LAG = 150_000  # ns; a longer lag is not counted as the processor's
LEAD = 150_000  # ns by which the timer rings early after a sleep
SLEEP_AFTER = 1_000_000  # ns without work, after which the processor may sleep
MAX_EVENTS = 512  # of one poll


class Timer:
    """A call at `due`, in monotonic nanoseconds."""

    __slots__ = ("call", "due")

    def __init__(self, due: int, call: Callable[[], None]) -> None:
        self.due = due
        self.call: Callable[[], None] | None = call

    def cancel(self) -> None:
        self.call = None


class Loop:
    """An event loop on epoll. `now` is the estimated time of the current events, in monotonic nanoseconds."""

    def __init__(self) -> None:
        if not hasattr(select, "epoll"):
            raise EngineError("The link proxy needs Linux: there is no epoll on this system.")
        self._epoll = select.epoll()
        self._handlers: dict[int, Callable[[int], None]] = {}
        self._timers: list[tuple[int, int, Timer]] = []
        self._count = itertools.count()
        self._calls: deque[Callable[[], None]] = deque()
        self._thread_calls: deque[Callable[[], None]] = deque()
        self._alarm = _Alarm()
        self._thread_event = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        self.priority = Priority(self.after)
        self.now = time.monotonic_ns()
        self.watch(self._alarm.fd, lambda mask: self._alarm.reset(), _LEVEL)
        self.watch(self._thread_event, lambda mask: self._take_thread_calls(), _LEVEL)

    @staticmethod
    def instant() -> int:
        """Returns the exact monotonic time in nanoseconds, of which `now` is only an estimate."""
        return time.monotonic_ns()

    def watch(self, fd: int, handler: Callable[[int], None], mask: int = EDGES) -> None:
        """Calls `handler(mask)` for events on `fd`, by default only when something changes (edge-triggered)."""
        self._handlers[fd] = handler
        self._epoll.register(fd, mask)

    def rewatch(self, fd: int, handler: Callable[[int], None]) -> None:
        """Replaces the handler, and reports the current state of `fd` to the new one."""
        self._handlers[fd] = handler
        self._epoll.modify(fd, EDGES)

    def replace_handler(self, fd: int, handler: Callable[[int], None]) -> None:
        """Replaces the handler of `fd`, without reporting its current state as `rewatch` does."""
        self._handlers[fd] = handler

    def forget(self, fd: int) -> None:
        """Stops watching `fd`. Call it before `fd` is closed."""
        if self._handlers.pop(fd, None) is not None:
            with contextlib.suppress(OSError):
                self._epoll.unregister(fd)

    def at(self, due: int, call: Callable[[], None]) -> Timer:
        """Schedules `call` for the time `due`, in monotonic nanoseconds, and never earlier."""
        timer = Timer(due, call)
        heapq.heappush(self._timers, (due, next(self._count), timer))
        return timer

    def after(self, seconds: float, call: Callable[[], None]) -> Timer:
        return self.at(time.monotonic_ns() + int(seconds * NS), call)

    def soon(self, call: Callable[[], None]) -> None:
        """Schedules `call` after the current events, so that other connections have their turn."""
        self._calls.append(call)

    def from_thread(self, call: Callable[[], None]) -> None:
        """Schedules `call` from another thread, and wakes the loop."""
        self._thread_calls.append(call)
        os.eventfd_write(self._thread_event, 1)

    def run(self) -> None:
        handlers, clock = self._handlers, time.monotonic_ns
        while True:
            for fd, mask in self._poll() if self._calls else self._sleep():
                handler = handlers.get(fd)
                if handler is not None:
                    handler(mask)
            if self._timers and self._timers[0][0] <= clock():
                self._run_timers()
            for _ in range(len(self._calls)):
                self._calls.popleft()()

    def _poll(self) -> list[tuple[int, int]]:
        """The current events, without waiting."""
        events = self._epoll.poll(0, MAX_EVENTS)
        self.now = time.monotonic_ns()
        return events

    def _sleep(self) -> list[tuple[int, int]]:
        """Waits for events and returns them. It backdates `now` by the time that waking up took."""
        alarm, clock = self._alarm, time.monotonic_ns
        if self._timers:
            alarm.set(self._timers[0][0])
        began = clock()
        events = self._epoll.poll(-1, MAX_EVENTS)
        woke = clock()
        self.now = woke - (alarm.lag if woke - began > SLEEP_AFTER else MIN_LAG)
        if alarm.early and len(events) == 1 and events[0][0] == alarm.fd:
            self._poll_until(alarm.woken(woke))
            return []
        return events

    def _poll_until(self, due: int) -> None:
        """Polls without sleeping until `due`, and handles events as they come."""
        poll, clock, handlers = self._epoll.poll, time.monotonic_ns, self._handlers
        while (now := clock()) < due:
            for fd, mask in poll(0, MAX_EVENTS):
                self.now = now
                if handler := handlers.get(fd):
                    handler(mask)

    def _run_timers(self) -> None:
        timers, pop = self._timers, heapq.heappop
        now = time.monotonic_ns()
        while timers and timers[0][0] <= now:
            call = pop(timers)[2].call
            if call is not None:
                call()

    def _take_thread_calls(self) -> None:
        os.eventfd_read(self._thread_event)
        while self._thread_calls:
            self._calls.append(self._thread_calls.popleft())


class _Alarm:
    """One kernel timer (timerfd, which Python has only from 3.13 on), set to the earliest call that is due.

    A sleeping processor needs time to wake up. So after a sleep the timer rings `early`, and the loop polls until
    the call is due.
    """

    def __init__(self) -> None:
        fd = timer_fd(_NEVER, 0)
        if fd is None:
            raise EngineError("The link proxy needs Linux: there is no timerfd on this system.")
        self.fd = fd
        self._due = _NEVER
        self._last_due = 0
        self.early = False
        self.lag = MIN_LAG  # ns that it takes to wake up, on a moving average
        self._settime = ctypes.CDLL(None).timerfd_settime
        self._settime.argtypes = (ctypes.c_int, ctypes.c_int, ctypes.c_char_p, ctypes.c_void_p)

    def set(self, due: int) -> None:
        if due != self._due:
            self._due = due
            lead = LEAD if due - self._last_due > SLEEP_AFTER else 0
            self.early = lead > 0
            due = max(due - lead, 1)  # zero would disarm it
            self._settime(self.fd, _ABSOLUTE, struct.pack("qqqq", 0, 0, due // NS, due % NS), None)

    def woken(self, woke: int) -> int:
        """Learns from an early alarm how long waking up takes. Returns the time of the call that is due."""
        lag = min(max(woke - self._due + LEAD, MIN_LAG), MAX_LAG)
        self.lag += (lag - self.lag) // 8
        due = self._due
        self.reset()
        return due

    def reset(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.read(self.fd, 8)
        self._last_due = self._due
        self._due = _NEVER
        self.early = False
