"""Servers that must answer in time, however busy the other tests keep the machine."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress

NICE = -10  # behind the prober and the warden


@contextmanager
def hurried() -> Iterator[None]:
    """The processes that this thread starts meanwhile get the processor first. Without root, nothing changes."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    with suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, min(NICE, before))
    try:
        yield
    finally:
        os.setpriority(os.PRIO_PROCESS, 0, before)
