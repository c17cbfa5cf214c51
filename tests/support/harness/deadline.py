"""Waiting for something to come true, with a deadline, instead of for a time to pass."""

import asyncio
import time
from collections.abc import Callable
from typing import TypeVar

DEADLINE = 120.0  # seconds; only what never comes true takes so long, whatever else the machine does
PAUSE = 0.02  # seconds between two looks at least
SHARE = 5  # a look is followed by a pause that is so many times as long
MAX_PAUSE = 0.25  # seconds, unless the look itself kept the processor busy

T = TypeVar("T")


def until(condition: Callable[[], T], timeout: float = DEADLINE) -> T:
    """What `condition` returns as soon as it is true. Asked once more, it may not be."""
    began = time.monotonic()
    while True:
        asked, used = time.monotonic(), time.thread_time()
        if answer := condition():
            return answer
        assert time.monotonic() < began + timeout, f"did not come true within {timeout} s"
        for_server = min(SHARE * (time.monotonic() - asked), MAX_PAUSE)  # which has worked for the answer
        time.sleep(max(_least_pause(began), for_server, SHARE * (time.thread_time() - used)))


async def until_async(
    condition: Callable[[], object], timeout: float = DEADLINE, pause: float = PAUSE
) -> None:
    """As `until`, while other tasks go on. Give a longer `pause` where many of them wait at once."""
    began = time.monotonic()
    while not condition():
        assert time.monotonic() < began + timeout, f"did not come true within {timeout} s"
        await asyncio.sleep(max(pause, _least_pause(began)))


def _least_pause(began: float) -> float:
    """A long wait looks seldom, and so gets a twentieth longer at most."""
    return min(max(PAUSE, (time.monotonic() - began) / 20), MAX_PAUSE)


def shortest(act: Callable[[], object], below: float, timeout: float = DEADLINE) -> float:
    """How long `act` takes at best, in seconds. A busy machine delays it: it is repeated until it takes less than `below`."""
    times: list[float] = []

    def is_short() -> bool:
        start = time.monotonic()
        act()
        times.append(time.monotonic() - start)
        return times[-1] < below

    until(is_short, timeout)
    return min(times)
