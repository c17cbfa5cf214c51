"""Whose calls they are, where several journeys run."""

import numpy as np

from engine.judge.calls.call_log import CALL
from engine.judge.calls.journey_calls import calls_per_lone_pass, typical

MS = 1_000_000
SECONDS = range(0, 10_000, 1000)


def counted(passes: list[tuple[int, int, int]], calls: list[int]) -> dict[int, list[float]]:
    """Each pass has its start, its duration and its journey. Times are in ms."""
    rows = [(start * MS, took * MS, journey) for start, took, journey in passes]
    table = np.array(rows, [("scheduled", "i8"), ("latency", "i8"), ("probe", "i8")])
    return calls_per_lone_pass(np.array([(at * MS, at * MS, 0) for at in calls], CALL), table, 0, 10_000 * MS)


def test_calls_count_for_the_pass_that_was_open_and_those_of_a_health_check_for_none() -> None:
    passes = [(at + 500 * journey, 100, journey) for at in SECONDS for journey in (0, 1)]
    retries = [at + i for at in SECONDS for i in range(16)]
    checks = [*range(250, 10_000, 500), 50, 550]
    counts = counted(passes, retries + checks)
    assert (typical(counts[0]), typical(counts[1])) == (16, 0)


def test_passes_that_overlap_with_another_journey_tell_nothing() -> None:
    passes = [(at + 50 * journey, 100, journey) for at in SECONDS for journey in (0, 1)]
    assert counted(passes, list(SECONDS)) == {}


def test_passes_that_a_breaker_kept_away_can_be_left_out() -> None:
    counts = counted([(at, 100, 0) for at in SECONDS], [0, 10, 20, 5000, 5010, 5020])
    assert (typical(counts[0]), typical(counts[0], calling=True)) == (0, 3)
