"""Lets the dashboard's code store rows in the past."""

from contextlib import contextmanager
from datetime import datetime
from unittest import mock


@contextmanager
def at(moment):
    """Stops `django.utils.timezone.now`, also where it is the default of a field."""

    class Stopped(datetime):
        @classmethod
        def now(cls, tz=None):
            return moment

    with mock.patch("django.utils.timezone.datetime", Stopped):
        yield
