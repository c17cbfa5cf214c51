"""A worker claims a message by moving its `due_at` ahead. If the worker dies, the message becomes due again."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import Any

from django.db import DatabaseError, connection
from django.db.models import QuerySet
from django.utils import timezone

MAX_SENDING = timedelta(minutes=2)  # that a claim lasts unless it is renewed
RENEW_EVERY = 20.0  # seconds

_turns: dict[int, threading.Lock] = {}


@contextmanager
def keep_claim(claimed: QuerySet[Any]) -> Iterator[None]:
    """Renews the claim on these rows in a thread, for as long as the block takes."""
    ended = threading.Event()

    def renew() -> None:
        while not ended.wait(RENEW_EVERY):
            until = timezone.now() + MAX_SENDING
            with suppress(DatabaseError):
                claimed.filter(due_at__lt=until).update(due_at=until)
            connection.close()

    thread = threading.Thread(target=renew, name="claim", daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()  # a late renewal would postpone the next attempt


@contextmanager
def try_lock_route(route: int) -> Iterator[bool]:
    """Yields whether this thread may send to the route. A silent service must not take all threads."""
    lock = _turns.setdefault(route, threading.Lock())
    is_free = lock.acquire(blocking=False)
    try:
        yield is_free
    finally:
        if is_free:
            lock.release()
