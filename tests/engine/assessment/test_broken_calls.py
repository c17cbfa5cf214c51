"""What the questions idle-reset, half-open, throttled and dns find, and what is sound under them."""

from dataclasses import replace

import pytest

from engine.assessment.progress import course
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.judge.result_parts.call_result import DeadConnections
from engine.judge.result_parts.journey_result import OwnLoad
from engine.target import Node
from tests.support.records.applications import planned
from tests.support.records.assessed import BOTH, Taken, assessed, shop_plan, step

WAITING = Taken(33, BOTH, 0.01, waiting=32.8, dead=DeadConnections(2, kept_for=32.8))


def ask(dependency, taken):
    plan = replace(shop_plan(), steps=(step("api", dependency, list(taken)),))
    return assessed({plan.steps[0].only([name]).key: each for name, each in taken.items()}, plan)


def texts(plan, tries):
    return [f"{finding.kind}: {finding.text}" for finding in build_report(plan, tries).findings]


def test_one_failed_request_after_an_idle_reset_counts_if_a_second_run_agrees():
    plan, tries = ask("db", {"idle-reset": Taken(6, ["order"], until=0.2, blind=True, connections_hit=1)})
    assert not texts(plan, tries[:1])
    assert texts(plan, tries) == [
        "stale-connection: 1 request failed after db was back, on connections that broke while idle."
    ]


@pytest.mark.parametrize(
    ("question", "taken", "said"),
    [
        ("idle-reset", Taken(6, ["only the health page"], until=0.4), "1 health check failed"),
        ("half-open", WAITING, "waited on a dead connection to payments for 32 s"),
        ("half-open", Taken(33, BOTH, dead=DeadConnections(1, kept_for=32, reused_for=32)), "kept using"),
        ("half-open", Taken(33, dead=DeadConnections(1, listened_for=33)), "missed messages"),
        ("throttled", Taken(calls=8), "ignoring Retry-After"),
    ],
)
def test_a_weak_caller_has_one_finding(question, taken, said):
    (text,) = texts(*ask("payments", {question: taken}))
    assert said in text


@pytest.mark.parametrize(
    ("dependency", "question", "taken"),
    [
        pytest.param(
            "cache", "half-open", Taken(3, BOTH, dead=DeadConnections(30, 9, 2.0, 1.9)), id="one timeout each"
        ),
        pytest.param(
            "cache", "half-open", Taken(33, dead=DeadConnections(1, 0, None, 32, 32)), id="fallback"
        ),
        pytest.param("db", "idle-reset", Taken(6, BOTH, until=3, connections_hit=1), id="late reconnect"),
        pytest.param("db", "idle-reset", Taken(hit_nothing=True), id="no pool to reset"),
        pytest.param("db", "half-open", Taken(hit_nothing=True), id="no pool to silence"),
        pytest.param("cache", "dns", Taken(2, BOTH, hit_nothing=True), id="no lookup"),
        pytest.param("payments", "throttled", Taken(10, calls=8, timeout=7.1), id="waits as told"),
        pytest.param("payments", "errors", Taken(3, BOTH, blind=True), id="cached health"),
    ],
)
def test_a_sound_caller_is_done_after_one_run(dependency, question, taken):
    plan, tries = ask(dependency, {question: taken})
    assert not texts(plan, tries)
    assert course.next_action(plan, tries[:1]).kind == course.DONE
    assert build_report(plan, tries[:1]).complete


def test_a_checked_pool_closes_its_finding_although_it_waits_on_silent_connections():
    reset = Taken(6, ["order"], until=0.2, blind=True, connections_hit=1)
    weak = build_report(*ask("db", {"idle-reset": reset, "half-open": WAITING}))
    fixed = build_report(*ask("db", {"idle-reset": Taken(6), "half-open": WAITING}))
    compared = baseline.compare_with_baseline(fixed, weak)
    assert [each.key for each in compared.fixed] == ["stale-connection:api:db:after-reset"]
    assert [(each.key, each.new) for each in compared.findings] == [
        ("stale-connection:api:db:after-silence", False)
    ]
    of_release = replace(weak, findings=(replace(weak.findings[0], key="stale-connection:api:db"),))
    assert not any(each.new for each in baseline.compare_with_baseline(weak, of_release).findings)


def test_no_step_asks_to_confirm_stale_connections_after_that_question_was_asked():
    plan = replace(shop_plan(), steps=(step("api", "db", ["idle-reset"]), step("db", "db", ["node-killed"])))
    load = OwnLoad(reset=("db",), failed_after_reset=8)
    tries = [replace(one, result=replace(one.result, own_load=load)) for one in assessed({}, plan)[1]]
    assert [gap.reason for gap in build_report(plan, tries).not_tested if gap.question == "idle-reset"] == []


def test_an_endless_wait_that_a_hang_shows_too_is_a_missing_timeout():
    (text,) = texts(*ask("db", {"half-open": WAITING, "hanging": Taken(33, BOTH, waiting=32.8)}))
    assert text.startswith("no-timeout")


def test_a_name_that_two_dependencies_share_is_left_alone():
    plan = planned(
        api={"depends_on": ("db", "store.test:80")}, db={"nodes": (Node("db1", "store.test:5432"),)}
    )
    assert not any("dns" in each.asked for each in plan.steps)
    assert any("shares its host name" in gap.reason for gap in plan.not_tested)


@pytest.mark.parametrize(
    ("client", "fix"),
    [("grpc-go", "WithKeepaliveParams"), ("python-requests", "TCP_USER_TIMEOUT")],
)
def test_a_silent_connection_gets_the_fix_of_its_library_only_if_that_sends_pings(client, fix):
    plan, tries = ask("payments", {"half-open": WAITING})
    plan = replace(plan, services=tuple(replace(each, kind="tcp") for each in plan.services))
    calls = tuple(replace(each, client=client) for each in tries[0].result.calls)
    (finding,) = build_report(
        plan, [replace(tries[0], result=replace(tries[0].result, calls=calls))]
    ).findings
    assert fix in finding.fix
