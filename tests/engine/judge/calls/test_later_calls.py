"""Whether a caller connects for each pass, and whether its failing passes still make calls."""

from types import SimpleNamespace

import numpy as np
import pytest

from engine.judge.calls.call_log import CALL, Metered
from engine.judge.fault_effects.traffic_signs import later_calls
from engine.judge.result import Phase
from engine.proxy.metering.meter import Outcome
from engine.records.samples import DTYPE, Status
from engine.runtime.clock import NS

DUE = range(0, 70 * NS, NS // 5)
MS = 1_000_000


def recorded(status=Status.BAD):
    """The fault lasts from 4 s to 10 s."""
    return SimpleNamespace(
        ns=lambda at: int(at * NS),
        first_injection=4 * NS,
        last_rollback=10 * NS,
        phases=[Phase("recovery", 10.0, 70.0)],
        all_passes=np.array([(at, 5 * MS, 0, 0, status, 0) for at in DUE], DTYPE),
        passes_begun=lambda start, end: {"item": sum(start <= at < end for at in DUE)},
    )


def meter(began, opened=(), until=70 * NS):
    calls = np.array([(at, at + MS, Outcome.FAILED) for at in began], CALL)
    return [Metered("n1", "db", 0, until, [calls], opened=list(opened))]


@pytest.mark.parametrize(
    ("status", "meters", "calls"),
    [
        pytest.param(Status.BAD, meter(DUE), 1, id="calls that fail"),
        pytest.param(Status.BAD, meter(DUE[:20]), 0, id="no call"),
        pytest.param(
            Status.BAD, meter(range(50 * MS, 70 * NS, 2 * NS)), 0, id="only those of a health check"
        ),
        pytest.param(Status.BAD, meter(DUE[:20], until=12 * NS), None, id="the meter has ended"),
        pytest.param(Status.TIMEOUT, meter(DUE[:20]), None, id="passes that wait"),
        pytest.param(Status.OK, meter(DUE[:20]), None, id="passes that succeed"),
    ],
)
def test_the_calls_of_passes_that_fail_at_once_are_counted(status, meters, calls):
    assert later_calls.calls_per_pass_at_end(recorded(status), meters, 0) == calls


@pytest.mark.parametrize(
    ("opened", "expected"), [([(at, 1) for at in DUE], True), ([(MS, 20)], False), ([], False)]
)
def test_a_pool_that_fills_does_not_connect_for_each_pass(opened, expected):
    assert later_calls.connects_per_pass(recorded(), meter(DUE, opened)) is expected
