"""Measures how many passes an application completes in a second, with as few passes as that takes."""

from collections.abc import Awaitable, Callable

from engine.journeys import RATE

MAX_SHARE = 0.6  # of the capacity; the rest lets the backlog of a fault drain
MAX_CHOSEN_SHARE = 0.9  # for a rate above the default, which is meant as load
MIN_GAIN = 1.3  # in throughput, below which twice as many passes only wait for each other
MAX_AT_ONCE = 256

# Performs that many passes of the fastest journey at once, and the others in proportion.
# Returns the seconds until the last has ended, or None after an error that says nothing about capacity.
Round = Callable[[int], Awaitable[float | None]]


def needed_for(rate: float) -> float:
    return rate / (MAX_CHOSEN_SHARE if rate > RATE else MAX_SHARE)


def shortfall(capacity: float, rate: float) -> str:
    """Returns a message that the capacity is too low to keep this rate and also catch up after a fault."""
    return (
        f"The application completes the journey at most {capacity:.3g} times per second. "
        f"To catch up after a fault at a rate of {rate:g}/s, it must be able to complete {needed_for(rate):.3g}/s."
    )


async def measure_low_capacity(rate: float, perform: Round) -> float | None:
    """Measures the capacity in passes per second, and returns it if it is too low for `rate`, else None.

    A round without a gain is made twice, since a cold cache or a busy machine may have slowed it.
    """
    best, at_once, misses = 0.0, 1, 0
    while at_once <= MAX_AT_ONCE:
        took = await perform(at_once)
        if took is None or at_once >= took * needed_for(rate):
            return None
        has_gained, best = at_once / took >= MIN_GAIN * best, max(best, at_once / took)
        at_once, misses = (2 * at_once, 0) if has_gained else (at_once, misses + 1)
        if misses == 2:
            return best
    return None
