"""Which steps of an assessment evidence may end early, on built results."""

from dataclasses import replace

import pytest

from engine.assessment import Options, Try
from engine.assessment.plan_parts import CHECK
from engine.assessment.progress import course
from engine.assessment.reports.reporting import build_report
from engine.experiment import Experiment
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import PASSES, OwnLoad, Rejections
from tests.support.records.applications import planned
from tests.support.records.assessed import Taken, result

WELL = Try(CHECK, "", Result(ending="finished", own_load=OwnLoad()))
REJECTED = (Rejections(PASSES, "GET /: status 429", 3.0, 8.0),)


def plan_of(*only):
    """Returns a plan whose journeys have no data check."""
    plan = replace(planned(options=Options(only=only)), widest_first=False)
    return replace(plan, journeys=tuple(replace(journey, effects=()) for journey in plan.journeys))


def next_run(plan, *tries, **more):
    step = course.next_action(plan, tries, **more).step
    return step, Experiment.from_dict(step.document)


def test_after_a_steady_run_only_the_questions_that_need_time_keep_it():
    step, experiment = next_run(plan_of("api -> ads"), WELL)
    faults = zip(step.questions.values(), experiment.faults, strict=True)
    early = {question for question, fault in faults if fault.until.closed_loop}
    assert {"slow", "errors", "idle-reset"} <= early
    assert {"down", "hanging"} <= set(step.asked) - early
    assert (experiment.pace.closed_loop, experiment.baseline) == (True, 1)
    assert [f["for"] for f in step.document["faults"]] == [
        f["for"] for f in plan_of("api -> ads").steps[0].document["faults"]
    ]


@pytest.mark.parametrize("arrow", ["api -> ads", "ads -> model", "api -> db"])
def test_with_a_data_check_each_fault_keeps_its_planned_time(arrow):
    """A sender in the background may give up later, however quickly the passes succeed. One data check is enough."""
    plan = plan_of(arrow)
    (unchecked,) = plan.journeys
    assert any(fault.until.closed_loop for fault in next_run(plan, WELL)[1].faults)

    checked = replace(unchecked, name="mail", effects=("sent",))
    step, experiment = next_run(replace(plan, journeys=(unchecked, checked)), WELL)
    assert step.document["faults"] == plan.step(step.key).document["faults"]
    assert experiment.pace.closed_loop  # the recoveries still end early


def test_the_journeys_may_belong_to_a_balancer_in_front_of_the_assessed_service():
    plan = plan_of("api -> ads")
    plan = replace(plan, journeys=tuple(replace(journey, service="front") for journey in plan.journeys))
    assert next_run(plan, WELL)[1].pace.closed_loop


def test_without_a_long_fault_on_the_dependency_each_fault_keeps_its_time():
    _, experiment = next_run(plan_of("api -> ads#errors"), WELL)
    assert (experiment.pace.closed_loop, experiment.faults[0].until.closed_loop) == (True, False)


@pytest.mark.parametrize(
    ("only", "tries", "more"),
    [
        ("api -> ads", [], {}),
        ("api -> ads", [WELL], {"after_pause": True}),
        ("api -> ads", [replace(WELL, result=replace(WELL.result, doubt="this host was overloaded"))], {}),
        ("api -> ads", [Try(CHECK, "", Result(started=False, own_load=OwnLoad(capacity=2))), WELL], {}),
        ("mailer -> queue", [WELL], {}),
    ],
    ids=["the first run", "resumed", "a busy host", "a lowered load", "a worker"],
)
def test_a_step_gets_its_full_time(only, tries, more):
    _, experiment = next_run(plan_of(only), *tries, **more)
    assert not experiment.pace.closed_loop


def test_a_run_whose_closed_loop_met_a_rate_limit_does_not_count_and_is_the_last_of_its_kind():
    plan = plan_of("api -> db#down")
    (step,) = plan.steps
    limited = replace(result(step, [Taken()]), own_load=OwnLoad(rejections=REJECTED, closed_loop=True))
    tries = WELL, Try(step.key, "1", limited)
    again, experiment = next_run(plan, *tries)
    assert (again.key, experiment.pace.closed_loop, experiment.pace.max_rate) == (step.key, False, None)
    assert "down" in [gap.question for gap in build_report(plan, tries).not_tested]


def test_a_repeat_gets_its_full_time():
    plan = plan_of("api -> db#down")
    (step,) = plan.steps
    spoiled = Try(step.key, "1", result(step, [Taken(untested="ended after 1 s")]))
    again, experiment = next_run(plan, WELL, spoiled, WELL)
    assert (again.key, experiment.pace.closed_loop) == (step.key, False)
