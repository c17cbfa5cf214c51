"""How Python frees memory, where that costs more than the work: its garbage collector, and the stack of frames."""

import atexit
import gc
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

T = TypeVar("T")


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


@contextmanager
def never_searched() -> Iterator[None]:
    """For a short command, which ends before its garbage matters."""
    with paused():
        yield
        gc.freeze()


def on_large_stack(act: Callable[[], T]) -> T:
    """What `act` returns; for deep calls such as those of a page, which take a seventh less time.

    CPython keeps frames in blocks of 16 KiB, and maps and unmaps one for each call across the end of a block
    (python/cpython#142183). This frame claims 512 KiB, which it never touches, and gets a block of twice that.
    """
    return act()


on_large_stack.__code__ = on_large_stack.__code__.replace(co_stacksize=2**16)
