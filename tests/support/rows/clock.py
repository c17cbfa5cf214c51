"""A clock that a test moves, for the dashboard's rows and for the history of its lists."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime, timedelta, tzinfo
from unittest.mock import patch

from django.test import TestCase

from apps.assessments.lists import history


class Clock:
    """Each reading is a millisecond later than the one before."""

    def __init__(self, now: datetime) -> None:
        self.now = now

    def read(self, tz: tzinfo | None = None) -> datetime:
        self.now += timedelta(milliseconds=1)
        return self.now

    @contextmanager
    def at(self, moment: datetime) -> Iterator[None]:
        """Acts at this moment, and then lets the lists see the changes, as the commit of a request does."""
        assert moment >= self.now, "The clock only moves forward."
        self.now = moment
        with TestCase.captureOnCommitCallbacks() as callbacks:
            yield
        for callback in callbacks:
            if getattr(callback, "__module__", "") == history.__name__:
                callback()


class _AnyTime(type):
    def __instancecheck__(cls, value: object) -> bool:
        return isinstance(value, datetime)


@contextmanager
def moved_clock(now: datetime) -> Iterator[Clock]:
    """Replaces what `timezone.now` reads, since the defaults of fields hold that function itself."""
    clock = Clock(now)
    with patch("django.utils.timezone.datetime", _AnyTime("datetime", (), {"now": clock.read})):
        yield clock
