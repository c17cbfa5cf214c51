"""After one call has broken the application, the other single calls are still tried."""

from dataclasses import replace

from engine.assessment.call_question import continuing, steps
from engine.assessment.plan_parts import EACH_CALL
from engine.assessment.reports.reporting import build_report
from engine.target.disturbances import CALL_FAULTS, REQUEST_LOST, RESPONSE_LOST
from tests.support.records.traced import CALLS, FAILED, plan_with_calls, traced_run

PLAN = plan_with_calls()
STEP = PLAN.step(EACH_CALL)
(_, INSERT, _), (_, CHARGE, _) = CALLS
UNTRIED = {(call, fault): [] for call in (INSERT, CHARGE) for fault in CALL_FAULTS}
BROKEN = traced_run(
    PLAN,
    UNTRIED
    | {(INSERT, RESPONSE_LOST): [{"first": FAILED, "broken": "requests"}], (CHARGE, REQUEST_LOST): [{}]},
)


def with_other_call(run):
    """The same fault has passed on a second call to the database."""
    sound = traced_run(PLAN, calls=[("db", "COMMIT", "postgres")]).result.traced_calls[0]
    return replace(run.result, traced_calls=(*run.result.traced_calls, sound))


def rest(*results, may_restart=True):
    step = continuing.remaining_step(STEP, results, may_restart=may_restart)
    return step and {
        fault["fail-call"]["to"]: fault["fail-call"]["skip"] for fault in step.document["faults"]
    }


def test_the_other_dependencies_go_on_without_what_was_tried():
    assert rest(BROKEN.result) == {"payments": ["order: POST /charges: request-lost"]}
    assert rest(traced_run(PLAN, UNTRIED).result) is None  # the time ran out
    verification = steps.narrow_step(STEP, (), ["order: INSERT INTO orders: response-lost"])
    assert continuing.remaining_step(verification, [BROKEN.result], may_restart=True) is None


def test_the_same_dependency_goes_on_once_if_its_other_calls_survive_the_fault():
    result = with_other_call(BROKEN)
    assert "order: INSERT INTO orders: response-lost" in rest(result)["db"]
    assert "db" not in rest(result, may_restart=False)
    assert "db" not in rest(result, result)


def with_classes(run):
    """Each call is a class of its own, and the database has a second one that was never tried."""
    untried = {("COMMIT", fault): [] for fault in CALL_FAULTS}
    commit = traced_run(PLAN, untried, calls=[("db", "COMMIT", "postgres")]).result.traced_calls
    return replace(
        run.result, traced_calls=tuple(replace(r, group=r.call) for r in (*run.result.traced_calls, *commit))
    )


def test_untried_classes_get_one_fault_each_and_none_that_broke_the_application():
    results = [with_classes(BROKEN)] * continuing.MAX_RUNS
    (fault,) = (
        each["fail-call"]
        for each in continuing.remaining_step(STEP, results, may_restart=True).document["faults"]
    )
    assert (fault["to"], fault["one_per_group"]) == ("db", True)
    assert fault["skip"] == ["order: INSERT INTO orders: response-lost"]
    assert "order: COMMIT: response-lost" in fault["avoid"]
    assert rest(*results, may_restart=False) is None
    assert rest(*results, results[0]) is None  # it has broken the application too often


def test_other_calls_with_the_name_of_one_that_broke_the_application_are_avoided():
    result = with_other_call(BROKEN)
    untried = traced_run(PLAN, UNTRIED).result.traced_calls[0]
    result = replace(result, traced_calls=(*result.traced_calls, replace(untried, number=2)))
    fault = continuing.remaining_step(STEP, [result], may_restart=True).document["faults"][0]["fail-call"]
    assert fault["avoid"] == [f"order: INSERT INTO orders #2: {name}" for name in CALL_FAULTS]


def test_untried_classes_stay_untried_after_an_exit_that_no_call_explains():
    result = with_classes(traced_run(PLAN))
    arrows = tuple(replace(arrow, stopped="api had exited.") for arrow in result.traced_arrows)
    assert rest(replace(result, traced_arrows=arrows)) is None


def test_untried_classes_go_on_after_the_time_ran_out_but_not_after_a_run_without_a_try():
    assert list(rest(with_classes(traced_run(PLAN)), may_restart=False)) == ["db"]
    assert rest(with_classes(traced_run(PLAN, UNTRIED))) is None


def test_later_assessments_remember_all_that_the_earlier_ones_have_tried():
    second = continuing.put_tried_faults_last(PLAN, PLAN, BROKEN.result.traced_calls)
    calls = traced_run(PLAN, UNTRIED | {(INSERT, REQUEST_LOST): [{}]}).result.traced_calls
    third = continuing.put_tried_faults_last(PLAN, second, calls)
    assert [fault["fail-call"]["last"] for fault in third.step(EACH_CALL).document["faults"]] == [
        ["order: INSERT INTO orders: response-lost", "order: INSERT INTO orders: request-lost"],
        ["order: POST /charges: request-lost"],
    ]


def test_the_report_has_one_table_of_both_runs():
    later = traced_run(PLAN, run="2", calls=CALLS[1:], only={(CHARGE, fault) for fault in CALL_FAULTS[1:]})
    arrows = tuple(replace(arrow, continues=True) for arrow in later.result.traced_arrows)
    found = build_report(PLAN, [BROKEN, replace(later, result=replace(later.result, traced_arrows=arrows))])
    results = {row.call: [each.result for each in row.results] for row in found.calls}
    assert results == {INSERT: ["left-out", "no-reconnect", "left-out", "left-out"], CHARGE: ["handled"] * 4}
    assert [finding.key for finding in found.findings] == ["no-reconnect:api:db"]
    assert [gap.dependency for gap in found.not_tested if gap.question == "calls"] == ["db"]
