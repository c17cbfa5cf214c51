"""How Python frees memory, where that costs more than the work: its garbage collector, and the stack of frames."""

import atexit
import gc
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

T = TypeVar("T")


def collect_seldom() -> None:
    """Makes the garbage collector run rarely, and not at exit. Call it before the imports, or it searches the modules
    again and again.
    """
    gc.set_threshold(30_000)
    atexit.register(gc.freeze)


def keep_pauses_short() -> None:
    """Exempts all existing objects from garbage collection, so that a measuring process pauses only briefly."""
    gc.collect()
    gc.freeze()
    gc.set_threshold(50_000, 50, 100)


@contextmanager
def pause_collector() -> Iterator[None]:
    was = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was:
            gc.enable()


@contextmanager
def never_searched() -> Iterator[None]:
    """Keeps the garbage collector from ever searching what the block creates, as suits a short command."""
    with pause_collector():
        yield
        gc.freeze()


def on_large_stack(act: Callable[[], T]) -> T:
    """Calls `act` on a large block of stack, so that deep calls, such as those of a page, take a seventh less time.

    CPython keeps frames in blocks of 16 KiB, and maps and unmaps one for each call across the end of a block
    (python/cpython#142183). This frame claims 512 KiB, which it never touches, and gets a block of twice that.
    """
    return act()


on_large_stack.__code__ = on_large_stack.__code__.replace(co_stacksize=2**16)
