"""After one call has broken the application, the other single calls are still tried."""

from dataclasses import replace

from engine.assessment._call_question import continuing, steps
from engine.assessment.plan_parts import EACH_CALL
from engine.assessment.reporting import report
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
    step = continuing.rest(STEP, results, may_restart=may_restart)
    return step and {
        fault["fail-call"]["to"]: fault["fail-call"]["skip"] for fault in step.document["faults"]
    }


def test_the_other_dependencies_go_on_without_what_was_tried():
    assert rest(BROKEN.result) == {"payments": ["order: POST /charges: request-lost"]}
    assert rest(traced_run(PLAN, UNTRIED).result) is None  # the time ran out
    verification = steps.narrowed(STEP, (), ["order: INSERT INTO orders: response-lost"])
    assert continuing.rest(verification, [BROKEN.result], may_restart=True) is None


def test_the_same_dependency_goes_on_once_if_its_other_calls_survive_the_fault():
    result = with_other_call(BROKEN)
    assert "order: INSERT INTO orders: response-lost" in rest(result)["db"]
    assert "db" not in rest(result, may_restart=False)
    assert "db" not in rest(result, result)


def test_the_report_has_one_table_of_both_runs():
    later = traced_run(PLAN, run="2", calls=CALLS[1:], only={(CHARGE, fault) for fault in CALL_FAULTS[1:]})
    arrows = tuple(replace(arrow, continues=True) for arrow in later.result.traced_arrows)
    found = report(PLAN, [BROKEN, replace(later, result=replace(later.result, traced_arrows=arrows))])
    results = {row.call: [each.result for each in row.results] for row in found.calls}
    assert results == {INSERT: ["left-out", "no-reconnect", "left-out", "left-out"], CHARGE: ["handled"] * 4}
    assert [finding.key for finding in found.findings] == ["no-reconnect:api:db"]
    assert [gap.dependency for gap in found.not_tested if gap.question == "calls"] == ["db"]
