"""Whether a run meets an objective, and the state of each objective of an application."""

import math
from collections.abc import Sequence

from apps.assessments.lists import states
from apps.assessments.lists.models import ListedResult
from apps.assessments.lists.period.parts import EXCEEDED, MET, NOT_SET, OPEN, StateOfObjective
from apps.assessments.lists.states import StateOfTest
from engine.experiment.objectives import KINDS, Objectives
from engine.records.verdict import Verdict


def measured_value(result: ListedResult, key: str) -> float | None:
    """Returns what the result has measured of this objective. Without a recovery, the time is infinite."""
    if key == "rto":
        return result.recovery_time if result.has_recovered else math.inf
    return result.lost_for if key == "rpo" else result.lost


def meets_objective(result: ListedResult, key: str, limits: Objectives) -> bool | None:
    """Returns whether the result meets the objective `key`, or None if that is unset or can't be told."""
    value, limit = measured_value(result, key), getattr(limits, key)
    if limit is None or result.verdict == Verdict.UNKNOWN:
        return None
    if key == "rpo" and limit == 0 and result.lost:  # a single lost write spans no time
        return False
    if value is None or (key == "rto" and result.tests_alerts):
        return None
    if key == "rto" and result.needed_rollback:  # the outage may only show how long the fault was kept
        return False if value > limit and result.verdict == Verdict.VIOLATED else None
    return bool(value <= limit)


def judge_objectives(tests: Sequence[StateOfTest], limits: Objectives) -> dict[str, StateOfObjective]:
    return {key: _judge_objective(key, tests, limits) for key in KINDS}


def _judge_objective(key: str, tests: Sequence[StateOfTest], limits: Objectives) -> StateOfObjective:
    measuring = [each for each in tests if _can_measure(each, key)]
    values = [
        (value, each.result)
        for each in measuring
        if each.result and (value := measured_value(each.result, key)) is not None
    ]
    worst, result = max(values, key=lambda pair: (pair[0], pair[1].at), default=(None, None))
    at, run = (result.at, result.run_id) if result else (None, None)
    if (limit := getattr(limits, key)) is None:
        return StateOfObjective(key, None, NOT_SET, worst, at, run)
    said = {each.test.pk: _objective_state_in(each, key, limits) for each in measuring}
    exceeded, undecided, met = (
        tuple(test for test, own in said.items() if own == state) for state in (EXCEEDED, OPEN, MET)
    )
    if exceeded:
        state = EXCEEDED
    elif undecided or not met:
        state = OPEN
    else:
        state = MET
    return StateOfObjective(key, limit, state, worst, at, run, exceeded, undecided, met)


def _can_measure(test: StateOfTest, key: str) -> bool:
    """Returns whether the test can measure the objective `key`. A test that never ran may measure any.

    A question that passes although its outage lasts until the rollback, such as *db is down*, measures no recovery.
    """
    if (result := test.result) is None:
        return True
    if key != "rto":
        return result.lost is not None or result.written > 0
    if test.test.experiment_id:
        return not result.tests_alerts
    is_expected = result.needed_rollback and result.verdict == Verdict.HELD
    return measured_value(result, key) is not None and not is_expected


def _objective_state_in(test: StateOfTest, key: str, limits: Objectives) -> str:
    is_within = meets_objective(test.result, key, limits) if test.result else None
    if test.state == states.FAILED and is_within is False:
        return EXCEEDED
    return MET if test.state == states.PASSED and is_within else OPEN
