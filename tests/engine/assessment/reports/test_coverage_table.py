"""An assessment passes, skips and calls tested only what its coverage table has a result for."""

import json
from dataclasses import replace

import pytest

from engine.__main__ import main
from engine.assessment import Options
from engine.assessment.commands import changes
from engine.assessment.plan_parts import EACH_CALL, FullPlan, Known
from engine.assessment.progress import course
from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading
from engine.judge.availability.doubts import Doubts
from engine.target.disturbances import CALL_FAULTS
from tests.engine.assessment.test_course import driven
from tests.support.records.applications import planned
from tests.support.records.assessed import WEAK, Taken, assessed, shop_plan, step, tried
from tests.support.records.traced import FAILED, plan_with_calls, traced_run

ARROW = "api -> recommendations"
HANG = replace(shop_plan(), steps=(step("api", "recommendations", ["hanging"]),), not_tested=())
CALLS = replace(plan_with_calls(), steps=plan_with_calls().steps[:1])
CHARGE = "POST /charges", "response-lost"
TIMES_OUT = Taken(failing=["browse"], share=0.5, timeout=6.0)
ARROWS = ("api -> db", "api -> queue", "mailer -> queue", "api -> ads", "ads -> model", "api -> pay")


def on_busy_host(taken, at_best, busy_runs=99):
    doubts = Doubts(tried(HANG, ARROW, {ARROW: at_best}, "").result, "this host was overloaded")
    return driven(
        HANG, {ARROW: taken}, lambda _, result, n: doubts.marked(result) if n < busy_runs else result
    )[1]


@pytest.mark.parametrize("at_best", [Taken(timeout=6.0), Taken(slower=["browse"], timeout=6.0)])
def test_one_journey_in_doubt_is_unknown_and_closes_nothing(at_best):
    found = build_report(HANG, tries := on_busy_host(TIMES_OUT, at_best))
    assert found.verdict == "unknown"
    assert [(gap.reason, gap.remedy) for gap in found.not_tested] == [
        (
            "Can't tell what the fault did to journey browse: this host was overloaded.",
            "Assess again on a less busy host.",
        )
    ]
    rows = {(row.journey, row.state) for row in found.coverage_table if row.journey}
    assert rows == {("browse", "unknown"), ("order", "clear")}
    assert "Tested and not found" not in formats.text(found)
    (defect,) = build_report(HANG, driven(HANG, {ARROW: TIMES_OUT})[1]).defects
    assert not reading.is_finding_fixed(defect, HANG, tries)


def test_a_journey_in_doubt_is_tried_again():
    assert build_report(HANG, on_busy_host(TIMES_OUT, Taken(timeout=6.0), busy_runs=1)).verdict == "violated"


@pytest.mark.parametrize(("duplicated", "verdict"), [({}, "held"), ({"charged": 12}, "violated")])
def test_a_journey_that_was_only_slow_on_a_busy_host_still_counts(duplicated, verdict):
    taken = Taken(slower=["order"], timeout=0.3, duplicated=duplicated)
    assert build_report(HANG, on_busy_host(taken, Taken(timeout=0.3))).verdict == verdict


def test_a_hang_that_a_limit_ended_while_calls_waited_does_not_pass():
    plan = replace(HANG, steps=(step("api", "payments", ["hanging"]),))
    found = build_report(plan, driven(plan, {"api -> payments": Taken(6.0, ["order"], waiting=5.8)})[1])
    assert (found.verdict, found.not_tested[0].remedy) == ("unknown", "Allow longer faults.")


def continued(tries):
    run = traced_run(CALLS, {CHARGE: tries}, only=[CHARGE], run="2")
    arrows = tuple(replace(arrow, continues=True) for arrow in run.result.traced_arrows)
    return replace(run, result=replace(run.result, traced_arrows=arrows))


@pytest.mark.parametrize(
    "tries",
    [[], [{"is_settled": False}], [{"first": FAILED | {"blame": "status 404"}}]],
    ids=["no time to try", "no time to verify", "no time to confirm"],
)
def test_a_call_that_a_run_had_no_time_for_gets_another_run(tries):
    first = traced_run(CALLS, {CHARGE: tries})
    assert build_report(CALLS, [first]).verdict == "unknown"
    (fault,) = course.next_action(CALLS, [first]).step.document["faults"]
    assert fault["fail-call"]["skip"] == [f"order: POST /charges: {f}" for f in CALL_FAULTS if f != CHARGE[1]]
    for again, verdict in (([{}], "held"), (tries, "unknown")):
        assert course.next_action(CALLS, [first, continued(again)]).kind == course.DONE
        assert build_report(CALLS, [first, continued(again)]).verdict == verdict
    assert "Tested and not found on 2 calls: " in formats.text(build_report(CALLS, [first, continued([{}])]))


