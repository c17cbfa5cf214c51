"""The timeouts of requests. Patience keeps requests open beyond them, so a run sees how long the service would wait.

Many servers cancel their own calls when their client hangs up.
"""

import asyncio

from engine.runtime.clock import now_ns
from engine.runtime.deadlines import Deadlines, Timed


class Patience:
    def __init__(self) -> None:
        self._is_on = False
        self._deadlines: dict[tuple[asyncio.AbstractEventLoop, float], Deadlines] = {}
        self._suspended: dict[Timed, Deadlines] = {}  # the oldest first

    def switch(self, *, on: bool) -> None:
        """Sets whether requests may stay open past their timeout. Turning it off ends those that are late."""
        self._is_on = on
        if not on:
            for work, deadlines in self._suspended.items():
                deadlines.add(work)
            self._suspended.clear()

    def timeout(self, seconds: float) -> "_Timeout":
        """Works like `asyncio.timeout`, but after `switch(on=True)` a late block finishes before it raises."""
        task = asyncio.current_task()
        assert task
        key, work = (task.get_loop(), seconds), Timed(now_ns(), task)
        deadlines = self._deadlines.get(key) or self._deadlines.setdefault(key, Deadlines(seconds))
        if not self._is_on:
            deadlines.add(work)
            return _Timeout(task, work)
        self._suspended[work] = deadlines
        return _PatientTimeout(task, work, deadlines.timeout_ns, self._suspended)


class _Timeout:
    """Turns the cancellation at the deadline into TimeoutError, unless the task was also canceled from outside."""

    __slots__ = ("_cancelling", "_task", "_work")

    def __init__(self, task: "asyncio.Task[object]", work: Timed) -> None:
        self._task, self._work, self._cancelling = task, work, task.cancelling()

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: type[BaseException] | None, error: object, traceback: object) -> None:
        self._work.task = None
        if (
            self._work.expired
            and self._task.uncancel() <= self._cancelling
            and kind is asyncio.CancelledError
        ):
            raise TimeoutError


class _PatientTimeout(_Timeout):
    """Also raises TimeoutError after a block that has ended by itself, but late."""

    def __init__(
        self, task: "asyncio.Task[object]", work: Timed, timeout_ns: int, suspended: dict[Timed, Deadlines]
    ) -> None:
        super().__init__(task, work)
        self._late_at, self._suspended = work.scheduled + timeout_ns, suspended

    def __exit__(self, kind: type[BaseException] | None, error: object, traceback: object) -> None:
        self._suspended.pop(self._work, None)
        super().__exit__(kind, error, traceback)
        if kind is None and now_ns() > self._late_at:
            raise TimeoutError
