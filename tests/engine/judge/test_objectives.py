"""Recorded runs, judged by objectives. Faults are active from 5 to 10 s, and from 20 to 25 s."""

from pathlib import Path

import pytest

from engine.errors import BadInput
from engine.experiment import Experiment
from engine.experiment.objectives import Objectives
from engine.formats.json_object import Json
from engine.judge.headline import reasons
from engine.judge.result import Result
from engine.judge.users import key_figures
from tests.engine.journeys.effects.test_late_writes import stopped, timed
from tests.engine.journeys.test_judging import EVERY, between, judged

WITHOUT_3_SECONDS = [at for at in EVERY if not 6 <= at <= 9]
UNTIL_RECOVERED = [{"at": at, "for": "5s", "until": "recovered", "pause": {}} for at in ("0s", "15s")]


def why(result: Result) -> str:
    return "".join([*reasons(result), result.headline][:1]).replace("\xa0", " ")


@pytest.mark.parametrize(
    ("objectives", "expect", "verdict"),
    [
        ({}, {}, "violated"),
        ({"rto": "1m"}, {}, "violated"),
        ({"rpo": "3s"}, {}, "held"),
        ({"rpo": "2.9s"}, {}, "violated"),
        ({"max_lost_writes": 31}, {}, "held"),
        ({"rpo": "1m", "max_lost_writes": 30}, {}, "violated"),
        ({"rpo": "1m"}, {"lost_writes": 0}, "violated"),
        ({"rpo": "1m"}, {"lost_for": "2s"}, "violated"),
        ({"max_lost_writes": 0}, {"lost_for": "4s"}, "held"),
    ],
)
def test_a_loss_is_judged_by_its_own_limits_or_else_by_the_objectives(
    tmp_path: Path, objectives: Json, expect: Json, verdict: str
) -> None:
    result = judged(tmp_path, listed=WITHOUT_3_SECONDS, objectives=objectives, expect=expect)
    assert (result.verdict, result.lost_for) == (verdict, 3.0)


def test_an_rpo_of_0_does_not_allow_a_single_write(tmp_path: Path) -> None:
    result = judged(tmp_path, listed=[at for at in EVERY if at != 7], objectives={"rpo": 0})
    assert (result.verdict, result.lost_for) == ("violated", 0.0)


def test_a_run_keeps_its_limits_and_states_the_time_of_its_loss(tmp_path: Path) -> None:
    given = {"objectives": {"max_downtime": "1m", "rpo": "10s"}, "expect": {"users_recover_within": "9s"}}
    result = Result.from_dict(judged(tmp_path, listed=WITHOUT_3_SECONDS, **given).to_dict())

    assert result.limits == Objectives(rto=9, rpo=10)
    assert "Lost writes: 31 (of 400 orders · 3.00 s, limit 10 s)" in " ".join(key_figures(result)).replace(
        "\xa0", " "
    )
    first, second = (under.loss for under in result.journeys[0].faults)
    assert (first and (first.passes, first.first_at, first.last_at), second) == ((31, 6.0, 9.0), None)


def test_work_that_may_still_be_queued_is_no_loss_and_no_rpo_allows_it(tmp_path: Path) -> None:
    listed = [at for at in WITHOUT_3_SECONDS if at < 20]
    result = judged(tmp_path, listed=listed, objectives={"rpo": "5m"})
    assert (result.verdict, result.lost_for, result.journeys[0].faults[1].loss) == ("violated", 3.0, None)


@pytest.mark.parametrize(
    ("expect", "verdict"),
    [({}, "violated"), ({"impact": "slower"}, "violated"), ({"recover_within": "2m"}, "held")],
)
def test_late_work_exceeds_the_rto_unless_the_experiment_has_its_own_limit(
    tmp_path: Path, expect: Json, verdict: str
) -> None:
    result = timed(tmp_path, stopped(92.1), objectives={"rto": "60s"}, expect=expect)
    assert result.verdict == verdict
    assert verdict == "held" or why(result) == "Recovery took 1 min 27 s (limit 1 min)"


@pytest.mark.parametrize(
    ("back_at", "rto", "verdict", "reason"),
    [
        (7, "4s", "held", "Users got errors for 2.01 s"),
        (10, "4s", "violated", "Users recovered only after the rollback, 5.00 s after the fault began"),
        (10, None, "violated", "Users recovered only after the rollback"),
        (10, "60s", "unknown", "RTO not tested: the fault was limited to 5.00 s"),
        (9.5, "60s", "unknown", "RTO not tested"),
        (14, "8s", "violated", "Recovery took 9.01 s (limit 8 s)"),
    ],
)
def test_a_recovery_that_needed_the_rollback_does_not_meet_the_rto(
    tmp_path: Path, back_at: float, rto: str | None, verdict: str, reason: str
) -> None:
    result = judged(tmp_path, between(5, back_at), faults=UNTIL_RECOVERED, objectives={"rto": rto})
    assert (result.verdict, result.needed_rollback) == (verdict, back_at > 7)
    assert why(result).startswith(reason)


def test_an_outage_that_begins_with_the_rollback_did_not_need_it(tmp_path: Path) -> None:
    result = judged(tmp_path, between(9.9, 12), faults=UNTIL_RECOVERED, objectives={"rto": "60s"})
    assert (result.verdict, result.needed_rollback) == ("held", False)


def test_a_short_fault_passes_within_the_rto_but_is_marked(tmp_path: Path) -> None:
    result = judged(tmp_path, between(5, 10), objectives={"rto": "60s"})
    assert (result.verdict, [fault.needed_rollback for fault in result.faults]) == ("held", [True, False])


def test_wrong_objectives_are_refused_with_their_place() -> None:
    document = {"name": "n", "target": "db", "steady_state": [{"probe": "tcp"}]}
    for given, message in (
        ({"rpo": "soon"}, "objectives.rpo: Enter a time"),
        ({"rto": "5s", "max_downtime": "6s"}, "another name of `rto`"),
        ({"rtoo": "5s"}, "did you mean 'rto'"),
    ):
        with pytest.raises(BadInput, match=message):
            Experiment.from_dict(document | {"objectives": given})
