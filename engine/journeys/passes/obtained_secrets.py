"""Passes the tokens and cookies that journeys obtain to the runner, which masks them in logs and stacks.

They go through a pipe, so that they are never on disk.
"""

import contextlib
import json
import os
import select
import threading
from collections import OrderedDict

from engine.secrets import plain_part

KEPT = 1000  # the latest secrets of logins, and as many of steps


def report(pipe: int, secret: str, *, of_login: bool) -> None:
    """Writes a secret into the pipe without waiting. If it doesn't fit, it is dropped."""
    line = json.dumps([secret, of_login]).encode() + b"\n"
    if len(line) <= select.PIPE_BUF:
        with contextlib.suppress(OSError):
            os.write(pipe, line)


class ObtainedSecrets:
    """The runner's end of the pipe. Any thread may use it."""

    def __init__(self) -> None:
        self._pipe: int | None = None
        self._rest = b""
        self._kept: dict[bool, OrderedDict[str, str]] = {True: OrderedDict(), False: OrderedDict()}
        self._lock = threading.RLock()

    def open(self) -> int:
        """Opens the pipe, and returns its writing end for `report`. The caller closes that end."""
        self._pipe, writing = os.pipe()
        for end in (self._pipe, writing):
            os.set_blocking(end, False)
        return writing

    def read(self) -> None:
        with self._lock, contextlib.suppress(BlockingIOError):
            if self._pipe is None:
                return
            *lines, self._rest = (self._rest + os.read(self._pipe, 65536)).split(b"\n")
            for secret, of_login in map(json.loads, lines):
                kept = self._kept[of_login]
                kept[secret] = plain_part(secret)
                kept.move_to_end(secret)
                if len(kept) > KEPT:
                    kept.popitem(last=False)

    def within(self, text: str) -> list[str]:
        """Returns the obtained secrets that the text may contain."""
        with self._lock:
            self.read()
            return [secret for kept in self._kept.values() for secret, part in kept.items() if part in text]

    def close(self) -> None:
        with self._lock:
            self.read()
            if self._pipe is not None:
                os.close(self._pipe)
                self._pipe = None
