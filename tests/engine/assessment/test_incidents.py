"""Crashes, slow recoveries and cascades, each beside the sound behavior that resembles it."""

from dataclasses import replace

import pytest

from engine.assessment.reports.reporting import build_report
from engine.judge.result import Outage, Recovery
from tests.support.records.assessed import BOTH, Taken, shop_plan, tried

PLAN = shop_plan()
DOWN, SLOW, HANG = "api -> db#down", "api -> db#slow", "api -> recommendations#hanging"
FAILED = {"status": 1, "how": "exited with status 1"}
WATCHDOG = "api waited {} for recommendations, until a watchdog killed its worker."


def twice(changes):
    return [tried(PLAN, key, changes, f"{key}{n}") for key in changes for n in range(2)]


def defects(changes):
    return {finding.kind: finding.text for finding in build_report(PLAN, twice(changes)).defects}


def test_a_crash_loop_under_a_supervisor_is_one_crash_and_hides_its_symptoms():
    exits = [{**FAILED, "at": at, "back_at": at + 1} for at in (0.2, 2, 4)]
    assert defects({"api -> cache#down": Taken(6, BOTH, until=25, exits=exits)}) == {
        "crash": "api exited with status 1 while cache was down (3 exits in all)."
    }


@pytest.mark.parametrize(
    "exit",
    [{**FAILED, "worker": True}, {"status": 0, "back_at": 1}, {"signal": "SIGKILL", "at": 4, "back_at": 5}],
)
def test_a_worker_that_fails_and_a_process_that_gives_up_have_crashed(exit):
    assert list(defects({DOWN: Taken(failing=BOTH, exits=[exit])})) == ["crash"]


@pytest.mark.parametrize(
    "changes",
    [
        {DOWN: Taken(exits=[{"worker": True, "status": 0}])},
        {DOWN: Taken(exits=[{"worker": True, "signal": "SIGTERM"}])},
        {DOWN: Taken(exits=[{"worker": True, "status": 155, "at": at} for at in (-1, 1)])},
        {DOWN: Taken(exits=[{"status": 0, "at": 4, "back_at": 5}])},
        {key: Taken(exits=[{"status": 0, "back_at": 1}]) for key in (SLOW, DOWN)},
        {DOWN: Taken(exits=[{"signal": "SIGKILL", "back_at": 1, "caused": True}])},
    ],
)
def test_workers_that_are_recycled_without_a_fault_too_are_sound(changes):
    assert defects(changes) == {}


def test_a_worker_that_is_killed_for_waiting_has_no_timeout():
    killed = {"worker": True, "signal": "SIGABRT", "at": 30.5}
    assert list(defects({HANG: Taken(33, ["browse"], waiting=32.8, exits=[killed])})) == ["no-timeout"]


@pytest.mark.parametrize(("at", "kind"), [(30.5, "no-timeout"), (2, "crash")])
def test_a_worker_that_is_killed_late_in_a_hang_has_no_timeout_also_if_its_wait_was_not_seen(at, kind):
    killed = {"worker": True, "signal": "SIGKILL", "at": at}
    assert list(defects({HANG: Taken(33, ["browse"], exits=[killed])})) == [kind]


@pytest.mark.parametrize(
    ("exit", "waited", "expected"),
    [
        ({"signal": "SIGKILL"}, 6.1, {"no-timeout": WATCHDOG.format("6.10 s")}),
        ({"signal": "SIGKILL"}, None, {"no-timeout": WATCHDOG.format("up to 6.50 s")}),
        (FAILED, 6.1, {"crash": "A worker of api exited with status 1 while recommendations hung (5 exits in all)."}),
    ],
)  # fmt: skip
def test_workers_that_end_all_through_a_hang_have_not_waited_for_all_of_it(exit, waited, expected):
    exits = [{**exit, "worker": True, "at": at + 0.5} for at in range(6, 33, 6)]
    found = defects({HANG: Taken(33, ["browse"], exits=exits, died_after=waited)})
    assert {kind: text.replace("\xa0", " ") for kind, text in found.items()} == expected


@pytest.mark.parametrize(
    ("exit", "failing", "severity"),
    [
        ({"worker": True}, (), "low"),
        ({"worker": True}, BOTH, "medium"),
        ({"back_at": 1}, (), "medium"),
        ({"back_at": 1}, BOTH, "critical"),
        ({}, (), "critical"),
    ],
)
def test_the_severity_of_a_crash_follows_its_harm(exit, failing, severity):
    (found,) = build_report(PLAN, twice({DOWN: Taken(failing=failing, exits=[FAILED | exit])})).defects
    assert (found.kind, found.severity) == ("crash", severity)


def test_a_caller_is_not_blamed_for_a_dependency_of_which_only_the_port_is_checked():
    services = tuple(replace(each, port_only=each.name == "db") for each in PLAN.services)
    found = build_report(replace(PLAN, services=services), twice({"db": Taken(6, BOTH, until=34)}))
    assert found.defects == []
    assert "Recovery: db may have opened its port before it could answer" in [
        g.reason for g in found.not_tested
    ]


def test_a_cached_error_is_a_slow_recovery_and_a_breaker_that_tries_again_within_seconds_is_sound():
    assert defects({DOWN: Taken(6, ["order"], until=34.1)}) == {
        "slow-recovery": "Journey order still failed for 28.0 s after db was back."
    }
    assert defects({DOWN: Taken(6, ["order"], until=16)}) == {}


def test_a_caller_is_not_blamed_for_a_dependency_that_starts_slowly():
    tries = twice({"db": Taken(6, BOTH, until=34)})
    assert [finding.kind for finding in build_report(PLAN, tries).defects] == ["slow-recovery"]
    starting = Recovery("", "postgres", outages=(Outage(3.0, 36.0, 33.0, 0.2),))
    tries = [replace(t, result=replace(t.result, probes=(*t.result.probes, starting))) for t in tries]
    assert build_report(PLAN, tries).defects == []


def test_clogged_threads_are_a_cascade_and_no_hard_dependency():
    found = defects({HANG: Taken(33, BOTH, waiting=32.8, calls=0.1)})
    assert list(found) == ["cascade", "no-timeout"]
    assert (
        found["cascade"]
        == "165 of 165 requests of journey order failed while recommendations hung, which it never calls."
    )


def test_a_journey_that_also_fails_without_waiting_needs_the_dependency():
    assert (
        defects(
            {
                f"api -> payments#{name}": Taken(failing=BOTH, timeout=2.0, calls=0.2)
                for name in ("hanging", "down")
            }
        )
        == {}
    )


@pytest.mark.parametrize(("back_at", "kinds"), [(0.5, []), (6.1, ["crash"])])
def test_a_container_that_only_the_rollback_started_again_needs_no_second_run(back_at, kinds):
    run = tried(PLAN, DOWN, {DOWN: Taken(failing=BOTH, exits=[{"back_at": back_at}])}, "1")
    assert [finding.kind for finding in build_report(PLAN, [run]).defects] == kinds


def test_a_journey_that_calls_only_at_a_cache_miss_is_no_cascade():
    assert defects({"api -> payments#hanging": Taken(failing=BOTH, timeout=2.0, calls=1.4)}) == {}
