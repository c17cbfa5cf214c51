"""The proxy's priority for the kernel: real time while a disturbance must be on time, else the usual one.

With the usual priority the proxy wakes up for fewer, larger batches, and so costs less. And a proxy that is busy all
the time gets no real time, because it would keep the other processes from the processor.
"""

import contextlib
import os
import time
from collections.abc import Callable

NICE = -15
CHECK_INTERVAL = 0.25  # seconds
MAX_USE = 0.5  # of a processor, for real time
LINGER = 1.0  # seconds after the last disturbance, in which what was held back is sent


class Priority:
    """Raises this process's priority while a link is disturbed. `after(seconds, call)` schedules a call."""

    def __init__(self, after: Callable[[float, Callable[[], None]], object]) -> None:
        self._after = after
        self._disturbed: set[object] = set()  # links
        self._usual_nice = os.getpriority(os.PRIO_PROCESS, 0)
        self._until = 0.0  # monotonic seconds
        self._raised = False  # whether a disturbance goes on, or its rest is being sent
        self._used = 0.0  # seconds of processor time at the last check

    def update(self, link: object, disturbed: bool) -> None:
        """Notes whether `link` has toxics, and raises the priority at the first one. Repeated calls do no harm."""
        if disturbed:
            self._disturbed.add(link)
        elif link in self._disturbed:
            self._disturbed.discard(link)
            self._until = time.monotonic() + LINGER
        if self._disturbed and not self._raised:
            self._raised = True
            _set_nice(NICE)
            _set_real_time(True)
            self._used = time.process_time()
            self._after(CHECK_INTERVAL, self._review_priority)

    @property
    def usual(self) -> bool:
        """Returns whether the priority is back to normal: no link is disturbed, and nothing held is left to send."""
        return not self._raised

    def _review_priority(self) -> None:
        if not self._disturbed and time.monotonic() >= self._until:
            self._raised = False
            _set_real_time(False)
            _set_nice(self._usual_nice)
            return
        before, self._used = self._used, time.process_time()
        _set_real_time(self._used - before < MAX_USE * CHECK_INTERVAL)
        self._after(CHECK_INTERVAL, self._review_priority)


def _set_nice(value: int) -> None:
    with contextlib.suppress(OSError):  # only root may
        os.setpriority(os.PRIO_PROCESS, 0, value)


def _set_real_time(wanted: bool) -> None:
    with contextlib.suppress(OSError):
        if wanted != (os.sched_getscheduler(0) == os.SCHED_FIFO):
            os.sched_setscheduler(0, os.SCHED_FIFO if wanted else os.SCHED_OTHER, os.sched_param(int(wanted)))
