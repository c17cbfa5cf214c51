"""Tells what a long command is doing, so that it is never silent for long."""

import shutil
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Self

from engine.runtime import terminal

MAX_SILENCE = 8.0  # seconds
INTERVAL = 1.0  # seconds between two looks at the clock


class Status:
    """Shows a command's activity on standard error: in a terminal as one line that other output replaces, and in a log
    after each silence.
    """

    def __init__(self, doing: str) -> None:
        self.remark = ""  # follows the activity and its duration
        self._doing, self._since = doing, time.monotonic()
        self._printed_at = self._since
        self._is_paused = False
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="status", daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()
        terminal.erase_last_line()

    def begin(self, doing: str) -> None:
        """Shows a new activity, and counts its time from now. An empty text changes nothing."""
        if doing and doing != self._doing:
            self._doing, self._since = doing, time.monotonic()

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Hides the status during the block, as while a person answers a question."""
        self._is_paused = True
        terminal.erase_last_line()
        try:
            yield
        finally:
            self._is_paused = False

    def _run(self) -> None:
        while not self._ended.wait(INTERVAL):
            if self._is_paused:
                continue
            now = time.monotonic()
            line = " · ".join(filter(None, [f"{self._doing} ({now - self._since:.0f} s)", self.remark]))
            if terminal.can_erase():
                terminal.write_erasable(line[: shutil.get_terminal_size().columns - 1])
            elif now - max(self._printed_at, terminal.written_at()) >= MAX_SILENCE:
                self._printed_at = now
                sys.stderr.write(f"{'':>12}{line}\n")
                sys.stderr.flush()
