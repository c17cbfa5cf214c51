"""Delays follow the distributions by whose names they are drawn (Kolmogorov-Smirnov test)."""

import math
import random
from typing import Any

import pytest
import scipy

from engine.proxy import distributions

MEAN, SPREAD, DRAWS = 100.0, 20.0, 20_000
SHAPE = 3.0
NAMES = list(distributions.DISTRIBUTIONS)


def wanted(name: str) -> Any:
    """SciPy's distribution. It is loaded at its first use, which takes a second."""
    pareto = scipy.stats.pareto(SHAPE)
    scale = SPREAD / pareto.std()
    return {
        "uniform": scipy.stats.uniform(MEAN - SPREAD, 2 * SPREAD),
        "normal": scipy.stats.norm(MEAN, SPREAD),
        "pareto": scipy.stats.pareto(SHAPE, loc=MEAN - scale * pareto.mean(), scale=scale),
    }[name]


def draws(name: str) -> list[float]:
    random.seed(4)
    return [distributions.DISTRIBUTIONS[name](MEAN, SPREAD) for _ in range(DRAWS)]


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_it_is_distributed_as_it_says(name: str) -> None:
    assert scipy.stats.kstest(draws(name), wanted(name).cdf).pvalue > 0.001


@pytest.mark.slow
@pytest.mark.parametrize(("name", "other"), [(a, b) for a in NAMES for b in NAMES if a != b])
def test_it_is_told_from_every_other_one(name: str, other: str) -> None:
    assert scipy.stats.kstest(draws(name), wanted(other).cdf).pvalue < 1e-6


@pytest.mark.parametrize("name", NAMES)
def test_the_mean_is_the_delay_that_was_asked(name: str) -> None:
    error = wanted(name).std() / math.sqrt(DRAWS)
    assert abs(sum(draws(name)) / DRAWS - MEAN) < 4 * error
