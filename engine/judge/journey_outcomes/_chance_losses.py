"""Whether a fault lost writes in an application that also loses some without a fault."""

import math

import numpy as np
from numpy.typing import NDArray

DEVIATIONS = 2.0  # by which the true share of losses may exceed the one that was seen
MAX_SHARE = 0.5  # of losses before the faults; beyond it, writes most likely overwrite each other
RARE = 0.01  # the probability below which a streak of losses is no chance


def exceed(is_lost: NDArray[np.bool_], lost_before: int, written_before: int) -> bool:
    """Returns whether `is_lost` has more losses, or a longer streak, than the rate before the faults explains."""
    if lost_before > MAX_SHARE * written_before:
        return False
    share = _highest_share(lost_before, written_before)
    mean = share * len(is_lost)
    are_many = is_lost.sum() > mean + 3 * math.sqrt(mean * (1 - share))
    arrived = np.flatnonzero(np.concatenate(([True], ~is_lost, [True])))
    streak = int(np.diff(arrived).max()) - 1
    return bool(streak and (are_many or len(is_lost) * share**streak < RARE))


def _highest_share(lost: int, written: int) -> float:
    """Returns the highest plausible share of lost writes: the upper end of Wilson's score interval."""
    square = DEVIATIONS**2
    spread = DEVIATIONS * math.sqrt(lost * (written - lost) / written + square / 4)
    return min(1.0, (lost + square / 2 + spread) / (written + square))
