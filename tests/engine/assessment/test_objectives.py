"""Questions are planned for the objectives, and judged by them."""

from dataclasses import replace

import pytest

from engine.assessment import Plan, Try
from engine.assessment.reports.reporting import build_report
from engine.experiment.objectives import Objectives
from engine.judge.result import Users
from engine.judge.result_parts.cluster_result import WritePause
from engine.judge.result_parts.journey_result import Backlog, Loss
from engine.records.verdict import Verdict
from tests.engine.assessment.stores.test_stores import assessed, at
from tests.support.records.assessed import BOTH, Taken, shop_plan, tried
from tests.support.records.stores import INJECTED, changed, losing, planned


def of(found, question, service="orders"):
    return next(test for test in found.tests if (test.dependency, test.question) == (service, question))


def fault_of(question, **options):
    plan = planned(allow_data_loss=True, **options)
    return next(step for step in plan.steps if step.asked == (question,)).document["faults"][0]


def test_a_failover_is_awaited_for_the_rto_within_the_guard_rails():
    limits = Objectives(rto=300)
    assert "recovered" not in fault_of("leader-crash")["until"]
    assert "recovered" in fault_of("leader-crash", objectives=limits)["until"]
    assert fault_of("leader-crash", objectives=limits)["for"] == "310s"
    assert fault_of("leader-crash", objectives=limits, max_durations={"orders": 45})["for"] == "45s"
    assert fault_of("all-crash", objectives=limits) == fault_of("all-crash")


@pytest.mark.parametrize(("rpo", "is_risk"), [(10, False), (60, True)])
def test_the_loss_of_a_store_within_the_rpo_is_a_risk(rpo, is_risk):
    def lose_20_seconds(result):
        result = losing(result)
        return replace(result, operations=replace(result.operations, lost_span=20.0))

    found = assessed(at("all-crash", lose_20_seconds), objectives=Objectives(rpo=rpo), fail_on="defects")
    test = of(found, "all-crash")
    assert [each.is_risk for each in found.findings] == [is_risk]
    assert (test.verdict, test.lost, test.lost_for) == ("held" if is_risk else "violated", 400, 20.0)
    assert of(found, "leader-crash").lost_for == 0


@pytest.mark.parametrize(("rto", "verdict"), [(4, "violated"), (5, "held")])
def test_a_failover_that_exceeds_the_rto_fails_the_assessment(rto, verdict):
    found = assessed(objectives=Objectives(rto=rto))
    test = of(found, "leader-crash")
    assert (found.verdict, test.verdict, test.recovery_time) == (verdict, verdict, 4.2)
    assert ("RTO exceeded" in found.headline) == (verdict == "violated")


def test_a_fault_that_ended_before_the_rto_leaves_its_test_open():
    def until_rollback(result):
        faults = tuple(replace(fault, needed_rollback=True) for fault in result.faults)
        return changed(replace(result, faults=faults), pause=WritePause(INJECTED, 7.5))

    test = of(assessed(at("leader-crash", until_rollback), objectives=Objectives(rto=60)), "leader-crash")
    assert (test.verdict != "held", test.needed_rollback, test.misses_rto) == (True, True, False)
    assert "RTO not tested: the fault was limited to" in test.text


def test_a_plan_of_an_earlier_release_keeps_the_objective_of_its_store():
    stored = planned(objectives=Objectives(max_lost_writes=5)).to_dict()
    del stored["objectives"]
    assert Plan.from_dict(stored).objectives == Objectives(max_lost_writes=5)


def of_shop(limits, key, taken, change=lambda result: result):
    plan = replace(shop_plan(), objectives=limits, fail_on="defects")
    results = [tried(plan, key, {key: taken}, run).result for run in "12"]
    found = build_report(plan, [Try(key, str(run), change(result)) for run, result in enumerate(results, 1)])
    return next(test for test in found.tests if test.run)


def with_effects(result, **changes):
    journeys = (replace(j, effects=tuple(replace(e, **changes) for e in j.effects)) for j in result.journeys)
    return replace(result, journeys=tuple(journeys))


@pytest.mark.parametrize(("rto", "verdict"), [(60, "violated"), (90, "held")])
def test_late_work_is_the_recovery_time_of_a_question(rto, verdict):
    def delay(result):
        return with_effects(result, backlog=Backlog("f0", 3.0, 90.0))

    test = of_shop(Objectives(rto=rto), "worker", Taken(), delay)
    assert (test.verdict, test.recovery_time) == (verdict, 87.0)


def test_a_question_has_the_recovery_time_of_its_run_if_late_work_continued_the_errors():
    def delay(result):
        result = with_effects(result, backlog=Backlog("f0", 8.0, 48.0))
        whole = replace(
            result.user_recovery, work="late", recovered_at=48.0, time_to_recover_from_injected=45.0
        )
        return replace(result, users=Users("journeys", BOTH, whole))

    assert of_shop(Objectives(rto=60), "worker", Taken(), delay).recovery_time == 45.0


@pytest.mark.parametrize(("rto", "verdict"), [(4, "unknown"), (5, "held")])
def test_an_overloaded_host_does_not_let_a_slow_failover_pass(rto, verdict):
    def overload(result):
        return changed(
            replace(result, doubt="this host was overloaded"), pause=WritePause(INJECTED, 4.2, in_doubt=True)
        )

    test = of(assessed(at("leader-crash", overload), objectives=Objectives(rto=rto)), "leader-crash")
    assert (test.verdict, test.recovery_time) == (verdict, None)


def test_an_outage_that_lasted_as_long_as_a_planned_fault_does_not_fail_the_rto():
    def mark(result):
        return replace(result, faults=tuple(replace(fault, needed_rollback=True) for fault in result.faults))

    test = of_shop(Objectives(rto=3), "api -> db#down", Taken(failing=BOTH), mark)
    assert (test.verdict, test.recovery_time, test.needed_rollback) == ("held", 6.4, True)


def test_an_outage_of_an_earlier_release_that_outlasted_its_fault_needed_the_rollback():
    assert of_shop(Objectives(), "api -> db#down", Taken(failing=BOTH)).needed_rollback
    assert not of_shop(Objectives(), "api -> db#down", Taken()).needed_rollback


@pytest.mark.parametrize(("rpo", "verdict"), [(None, "violated"), (1, "violated"), (2, "held")])
def test_a_lost_job_is_judged_by_the_rpo(rpo, verdict):
    def add_times(result):
        browse, order = result.journeys
        faults = tuple(replace(under, loss=Loss(3, 4.0, 6.0)) for under in order.faults)
        result = replace(result, journeys=(browse, replace(order, faults=faults)))
        return with_effects(result, verdict=Verdict.HELD) if verdict == "held" else result

    test = of_shop(Objectives(rpo=rpo), "worker", Taken(lost={"mailed": 3}), add_times)
    assert (test.verdict, test.lost, test.lost_for, len(test.findings)) == (verdict, 3, 2.0, 1)
