"""Finds where a series of values leaves its usual spread. Pure. A higher value is always worse."""

from collections.abc import Sequence
from math import comb
from statistics import median
from typing import NamedTuple

WINDOW = 60  # earlier runs that give the usual spread
MIN_SHARE = 0.25  # of the lower value; a smaller difference is no change
MIN_SECONDS = 0.25  # the floor for recovery times
MAX_STREAK = 8  # runs that show a change together, where none shows it alone
MAX_CHANCE = 0.0005  # that runs in random order would end in such a streak
LASTING = 3  # runs after which a level is no outlier
NEAR = 1 / 3  # of the distance between two levels


class Sample(NamedTuple):
    run: int
    value: float
    error: float = 0.0  # of the measurement


class Shift(NamedTuple):
    run: int  # the first at the new level
    before: float
    after: float
    follows_level: bool  # false where `before` may have been an outlier

    @property
    def worse(self) -> bool:
        return self.after > self.before

    def progress(self, value: float) -> float:
        """Returns 0 at the old level and 1 at the new one."""
        return (value - self.before) / (self.after - self.before)


def advance(shift: Shift | None, series: Sequence[Sample], floor: float) -> Shift | None:
    """Returns the shift that stands after the last sample, given the one that stood before it.

    `floor` is the smallest difference that matters.
    """
    if shift is None:
        return _detect(series, floor)
    last, since = series[-1], [sample for sample in series if sample.run >= shift.run]
    has_lasted, is_back = len(since) > LASTING, shift.progress(last.value) < NEAR
    if shift.worse and is_back:
        return Shift(last.run, shift.after, last.value, has_lasted)
    if shift.worse or (shift.follows_level and has_lasted):
        found = _detect(since, floor)
    else:  # the outlier stays part of the spread, so that an erratic service is not worse every few days
        found = _detect(series, floor)
        if found and not found.worse:
            found = _detect(since, floor)
    return found or (None if is_back else shift)


def _detect(series: Sequence[Sample], floor: float) -> Shift | None:
    values = [sample.value for sample in series]
    for length in range(1, min(MAX_STREAK + 1, len(series))):
        earlier, streak = values[:-length], values[-length:]
        usual = median(earlier)
        sign = 1 if streak[-1] > usual else -1
        distance = min(sign * (value - usual) for value in streak)
        caution = 1 + 3 / len(earlier)  # few runs say little about their spread
        if distance <= caution * max(floor, MIN_SHARE * min(usual, *streak)) + 2 * series[-1].error:
            return None
        if _is_unusual([sign * (value - usual) for value in earlier], distance, length):
            return Shift(series[-length].run, usual, median(streak), len(earlier) >= LASTING)
    return None


def _is_unusual(deviations: Sequence[float], distance: float, length: int) -> bool:
    """Whether `length` runs in a row, each at least `distance` from the median, are beyond the earlier spread."""
    if length == 1:
        spread = max(*deviations, 2 * median(map(abs, deviations)))
        return distance > spread * (1.4 + 16 / len(deviations))  # set with bench/changes.py
    as_far = sum(deviation >= distance for deviation in deviations)
    return comb(as_far + length, length) / comb(len(deviations) + length, length) < MAX_CHANCE
