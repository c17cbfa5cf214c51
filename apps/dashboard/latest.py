"""What all pages show alike, and what is asked for once in a while, not for each page."""

import threading
import time
from collections.abc import Callable
from typing import Any, Generic, TypeVar

from apps.accounts import visibility

KEPT = 2.0  # seconds

T = TypeVar("T")


class Latest(Generic[T]):
    """What `read` returned a moment ago, to those who see the same. The first caller after that reads again."""

    def __init__(self, read: Callable[[], T]) -> None:
        self._read = read
        self._lock = threading.Lock()
        self._values: dict[Any, tuple[float, T]] = {}

    def get(self) -> T:
        until, value = self._values.get(visibility.key(), (0.0, None))
        if value is not None and self._lock.locked() and time.monotonic() < until + KEPT:
            return value  # instead of waiting for whoever reads
        with self._lock:
            now, seen = time.monotonic(), visibility.key()
            self._values = {key: kept for key, kept in self._values.items() if kept[0] + KEPT >= now}
            if seen not in self._values or self._values[seen][0] < now:
                value = self._read()
                self._values[seen] = (time.monotonic() + KEPT, value)
            return self._values[seen][1]
