"""What a report says was asked, and what a quick assessment asks."""

from dataclasses import replace

import pytest

from engine.assessment import Options, course, formats, questions, rules
from engine.assessment.reporting import report
from engine.errors import BadInput
from tests.support.applications import planned
from tests.support.assessed import BOTH, WEAK, Taken, assessed, shop_plan, tried


def states(key, changes):
    plan = shop_plan()
    return {
        each.kind: each.reason or each.state for each in report(plan, [tried(plan, key, changes, "1")]).kinds
    }


def test_each_kind_is_found_clear_or_not_tested():
    found = states("api -> recommendations#hanging", WEAK)
    assert sorted(found) == sorted(rules.REGISTRY.names())
    assert (found["no-timeout"], found["crash"]) == ("found", "clear")
    assert found["hard-dependency"] == "Hidden by no-timeout"
    assert found["single-point"] == "Needs a node that can be killed"
    assert (
        states("api -> db#down", {"api -> db#down": Taken(failing=BOTH, calls=16)})["retry-storm"]
        == "Seen once, not confirmed"
    )


def test_a_mild_fault_clears_no_kind():
    assert "clear" not in states("api -> cache#slow", {}).values()


def test_no_defects_stands_beside_the_number_of_tested_kinds():
    found = report(*assessed({}))
    tested = sum(each.state in ("found", "clear") for each in found.kinds)
    assert found.headline.startswith(
        f"No defects, 1 risk · {tested} of {len(rules.REGISTRY.names())} kinds tested"
    )
    assert "metastable" in formats.text(found).partition("  Not tested: ")[2].splitlines()[0]
    assert "metastable. Needs the search for the tipping point." in formats.markdown(found)


def test_a_quick_plan_fits_into_three_minutes_and_says_what_it_leaves_out():
    full, quick = planned(), planned(Options(quick=True))
    assert quick.duration < 180 < full.duration
    assert all(questions.named(name).quick for step in quick.steps for name in step.asked)
    assert [s.whole for s in quick.steps if "down" in s.asked] == [
        s.key for s in full.steps if "down" in s.asked
    ]
    assert quick.not_tested[-1].reason.startswith("A quick assessment leaves out ")
    with pytest.raises(BadInput, match="Choose one of the two"):
        planned(Options(quick=True, tipping_point=True))


def test_a_quick_assessment_stops_at_its_limit_only_with_a_defect():
    plan = replace(shop_plan(), time_limit=60.0)
    sound, weak = ([tried(plan, "api -> recommendations", changes, "1")] for changes in ({}, WEAK))
    assert [course.next_action(plan, tries).kind for tries in (sound, weak)] == [course.RUN, course.DONE]
    assert course.OUT_OF_TIME in [gap.reason for gap in report(plan, weak).not_tested]
    reasons = {each.kind: each.reason for each in report(plan, weak).kinds}
    assert reasons["single-point"] == "Needs the full assessment, or a node that can be killed"
