"""Python's garbage collector, which costs more than the work where millions of small objects are made."""

import atexit
import gc
from collections.abc import Iterator
from contextlib import contextmanager


def collect_seldom() -> None:
    """For a process of chaosboard, before its imports: Python would search the modules again and again, and at the exit."""
    gc.set_threshold(30_000)
    atexit.register(gc.freeze)


def keep_pauses_short() -> None:
    """For a process that measures, after its start: what exists by now is not searched again."""
    gc.collect()
    gc.freeze()
    gc.set_threshold(50_000, 50, 100)


@contextmanager
def paused() -> Iterator[None]:
    was = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was:
            gc.enable()
