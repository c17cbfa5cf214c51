"""Which service an assessment calls broken and restarts, and when it lowers its load instead."""

from dataclasses import replace

import pytest

from engine.assessment import Step, Try
from engine.assessment.plan_parts import CHECK
from engine.assessment.plan_tuning.pace import Pacing
from engine.assessment.progress import course
from engine.assessment.reports.reporting import build_report
from engine.judge.result import Outage, Recovery, Stopped
from engine.judge.result_parts.journey_result import OwnLoad, RequestCost
from tests.engine.assessment.test_course import DB, REFUSED, WORKS, driven, small_plan
from tests.engine.assessment.test_recorded import recording
from tests.support.records.assessed import BOTH, Taken, step

CALLERS = ("shop", "api", "worker")


def left_broken(*failing, restarts=(), check=REFUSED, **parts):
    """Returns the next action after a fault on the calls of three services, and a check that failed."""
    repairs = (Step(f"(restart {name})", name, name, {}, {}, 10.0) for name in restarts)
    steps = (replace(step("api", "db", ["down"]), callers=CALLERS), small_plan().steps[1])
    plan = replace(small_plan(), steps=steps, repairs=(*small_plan().repairs, *repairs))
    first = driven(plan, {DB: Taken(failing=BOTH, stuck=BOTH, blind=True)})[1][0]
    checks = (Recovery(name, name, outages=(Outage(4.0, None, None, 0.2),)) for name in failing)
    result = replace(first.result, probes=(*first.result.probes, *checks), **parts)
    return course.next_action(plan, [replace(first, result=result), Try(CHECK, "2", check)])


def test_only_the_service_that_crashed_is_named_and_restarted():
    crash = (Stopped("api", ("n1",), True, ""),)
    assert left_broken("shop", "api", stopped=crash).text == f"api crashed during “{DB}”. Restart api."
    assert left_broken("shop", "api", stopped=crash, restarts=CALLERS).step.service == "api"
    assert left_broken("shop", "api", stopped=crash, restarts=["shop"]).kind == course.WAIT


@pytest.mark.parametrize(("failing", "words"), [(["shop", "api"], "api crashed"), ([], "The application")])
def test_the_exit_of_a_child_process_is_the_crash_of_its_service_if_that_fails_its_check(failing, words):
    exits = [{"service": "api", "node": "n1", "at": 3.2, "back_at": None, "worker": True, "status": 1}]
    assert left_broken(*failing, measurements={"exits": exits}).text.startswith(words)


@pytest.mark.parametrize(
    ("failing", "text"),
    [
        (["shop", "api"], f"api is still broken after “{DB}”. Restart api."),
        (["shop"], f"shop is still broken after “{DB}”. Restart shop."),
        (["shop", "api", "db"], f"db is still broken after “{DB}”. Restart db."),
        ([], f"The application does not work after “{DB}”. Restart shop, api and worker."),
    ],
)
def test_a_service_is_broken_only_by_its_own_check_and_not_in_front_of_another(failing, text):
    assert left_broken(*failing).text == text


@pytest.mark.parametrize("doubt", ["", "this host was overloaded"])
def test_a_worker_that_exited_between_two_runs_is_the_one_to_restart(doubt):
    check = replace(REFUSED, not_running=("worker",), doubt=doubt)
    assert left_broken(check=check).text == "worker is no longer running. Restart worker."
    assert left_broken(check=check, restarts=CALLERS).step.service == "worker"


def test_a_worker_that_exits_before_the_first_fault_is_restarted_once():
    restart = Step("(restart worker)", "worker", "worker", {}, {}, 10.0)
    plan = replace(small_plan(), repairs=(*small_plan().repairs, restart))
    gone = replace(REFUSED, not_running=("worker",))
    tries = [Try(DB, "1", gone), Try(CHECK, "2", gone), Try(restart.key, "3", WORKS), Try(CHECK, "4", gone)]
    assert [course.next_action(plan, tries[:n]).step.key for n in (2, 3)] == [restart.key, CHECK]
    assert course.next_action(plan, tries).kind == course.DONE


def test_a_check_on_an_overloaded_host_blames_and_restarts_nothing():
    action = left_broken(restarts=CALLERS, check=replace(REFUSED, doubt="this host was overloaded"))
    assert (action.kind, action.services) == (course.WAIT, ())
    assert action.text == "Can't tell whether the application works: this host was overloaded."


def test_a_recorded_worker_that_exited_is_restarted_at_once_and_gets_time_for_its_backlog():
    plan, tries = recording("worker-exits")
    restart, check = (course.next_action(plan, tries[:n]).step for n in (1, 2))
    assert (restart.key, check.key) == ("(restart worker)", CHECK)
    assert check.document["recovery"]["redelivery"] == "147s"  # from the first fault to the end of its run


def test_a_recorded_page_that_grows_lowers_the_rate_and_restarts_nothing():
    plan, tries = recording("growing-page")
    check, again = (course.next_action(plan, tries[:n]) for n in (2, 3))
    assert (check.step.key, check.step.document["pace"]) == (CHECK, {"measure": True})
    assert (again.step.key, again.step.document["pace"]) == ("front -> store", {"max_rate": "0.73/s"})
    assert "since GET /names now takes" in again.text
    found = build_report(plan, tries)
    assert (found.findings, found.unconfirmed) == ((), ())


@pytest.mark.parametrize(("size", "measures"), [(9000, True), (100, False)])
def test_a_request_that_is_slow_after_a_fault_is_blamed_on_the_data_only_if_its_answer_grew(size, measures):
    def costing(result, took, size):
        return replace(result, own_load=OwnLoad(requests=(RequestCost("GET /orders", took, size),)))

    first = driven(small_plan(), {f"{DB}#slow": Taken(failing=BOTH, stuck=BOTH)})[1][0]
    relapse = costing(replace(WORKS, evidence=first.result.evidence), 0.4, size)
    tries = [replace(first, result=costing(first.result, 0.01, 100)), Try(CHECK, "2", relapse)]
    action = course.next_action(small_plan(), tries)
    assert (action.kind, "pace" in action.step.document) == (
        course.RUN if measures else course.WAIT,
        measures,
    )


def test_a_crash_is_followed_by_a_restart_although_a_request_had_become_slower():
    def costing(one, took):
        load = OwnLoad(requests=(RequestCost("GET /orders", took, 100),))
        return replace(one, result=replace(one.result, own_load=load))

    plan = small_plan()
    first = driven(plan, {f"{DB}#slow": Taken(failing=BOTH, stuck=BOTH)})[1][0]
    exits = [{"service": "api", "node": "api1", "at": first.result.faults[0].injected_at, "back_at": None}]
    crashed = replace(first, result=replace(first.result, measurements={"exits": exits}))
    pacing = Pacing(plan, [costing(Try(CHECK, "0", WORKS), 0.01), costing(crashed, 0.4)])
    assert (bool(pacing.slowed), pacing.capacity_check()) == (True, None)
