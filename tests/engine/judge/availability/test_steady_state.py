"""A service that is unwell without a fault fails its run, whatever the faults did. Readings as in test_recovery."""

import numpy as np
import pytest

from engine.experiment.tolerance import Tolerance, comparison
from engine.judge.availability.readings import Answers
from engine.judge.availability.recovery import Steadiness, measure_recovery
from engine.judge.availability.steady_state import Window, steady_state
from engine.records.verdict import Judgement, Verdict
from tests.engine.judge.availability.test_recovery import MS, made

NINETY = Tolerance((comparison("availability", ">= 90%"),))


def judged(marks: str, *windows: Window, tolerance: Tolerance = NINETY) -> Judgement:
    readings = made(marks)
    recoveries = [measure_recovery(Steadiness(readings, tolerance, 300 * MS), a, b) for a, b in windows]
    return steady_state(readings, tolerance, windows, recoveries)


def test_without_faults_every_check_counts() -> None:
    assert judged("." * 18 + "x.").verdict is Verdict.HELD
    found = judged("..x.." * 4)
    assert (found.verdict, found.headline) == (Verdict.VIOLATED, "Availability 80.0% (min 90%)")


@pytest.mark.parametrize(
    ("marks", "verdict"),
    [
        ("....xxxxxx" + "." * 10, Verdict.HELD),  # the fault explains it, also after its rollback
        ("....xx...." + "...x.x.x..", Verdict.VIOLATED),  # it had recovered, and failed again by itself
        ("x.x.xx...." + "." * 10, Verdict.VIOLATED),  # before the injection
        ("....xx...." + "xxxxxxxxxx", Verdict.VIOLATED),
    ],
)
def test_a_fault_explains_what_is_bad_until_the_service_has_recovered(marks: str, verdict: Verdict) -> None:
    assert judged(marks, (350 * MS, 750 * MS)).verdict is verdict


def test_slow_answers_count_too() -> None:
    slow = Tolerance((comparison("p99", "<= 5ms"),))
    readings = made("." * 20, latency=40)
    assert steady_state(readings, slow, [], []).measured == "p99 40.0 ms"


def test_where_all_checks_were_made_under_faults_nothing_is_known() -> None:
    assert judged("..........", (0, None)).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("injected", "answered", "verdict"),
    [
        (405, 1000, Verdict.HELD),  # on its way, as checks usually are for 10 ms
        (411, 1000, Verdict.HELD),  # a little slower than any check before
        (440, 1000, Verdict.HELD),  # delayed by a busy machine
        (450, 1000, Verdict.VIOLATED),  # it was late before the fault
        (405, 402, Verdict.VIOLATED),  # it had failed before the fault
    ],
)
def test_a_fault_explains_a_check_that_it_meets_on_its_way(
    injected: int, answered: int, verdict: Verdict
) -> None:
    readings = made("....x" + "." * 15, latency=10)
    readings.completed[4] = answered * MS
    tolerance, window = Tolerance((comparison("availability", ">= 100%"),)), (injected * MS, 750 * MS)
    recovery = measure_recovery(Steadiness(readings, tolerance, 300 * MS), *window)
    assert steady_state(readings, tolerance, [window], [recovery]).verdict is verdict


def test_it_also_explains_the_slow_answer_of_one_node_where_another_was_in_time() -> None:
    readings = made("." * 20, latency=1)
    latency = np.tile([MS, 10 * MS], 20)
    latency[9] = 600 * MS
    readings = readings._replace(answers=Answers(readings.scheduled.repeat(2), latency))
    tolerance, window = Tolerance((comparison("max", "<= 400ms"),)), (405 * MS, 750 * MS)
    recovery = measure_recovery(Steadiness(readings, tolerance, 300 * MS), *window)
    assert steady_state(readings, tolerance, [window], [recovery]).measured == "max 10.0 ms outside faults"
