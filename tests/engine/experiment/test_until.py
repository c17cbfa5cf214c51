"""Faults that end early, and faults that wait for the recovery, as documents."""

import random
from typing import Any

import pytest

from engine.errors import BadInput
from engine.experiment import Experiment, journeys
from engine.experiment.until import Until
from engine.target import blast_radius
from tests.support.records.applications import shop


def read(*faults: dict[str, Any], **more: Any) -> Experiment:
    steps = [{"for": "10s", "pause": {}, **fault} for fault in faults]
    return Experiment.from_dict(
        {"name": "x", "target": "api", "steady_state": [{"probe": "tcp"}], "faults": steps, **more}
    )


def test_all_conditions_are_read_and_written_back() -> None:
    experiment = read({"until": "new  leader,1500ms, 1 pass, 2000 timeouts, steady, detected"})
    assert experiment.faults[0].until == Until(1.5, 1, 2000, detected=True, steady=True, new_leader=True)
    assert Experiment.from_dict(experiment.to_dict()) == experiment


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ({"until": "10"}, "'10' is not a condition. Use 2s, 5 calls"),
        ({"until": "2s, 0 passes"}, "'0 passes' is not a condition"),
        ({"until": "2s,"}, "'' is not a condition"),
        ({"until": {"passes": 3}}, "as one string"),
        ({"until": "2s", "pulse": "1s on, 1s off"}, "repeats can't end early"),
    ],
)
def test_a_wrong_condition_is_named(fault: dict[str, Any], words: str) -> None:
    with pytest.raises(BadInput, match=f"faults.0.until: .*{words}"):
        read(fault)


def test_faults_that_wait_for_the_recovery_are_planned_in_turn() -> None:
    experiment = read({}, {"for": "5s"}, {}, baseline="1s", recovery={"after_each": True, "stable": "2s"})
    assert [step.at for step in experiment.faults] == [0, 12, 19]
    assert experiment.duration == 1 + 29 + 3 * 60
    assert Experiment.from_dict(experiment.to_dict()) == experiment


def test_stored_journeys_can_be_left_out() -> None:
    stored = Experiment.from_dict(read(stored_journeys="no").to_dict())
    assert journeys.with_all_journeys(read(), [shop()["api"]]).journeys
    assert not journeys.with_all_journeys(stored, [shop()["api"]]).journeys


def test_one_follower_is_never_the_leader() -> None:
    queue = shop()["queue"]
    drawn = {
        tuple(blast_radius.resolve(["one-follower"], queue, "queue2", random.Random(i))) for i in range(20)
    }
    assert drawn == {("queue1",), ("queue3",)}