def test_after_a_defect_the_other_calls_are_tried_only_if_a_baseline_may_accept_it():
    blamed = [{"first": FAILED | {"blame": "status 404"}}] * 3
    first = traced_run(CALLS, {CHARGE: [], ("INSERT INTO orders", "request-lost"): blamed})
    assert course.next_action(CALLS, [first]).kind == course.DONE
    assert course.next_action(replace(CALLS, has_baseline=True), [first]).step.key == EACH_CALL


def known_from(found, has_table=True):
    written = found.to_dict() | ({} if has_table else {"coverage_table": []})
    return changes.known_from(baseline.parse_baseline(json.dumps(written).encode()))


@pytest.mark.slow
@pytest.mark.parametrize("has_table", [True, False])
@pytest.mark.parametrize("tries", [[], [{"is_hit": False}], [{"is_settled": False}]])
def test_changed_asks_what_the_baseline_has_no_result_for(tries, has_table):
    plan = plan_with_calls()
    others = [one for one in assessed({})[1] if one.step != ARROW]
    runs = [traced_run(plan, {CHARGE: tries}), *others, tried(plan, f"{ARROW}#slow,hanging", {}, "99")]
    steps = {
        s.whole: s
        for s in changes.choose_changed_steps(
            plan.steps, (), known_from(build_report(plan, runs), has_table)
        )[0]
    }
    skipped = steps[EACH_CALL].document["faults"][1]["fail-call"]["skip"]
    assert skipped == [f"order: POST /charges: {fault}" for fault in CALL_FAULTS if fault != CHARGE[1]]
    assert steps[ARROW].asked == ("errors", "hanging", "lost-response", "down")
    assert steps["api -> cache"].asked == ("hanging",)


@pytest.mark.slow
def test_a_kind_is_only_partly_tested_while_changed_skips_faults_that_could_show_it():
    whole = shop_plan()
    steps, skipped = changes.choose_changed_steps(whole.steps, (), known_from(build_report(*assessed({}))))
    plan = replace(whole, steps=steps, not_tested=skipped, full=FullPlan(whole.steps, (), ()))
    found = build_report(plan, tries := driven(plan)[1])
    assert found.verdict == "held"
    assert "Tested and not found" not in formats.short_text(found)
    assert "Partly tested" in formats.short_text(found)
    (kind,) = (
        each
        for each in build_report(replace(plan, budget=0.0), tries).kinds
        if each.kind == "hard-dependency"
    )
    assert (kind.state, kind.only_with) == ("not-tested", ("hanging",))
    assert "Partly tested" not in formats.text(build_report(*assessed({})))


@pytest.mark.slow
def test_the_budget_goes_to_an_outage_of_each_dependency_first_and_never_to_kills():
    def extras(budget):
        plan = planned(Options(known=Known(ARROWS), budget=budget))
        assert not any(each.warning for each in plan.steps)
        parts = [
            each.only(set(each.asked) - {"hanging"}) for each in plan.steps[2:] if each.asked != ("hanging",)
        ]
        assert sum(each.duration for each in parts) <= budget
        return {(each.whole, question) for each in parts for question in each.asked}

    assert extras(0) == set()
    assert extras(60) == {(arrow, "down") for arrow in ARROWS}
    assert extras(60) < extras(120) < extras(9999)


def test_the_budget_repeats_the_single_calls_that_fit_into_it():
    calls = {"api -> db": ["order: SELECT: request-lost"] * 100, "api -> pay": ["order: GET /: request-lost"]}
    plan = planned(Options(only=("calls",), known=Known(ARROWS, calls, try_duration=1.0), budget=30))
    faults = [fault["fail-call"] for fault in plan.steps[0].document["faults"]]
    assert [fault["to"] for fault in faults if fault["skip"]] == ["db"]
    assert [gap.dependency for gap in plan.not_tested if gap.reason == changes.LEFT_OUT] == ["db"]


def test_a_budget_needs_changed(capsys):
    assert main(["assess", "examples/tutorial/shop.yaml", "--dry-run", "--budget", "2m"]) == 3
    assert "Add --changed" in capsys.readouterr().err


def test_each_finding_has_a_row():
    found = build_report(*assessed(WEAK))
    in_rows = {key for row in found.coverage_table if row.state == "found" for key in row.findings}
    assert {each.key for each in found.findings} <= in_rows


def test_a_baseline_from_a_busy_host_still_shows_a_journey_that_has_begun_to_fail():
    old = build_report(HANG, on_busy_host(Taken(slower=["browse"], timeout=0.3), Taken(timeout=0.3)))
    new = build_report(HANG, [tried(HANG, ARROW, {ARROW: TIMES_OUT}, "1")])
    assert [each.kind for each in baseline.compare_with_baseline(new, old).findings if each.new] == [
        "hard-dependency"
    ]
