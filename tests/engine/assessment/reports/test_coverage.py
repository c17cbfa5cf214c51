"""What a report says was asked, and what a quick assessment asks."""

from dataclasses import replace

import pytest

from engine.assessment import Options, Plan, Try, rules
from engine.assessment.plan_parts import CHECK
from engine.assessment.plan_tuning import order
from engine.assessment.plans import continuation
from engine.assessment.progress import course
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.errors import BadInput
from engine.judge.result import Result
from tests.support.records.applications import planned
from tests.support.records.assessed import BOTH, WEAK, Taken, assessed, shop_plan, tried


def states(key, changes):
    plan = shop_plan()
    return {
        each.kind: each.reason or each.state
        for each in build_report(plan, [tried(plan, key, changes, "1")]).kinds
    }


def test_each_kind_is_found_clear_or_not_tested():
    found = states("api -> recommendations#hanging", WEAK)
    general = (
        kind
        for kind, rule in rules.REGISTRY
        if not (rule.is_only_of_store or rule.of_kind or kind == "zone-outage")
    )
    assert sorted(found) == sorted(general)
    assert (found["no-timeout"], found["crash"]) == ("found", "clear")
    assert found["hard-dependency"] == "Hidden by no-timeout"
    assert found["single-point"] == "Needs a node that can be killed"
    assert (
        states("api -> db#down", {"api -> db#down": Taken(failing=BOTH, calls=16)})["retry-storm"]
        == "Seen once, not confirmed"
    )


def test_a_mild_fault_clears_no_kind():
    assert "clear" not in states("api -> cache#slow", {}).values()


def test_the_headline_has_the_only_count_of_what_was_not_tested():
    found = build_report(*assessed({}))
    assert found.headline == "No defects, 1 risk · 1 not tested"
    assert "kinds tested" not in formats.text(found) + formats.markdown(found)
    assert "metastable" in formats.text(found).partition("  Not tested: ")[2].splitlines()[0]
    assert "metastable. Needs the search for the tipping point." in formats.markdown(found)


def test_a_quick_plan_fits_into_three_minutes_and_says_what_it_leaves_out():
    full, quick = planned(), planned(Options(quick=True))
    assert quick.duration < 180 < full.duration
    in_order = [
        (turn.step.key, name) for turn in order.widest_turns_first(full.steps) for name in turn.questions
    ]
    asked = {(step.whole, name) for step in quick.steps for name in step.asked}
    assert asked == set(list(dict.fromkeys(in_order))[: len(asked)])
    assert quick.not_tested[-1].reason == "A quick assessment does not include these faults."
    with pytest.raises(BadInput, match="Choose one of the two"):
        planned(Options(quick=True, tipping_point=True))


def test_a_quick_plan_has_a_hang_for_each_caller():
    hangs = [step.service for step in planned(Options(quick=True)).steps if "hanging" in step.asked]
    assert set(hangs) == {"api", "ads", "mailer"}


def test_a_quick_assessment_starts_only_the_questions_that_fit_at_its_pace():
    plan = replace(shop_plan(), time_limit=180.0)
    first = tried(plan, plan.steps[0].key, {}, "1")
    quick, slow, late = (course.next_action(plan, [replace(first, took=took)]) for took in (40, 140, 175))
    assert quick.step.asked[: len(slow.step.asked)] == slow.step.asked != quick.step.asked
    assert (late.kind, late.text) == (course.DONE, course.OUT_OF_TIME)
    assert build_report(plan, [replace(first, took=175)]).verdict == "unknown"


def test_the_single_calls_of_a_quick_assessment_get_only_the_time_that_is_left():
    plan = planned(Options(quick=True, only=("calls",)))
    action = course.next_action(plan, [Try(CHECK, "", Result(ending="finished"), took=70)])
    assert {fault["for"] for fault in action.step.document["faults"]} == {"110s"}


def test_a_quick_assessment_stops_at_its_limit():
    plan = replace(shop_plan(), time_limit=60.0)
    sound, weak = ([tried(plan, "api -> recommendations", changes, "1")] for changes in ({}, WEAK))
    assert [course.next_action(plan, tries).kind for tries in (sound, weak)] == [course.DONE, course.DONE]
    assert course.OUT_OF_TIME in [gap.reason for gap in build_report(plan, weak).not_tested]
    reasons = {each.kind: each.reason for each in build_report(plan, weak).kinds}
    assert reasons["single-point"] == "Not covered by this quick assessment"
    assert reasons["metastable"] == "Needs the search for the tipping point"


def test_a_kind_that_was_not_selected_is_not_said_to_be_impossible():
    reasons = {each.kind: each.reason for each in build_report(planned(Options(only=("hanging",))), []).kinds}
    assert reasons["single-point"] == reasons["unclean-shutdown"] == "Not covered by the selected faults"


@pytest.mark.slow
@pytest.mark.parametrize("options", [Options(quick=True), Options(only=("hanging",))])
def test_a_continued_plan_is_the_full_one(options):
    full, continued = planned(), continuation.extend_to_full_plan(Plan.from_dict(planned(options).to_dict()))
    assert set(continued.not_tested) == set(full.not_tested)
    assert replace(continued, not_tested=full.not_tested) == full


def test_a_quick_report_lists_each_fault_that_it_left_out_with_one_remedy():
    full, quick = (build_report(planned(options), []) for options in (Options(), Options(quick=True)))
    faults = [
        sorted(
            (gap.service, gap.dependency, gap.question) for gap in each.not_tested if gap.action == "continue"
        )
        for each in (full, quick)
    ]
    assert faults[0] == faults[1] != []
    assert [
        written(quick).count("Run the full assessment.") for written in (formats.text, formats.markdown)
    ] == [1, 1]
