"""Finds where a series of values leaves its usual spread. Pure. A higher value is always worse."""

from collections.abc import Sequence
from math import comb, sqrt
from statistics import median
from typing import NamedTuple

WINDOW = 60  # earlier runs that give the usual spread
ENOUGH = 6  # earlier runs; of fewer, the spread is unknown
MIN_SHARE = 0.25  # of the lower value; a smaller difference is no change, unless it is large
MIN_SECONDS = 0.25  # the floor for recovery times
LARGE = 24  # floors: 6 s for a recovery time
MANIFOLD = 3.5  # times the lower value: a difference that a single pair of runs shows
JUMP = 28  # floors beyond all earlier runs: 7 s for a recovery time
JUMP_FACTOR = 2.5  # between the levels of a jump
TIMER_SHARE = 0.5  # of the lower value, by which timers alone can make two failovers differ
MAX_STREAK = 8  # runs that show a change together, where none shows it alone
MAX_CHANCE = 0.0005  # that runs in random order would end in such a streak
LASTING = 3  # runs after which a level is no outlier
NEAR = 1 / 3  # of the distance between two levels


class Sample(NamedTuple):
    run: int
    value: float
    error: float = 0.0  # of the measurement
    doubt: float = 0.0  # by which an overloaded host may have raised the value
    is_failover: bool = False  # the value depends on the phase of timers, even if earlier runs were alike
    is_count: bool = False  # of events that chance decides on, such as the jobs that a crash interrupts

    @property
    def at_least(self) -> float:
        return self.value - self.doubt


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
    """Returns the change of level that holds after the last sample, or None. `shift` is the one that held before.

    `floor` is the smallest difference that matters.
    """
    if shift is None:
        return _detect_shift(series, floor)
    last, since = series[-1], [sample for sample in series if sample.run >= shift.run]
    has_lasted, is_back = len(since) > LASTING, shift.progress(last.value) < NEAR
    if shift.worse and is_back:
        if last.is_count and shift.after - last.value <= _count_noise(shift.after, last.value):
            return shift
        return Shift(last.run, shift.after, last.value, has_lasted)
    if shift.worse or (shift.follows_level and has_lasted):
        found = _detect_shift(since, floor)
    else:  # the outlier stays part of the spread, so that an erratic service is not worse every few days
        found = _detect_shift(series, floor)
        if found and not found.worse:
            found = _detect_shift(since, floor)
    return found or (None if is_back else shift)


def is_worse(before: Sample, after: Sample, allowed: float) -> bool:
    """Returns whether the value rose by more than `allowed`, beyond its doubt and the errors of both measurements."""
    return after.at_least - before.value > allowed + before.error + after.error


def differ(before: Sample, after: Sample, floor: float) -> bool:
    """Returns whether the difference between two samples would matter, if more runs confirmed it."""
    low, high = sorted((before._replace(error=after.error), after), key=lambda sample: sample.value)
    return is_worse(low, high, _smallest_change(low.value, floor))


def suspect(series: Sequence[Sample], floor: float) -> Shift | None:
    """Returns an unconfirmed rise at the end of the series, or None if earlier runs show it is usual."""
    for start in range(max(len(series) - MAX_STREAK, 1), len(series)):
        earlier, streak = _values(series[:start]), [sample.at_least for sample in series[start:]]
        usual = Sample(0, median(earlier))
        is_risen = all(one.value > usual.value and differ(usual, one, floor) for one in series[start:])
        if is_risen and (len(series) <= ENOUGH or min(streak) > max(earlier)):
            return Shift(series[start].run, usual.value, median(streak), False)
    return None


def _values(series: Sequence[Sample]) -> list[float]:
    return [sample.value for sample in series]


def _smallest_change(level: float, floor: float) -> float:
    return max(floor, min(MIN_SHARE * level, LARGE * floor))


def _count_noise(one: float, other: float) -> float:
    """Returns by how much two counts of one defect can differ by chance. The first loss, and the last, always count."""
    return 2 * sqrt(one + other) if one and other else 0.0


def _detect_shift(series: Sequence[Sample], floor: float) -> Shift | None:
    values, certain = _values(series), [sample.at_least for sample in series]
    for length in range(1, min(MAX_STREAK + 1, len(series))):
        # Of a value in doubt, the end that speaks against a change counts.
        if values[-1] > median(values[:-length]):
            sign, earlier, streak = 1, values[:-length], certain[-length:]
        else:
            sign, earlier, streak = -1, certain[:-length], values[-length:]
        usual = median(earlier)
        error = max(sample.error for sample in series[-length:])
        distance = min(sign * (value - usual) for value in streak) - 2 * error
        if series[-1].is_count:
            distance -= _count_noise(usual, median(streak))
        level = min(usual, *streak)
        if distance <= _smallest_change(level, floor):
            if len(series) > 2 * MAX_STREAK:  # no streak is long enough to have moved this median
                break
            continue
        caution = 1 + 3 / len(earlier)  # few runs say little about their spread
        is_clear = distance > caution * _smallest_change(level, floor)
        is_large = distance > LARGE * floor
        beyond = distance - max(0.0, *(sign * (value - usual) for value in certain[:-length]))
        if beyond > JUMP * floor and level + distance > JUMP_FACTOR * level:
            is_found = True
        elif series[-1].is_failover and beyond <= max(LARGE * floor, TIMER_SHARE * level):
            is_found = is_clear and _is_rare(earlier, streak, sign)
        elif length == 1:
            is_known = len(earlier) >= ENOUGH and distance * len(earlier) > 2 * LARGE * floor
            needs_no_repeat = is_known or distance > MANIFOLD * level
            is_found = is_clear and needs_no_repeat and distance > _outlier_bound(earlier, sign)
        elif is_large and distance > 2 * max(_spread(earlier), _spread(streak)):
            is_found = distance > MIN_SHARE * level or len(earlier) >= LASTING
        else:
            is_new_level = length > LASTING and _are_apart(earlier, streak)
            is_found = is_clear and (is_new_level or _is_rare(earlier, streak, sign))
        if is_found:
            return Shift(series[-length].run, usual, median(streak), len(earlier) >= LASTING)
    return None


def _spread(values: Sequence[float]) -> float:
    """Returns the largest deviation from the median. Two values can be close by chance, so theirs counts twice."""
    usual = median(values)
    return max(abs(value - usual) for value in values) * (2 if len(values) == 2 else 1)


def _outlier_bound(earlier: Sequence[float], sign: int) -> float:
    usual = median(earlier)
    deviations = [sign * (value - usual) for value in earlier]
    spread = max(*deviations, 2 * median(map(abs, deviations)))
    return spread * (1.4 + 16 / len(earlier))  # set with bench/verdicts/changes.py


def _are_apart(earlier: Sequence[float], streak: Sequence[float]) -> bool:
    """Returns whether the gap between the two groups is much wider than either of them."""
    gap = max(min(streak) - max(earlier), min(earlier) - max(streak))
    return gap > 2 * max(max(group) - min(group) for group in (earlier, streak))


def _is_rare(earlier: Sequence[float], streak: Sequence[float], sign: int) -> bool:
    """Returns whether runs in random order would hardly ever end in this streak."""
    nearest, length = min(sign * value for value in streak), len(streak)
    as_far = sum(sign * value >= nearest for value in earlier)
    return comb(as_far + length, length) / comb(len(earlier) + length, length) < MAX_CHANCE
