"""Random delays: functions that draw one from a mean and a spread, in any unit, by the name of the distribution."""

import math
import random
from collections.abc import Callable

_SHAPE = 3.0  # of the Pareto distribution, so that its mean and its variance exist
_AVERAGE = _SHAPE / (_SHAPE - 1)
_DEVIATION = math.sqrt(_SHAPE / ((_SHAPE - 1) ** 2 * (_SHAPE - 2)))


def uniform(mean: float, spread: float) -> float:
    """Draws a value evenly from between mean - spread and mean + spread."""
    return random.uniform(mean - spread, mean + spread)


def normal(mean: float, spread: float) -> float:
    """Draws a normally distributed value, with `spread` as the standard deviation."""
    return random.gauss(mean, spread)


def pareto(mean: float, spread: float) -> float:
    """Draws a value that is mostly a little below the mean, and rarely far above it. `spread` is the standard deviation."""
    return mean + spread * (random.paretovariate(_SHAPE) - _AVERAGE) / _DEVIATION


DISTRIBUTIONS: dict[str, Callable[[float, float], float]] = {
    "uniform": uniform,
    "normal": normal,
    "pareto": pareto,
}
