"""Deployments and starts without a dependency: their plan, and what the rules make of them."""

from contextlib import nullcontext
from dataclasses import replace

import pytest

from engine.assessment import Options
from engine.assessment.plan_parts import CHECK, Try
from engine.assessment.progress import course
from engine.assessment.questions import Questions, Subject, get_question
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading
from engine.errors import Refused
from engine.records.verdict import Judgement, Verdict
from engine.target import Target
from tests.engine.assessment.findings.test_silent_defects import answering
from tests.support.records.applications import planned, service
from tests.support.records.assessed import (
    ABANDONED,
    BOTH,
    DRAINED,
    STARTED,
    Taken,
    result,
    shop_plan,
    step,
    tried,
    with_open_jobs,
)

EXIT = {"status": 1, "how": "exited with status 1", "back_at": 6.5}
START, DEPLOY = step("api", "cache", ["cold-start"]), step("api", "api", ["deploy"])
PLAN = replace(shop_plan(), steps=(START, DEPLOY))


def runs(asked, taken):
    return [tried(PLAN, asked.key, {asked.key: taken}, run) for run in "12"]


def findings(asked, taken):
    return build_report(PLAN, runs(asked, taken)).findings


def test_an_exit_at_the_start_is_only_start_order_although_the_rollback_revives_the_node():
    (found,) = findings(START, Taken(failing=BOTH, calls=16, exits=[EXIT], restart=ABANDONED))
    assert found.key == "start-order:api:cache"
    assert found.text.endswith("it exited with status 1 at startup, and nothing started it again.")
    assert found.evidence[0].text == "n1 exited with status 1"


def test_a_supervisor_that_brings_the_caller_back_is_sound_even_if_it_takes_long():
    found = build_report(PLAN, runs(START, Taken(6, BOTH, until=30, calls=16, exits=[EXIT], restart=STARTED)))
    assert not found.findings
    assert {cell.impact for cell in found.matrix} == {"untested"}


def test_a_caller_that_never_connects_is_start_order():
    assert [f.kind for f in findings(START, Taken(failing=BOTH, stuck=BOTH, restart=STARTED))] == [
        "start-order"
    ]


def test_refused_connections_during_a_deployment_are_sound():
    assert not findings(DEPLOY, Taken(failing=BOTH, restart=DRAINED))


def test_jobs_that_a_deployment_loses_are_one_finding():
    (found,) = findings(DEPLOY, Taken(lost={"mailed": 2}, restart=DRAINED))
    assert (found.kind, found.effect) == ("unclean-shutdown", "mailed")


def test_a_deployment_without_an_open_request_closes_only_a_finding_about_jobs():
    (jobs,) = findings(DEPLOY, Taken(lost={"mailed": 2}, restart=DRAINED))
    (requests,) = findings(DEPLOY, Taken(failing=["order"], restart=DRAINED | {"cut_off": [0]}))
    idle = runs(DEPLOY, Taken(restart=DRAINED | {"finished": 0}))
    assert reading.is_finding_fixed(jobs, PLAN, idle)
    assert not reading.is_finding_fixed(requests, PLAN, idle)
    assert reading.is_finding_fixed(requests, PLAN, runs(DEPLOY, Taken(restart=DRAINED)))


def test_a_finding_closes_after_its_step_has_gained_a_question():
    (old,) = build_report(
        shop_plan(), [tried(shop_plan(), "worker", {"worker": Taken(lost={"mailed": 2})}, "1")]
    ).findings
    plan = replace(PLAN, steps=(step("worker", "worker", ["node-killed", "deploy"]),))
    assert reading.is_finding_fixed(
        old, plan, [with_open_jobs(tried(plan, "worker", {}, run)) for run in "234"]
    )


def test_guard_rails_against_restarts_leave_the_other_questions():
    def allow(document):
        if "cold-start" in document["faults"][-1]:
            raise Refused("No restarts.")

    plan = planned(Options(only=("model",)), allow)
    assert [one.key for one in (*plan.steps, *plan.repairs)] == [
        "(calls)",
        "ads -> model",
        "model",
        "model (disk-full)",
        CHECK,
    ]
    assert [gap.reason for gap in plan.not_tested if gap.question == "cold-start"] == ["No restarts."]


def test_the_dependency_of_a_container_gets_the_fault_itself():
    node = replace(service("ads").nodes[0], control="docker", control_params={"container": "ads"})
    caller = replace(service("ads"), nodes=(node,))
    ways = get_question("cold-start").scenarios(Subject(service("model"), Questions(5), True, caller=caller))
    assert {outage.service for outage, _ in ways} == {"model"}


@pytest.mark.parametrize(("key", "action"), [("api -> db (cold-start)", "run"), ("api -> db", "wait")])
def test_only_a_cold_start_lets_the_assessment_restart_a_broken_caller(key, action):
    plan = planned(Options(only=("db", "ads")))
    asked = plan.step(key)
    broken = result(asked, [Taken(failing=BOTH, stuck=BOTH)])
    broken = replace(broken, evidence=(Judgement("recovery", Verdict.VIOLATED, ""),))
    check = replace(result(plan.step(CHECK), []), ending="failed")
    assert course.next_action(plan, [Try(key, "1", broken), Try(CHECK, "2", check)]).kind == action


@pytest.mark.parametrize(("host", "is_asked"), [("127.0.0.", True), ("172.17.0.", False)])
def test_containers_that_are_known_by_their_own_address_are_not_stopped_together(host, is_asked):
    def container(name, number, **more):
        node = {"name": name, "address": f"{host}{number}:80", "driver": {"docker": {"container": name}}}
        return Target.from_dict({"name": name, "kind": "http", "nodes": [node], **more})

    web = container("web", 3, depends_on=["rates"])
    subject = Subject(container("rates", 2), Questions(5.0), at_caller=True, caller=web)
    with (
        nullcontext()
        if is_asked
        else pytest.raises(Refused, match="Can't block the calls from a new process")
    ):
        assert get_question("cold-start").scenarios(subject)[-1][0].kind == "stop"


@pytest.mark.parametrize(("active", "kinds"), [(9, ["leak"]), (0, ["no-reconnect", "start-order"])])
def test_a_pool_that_leaks_in_any_outage_is_no_start_order(active, kinds):
    down = step("api", "cache", ["down"])
    plan = replace(PLAN, steps=(replace(down, key="down"), START))
    error = f"Connection is not available, request timed out (total={active}, active={active})"
    taken = {
        "down": Taken(failing=BOTH, stuck=BOTH),
        START.key: Taken(failing=BOTH, stuck=BOTH, restart=STARTED),
    }
    stuck = [answering(tried(plan, key, taken, key), "first_failure_after", error) for key in taken]
    assert sorted(finding.kind for finding in build_report(plan, stuck).findings) == kinds
