"""An assessment lowers its load by what its runs have measured, on built results."""

import math
from dataclasses import replace

import pytest

from engine.assessment import Options, Try
from engine.assessment.plan_parts import CHECK, active_limit
from engine.assessment.progress import course
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.experiment import Experiment
from engine.judge.result import Judgement, Result
from engine.judge.result_parts.journey_result import CHECKS, LOGINS, PASSES, OwnLoad, Rejections
from engine.records.verdict import Verdict
from tests.engine.assessment.plans.test_planning import usual
from tests.engine.assessment.test_course import CACHE, small_plan
from tests.support.records.applications import planned
from tests.support.records.assessed import BOTH, Taken, tried

DOWN = f"{CACHE}#down"
PLAN = replace(small_plan(), steps=(small_plan().step(DOWN),))
ERROR = "GET /: status 429"
CLEAN_CONTROL = Try(CHECK, "", Result(ending="finished", own_load=OwnLoad()))


def refused(load: OwnLoad) -> Try:
    return Try(CHECK, "", Result(started=False, own_load=load))


def rejected(of: str = PASSES, *, other_errors: bool = False) -> Try:
    """Journeys fail with 429 while an optional dependency is down."""
    one = tried(PLAN, DOWN, {DOWN: Taken(failing=BOTH)}, "1")
    first = Rejections(of, ERROR, one.result.faults[0].injected_at + 0.5, 2.0, other_errors)
    return replace(one, result=replace(one.result, own_load=OwnLoad(rejections=(first,))))


@pytest.mark.parametrize(("limits", "longest"), [({}, 68), ({"api": 20.0}, 20)])
def test_faults_and_baseline_fit_the_lower_rate_within_the_guard_rails(
    limits: dict[str, float], longest: int
) -> None:
    plan = planned(options=Options(only=("api -> db (responses)",), max_durations=limits))
    action = course.next_action(plan, [refused(OwnLoad(capacity=1.25))])

    assert action.step
    assert action.text.startswith("Load lowered to 0.5/s for each journey and a health check every 3.06 s")
    experiment = Experiment.from_dict(action.step.document)
    assert (experiment.baseline, experiment.steady_state[0].every) == (8, 3.06)
    assert active_limit(action.step.document["faults"][0]) == longest
    assert longest <= experiment.faults[0].duration <= limits.get("api", math.inf)
    assert "30 passes" in action.step.document["faults"][0]["until"]


@pytest.mark.parametrize(
    "load", [OwnLoad(check_duration=0.3), OwnLoad(rejections=(Rejections(CHECKS, ERROR, admitted=0.833),))]
)
def test_a_slow_or_limited_health_page_is_checked_less_often(load: OwnLoad) -> None:
    step = course.next_action(usual(), [refused(replace(load, check_interval=0.43))]).step
    assert step
    assert (step.document["steady_state"][0]["every"], step.document["pace"]) == ("2s", {"measure": True})


def test_what_a_rate_limit_has_spoiled_is_asked_again_below_it() -> None:
    tries = [rejected()]
    control = course.next_action(PLAN, tries).step
    assert control
    assert (control.key, control.document["baseline"]) == (CHECK, "75s")

    tries.append(refused(OwnLoad(rejections=(Rejections(PASSES, ERROR, admitted=3.0),))))
    again = course.next_action(PLAN, tries).step
    assert again
    assert (again.key, again.document["pace"]) == (DOWN, {"max_rate": "1.2/s"})

    done = build_report(PLAN, [*tries, tried(PLAN, DOWN, {}, "3")])
    assert (done.complete, done.findings, done.unconfirmed) == (True, (), ())
    assert "failed" not in [cell.impact for cell in done.matrix]
    assert "Load lowered to 1.2/s" in formats.text(done)
    assert done.max_rate == 1.2


def test_load_that_is_shed_only_under_the_fault_stays_a_failure() -> None:
    tries = [rejected(), CLEAN_CONTROL, replace(rejected(), run="2")]
    done = build_report(PLAN, tries)
    assert ([finding.kind for finding in done.findings], done.pace) == (["hard-dependency"], "")
    assert course.next_action(PLAN, tries).kind == course.DONE


def test_rejected_logins_are_not_blamed_on_the_dependency() -> None:
    step = course.next_action(PLAN, [rejected(LOGINS)]).step
    assert step
    assert (step.key, step.document["pace"]) == (DOWN, {"few_logins": True})
    done = build_report(PLAN, [rejected(LOGINS)] * 3)
    assert not done.findings
    assert any(gap.remedy.startswith("Raise the limit") for gap in done.not_tested)


@pytest.mark.parametrize(
    ("other_errors", "retry_after", "said"),
    [(False, 0, "Raise the limit"), (True, 900, "Raise the limit"), (True, 0, "does not work")],
)
def test_a_quota_that_is_used_up_is_told_from_a_broken_application(
    other_errors: bool, retry_after: int, said: str
) -> None:
    tries = [rejected(other_errors=other_errors), refused(OwnLoad(blocked=ERROR, retry_after=retry_after))]
    assert said in course.next_action(PLAN, tries).text


def test_it_ends_where_the_lowest_load_is_too_much() -> None:
    action = course.next_action(PLAN, [refused(OwnLoad(capacity=0.1))] * 2)
    assert (action.kind, action.text.startswith("Even the lowest load")) == (course.DONE, True)


LOCKED = OwnLoad(refused_login="POST /login: status 403: Too many logins today")


def test_a_refused_login_is_quoted_and_no_fault_is_blamed() -> None:
    one = tried(PLAN, DOWN, {DOWN: Taken(failing=BOTH, stuck=BOTH, blind=True)}, "1")
    broken = replace(one.result, evidence=(Judgement("recovery", Verdict.VIOLATED, "Not recovered"),))
    assert build_report(PLAN, [replace(one, result=broken)]).defects
    tries = [replace(one, result=replace(broken, own_load=LOCKED)), refused(LOCKED)]

    action, done = course.next_action(PLAN, tries), build_report(PLAN, tries)

    assert (action.kind, done.findings, done.unconfirmed) == (course.DONE, (), ())
    assert action.text.startswith(f"The login is refused at {LOCKED.refused_login}.")
    assert "broken" not in formats.text(done)


def test_a_login_that_is_refused_after_a_reset_gets_one_more_run() -> None:
    tries = [refused(replace(LOCKED, reset=("cache",)))]
    assert course.next_action(PLAN, tries).kind == course.RUN
    assert course.next_action(PLAN, tries * 2).text.startswith("The login is refused")


def test_failures_after_an_own_reset_point_to_stale_connections() -> None:
    one = tried(PLAN, DOWN, {}, "1")
    load = OwnLoad(reset=("cache",), failed_after_reset=12)
    done = build_report(PLAN, [replace(one, result=replace(one.result, own_load=load))])
    (gap,) = (gap for gap in done.not_tested if gap.question == "idle-reset")
    assert (gap.reason.startswith("Stale connections are likely: 12 requests"), done.findings) == (True, ())
