"""Dependencies that stay up and refuse: what is planned, and what the runs show."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from engine.assessment.reports.reporting import build_report
from engine.assessment.rules import stale_primary
from engine.judge.result_parts.journey_result import FailedRequest
from tests.engine.assessment.findings.test_causes import logged, traceback
from tests.support.records.applications import ORDER, planned, service
from tests.support.records.assessed import BOTH, Taken, shop_plan, step, tried, with_effects

STORED = {"name": "stored", "service": "db", "sql": 'select ref FROM "Shop".orders where paid'}
READ_BACK = [*ORDER["steps"], {"get": "/orders", "contains": "{mark}"}]
STUCK = Taken(19.0, ["order"])


def outcome(caller, dependency, question, taken, figures=(), plan=None, change=lambda run: run):
    """The findings as `kind class service`, and the state of each kind, after two equal runs."""
    asked = step(caller, dependency, [question])
    longest = max(taken.duration, STUCK.duration)  # a shorter fault had its answer
    fault = {**asked.document["faults"][0], "for": f"{longest}s", "until": "3 passes"}
    asked = replace(asked, document={**asked.document, "faults": [fault]})
    plan = replace(plan or shop_plan(), steps=(asked,))
    run = change(tried(plan, asked.key, {asked.only([question]).key: taken}, "1"))
    measurements = run.result.measurements | {"figures": [{"fault": "f0", **dict(figures)}]}
    runs = [replace(run, run=id, result=replace(run.result, measurements=measurements)) for id in "12"]
    whole = build_report(plan, runs)
    found = [f"{each.kind} {each.class_} {each.service}" for each in whole.findings]
    return found, {each.kind: each.state for each in whole.kinds}


def shop_with(**db):
    plan = shop_plan()
    return replace(plan, services=tuple(replace(s, **db) if s.name == "db" else s for s in plan.services))


@pytest.mark.parametrize(("has_driver", "level"), [(False, "defect"), (True, "risk")])
def test_connections_that_stay_read_only_are_a_defect_where_a_failover_can_happen(has_driver, level):
    found, _ = outcome("api", "db", "read-only", STUCK, {"kept": 2}, shop_with(has_driver=has_driver))
    assert found == [f"stale-primary {level} api"]


@pytest.mark.parametrize(
    ("exits", "reason"),
    [
        ([], "No write of api met a read-only connection to db"),
        ([{"at": 0.1, "back_at": 1.0, "status": 1}], "api exited before the fault could hit a call"),
    ],
)
def test_a_fault_that_hit_no_write_does_not_say_that_the_caller_sends_none(exits, reason):
    asked = step("api", "db", ["read-only"])
    plan = replace(shop_plan(), steps=(asked,))
    taken = Taken(hit_nothing=True, exits=exits)
    whole = build_report(plan, [tried(plan, asked.key, {asked.only(["read-only"]).key: taken}, "1")])
    assert [gap.reason.rstrip(".") for gap in whole.not_tested if gap.question == "read-only"] == [reason]


@pytest.mark.parametrize(("kept", "state"), [(0, "clear"), (1, "not-tested")])
def test_errors_while_the_store_is_read_only_are_expected(kept, state):
    found, states = outcome("api", "db", "read-only", Taken(4.0, ["order"], until=2.0), {"kept": kept})
    assert (found, states["stale-primary"]) == ([], state)


@pytest.mark.parametrize(
    ("taken", "lookups", "state"),
    [
        (Taken(37.0, BOTH), 0, "found"),
        (Taken(37.0), 0, "found"),  # a fallback hides the refused calls
        (Taken(33.0, BOTH, until=30.0), 1, "clear"),
        (Taken(20.0, BOTH), 0, "not-tested"),
    ],
)
def test_an_address_may_be_kept_for_as_long_as_the_jvm_does(taken, lookups, state):
    found, states = outcome("api", "db", "moved", taken, {"lookups": lookups})
    assert (found, states["stale-address"]) == (["stale-address defect api"] * (state == "found"), state)


@pytest.mark.parametrize(
    ("request_line", "state"), [("GET /orders", "found"), ("POST /orders", "not-tested"), ("", "clear")]
)
def test_only_a_failed_read_is_stale(request_line, state):
    def fail_at(run):
        failure = FailedRequest(3.1, "n1", f"{request_line}\n404", "") if request_line else None
        journeys = [
            replace(j, faults=(replace(j.faults[0], first_failure=failure),)) for j in run.result.journeys
        ]
        return replace(run, result=replace(run.result, journeys=tuple(journeys)))

    plan = shop_plan()
    plan = replace(plan, journeys=tuple(replace(j, reads_back=j.name == "order") for j in plan.journeys))
    taken = Taken(failing=["order"] * bool(request_line))
    found, states = outcome("db", "db", "replica-lag", taken, plan=plan, change=fail_at)
    assert (len(found), states["stale-read"]) == (state == "found", state)


def test_a_full_disk_that_destroys_earlier_writes_is_named():
    taken = Taken(failing=["order"], lost={"stored": 5})
    found, _ = outcome(
        "api", "api", "disk-full", taken, change=lambda run: with_effects(run, "stored", vanished=5)
    )
    assert found == ["lost-writes defect api"]


def test_a_full_disk_that_met_no_write_clears_nothing():
    _, states = outcome("api", "api", "disk-full", Taken(hit_nothing=True))
    assert states["lost-writes"] == "not-tested"


@pytest.mark.parametrize(
    ("exit", "kind"),
    [
        ({"at": 4.0, "back_at": 5.0, "signal": "SIGTERM"}, "liveness-restart"),
        ({"at": 4.0, "back_at": 5.0, "status": 1}, "crash"),
        ({"at": 0.2, "back_at": 1.0, "signal": "SIGKILL"}, "crash"),
    ],
)
def test_a_supervisor_stops_a_service_only_after_its_health_check_has_failed(exit, kind):
    def without_pods(run):
        run.result.measurements["events"].clear()
        return run

    found, _ = outcome("api", "db", "down", Taken(10.0, BOTH, exits=[exit]), change=without_pods)
    assert found == [f"{kind} defect api"]


def test_a_supervised_service_that_hangs_in_its_shutdown_has_not_crashed():
    plan = shop_plan()
    restarts = [{"at": at, "back_at": at + 1, "status": 0} for at in (4.0, 8.0)]
    changes = {
        "api -> db#down": Taken(10.0, BOTH, exits=restarts),
        "db": Taken(9.0, BOTH, stuck=BOTH, exits=[{"at": 7.0}]),
    }
    runs = [tried(plan, key, changes, key) for key in changes]
    for run in runs:
        run.result.measurements["events"].clear()
    (found,) = build_report(plan, runs).defects
    assert found.text.startswith("The supervisor of api restarted it 2 times while db was down")


@pytest.mark.parametrize(("nodes", "kind"), [(2, "stale-primary"), (1, "no-reconnect")])
def test_any_failover_shows_writes_that_stay_on_the_old_leader(nodes, kind):
    def log(run):
        error = traceback(27, "OSError: cannot execute INSERT in a read-only transaction")
        run.result.measurements["logs"] = logged(error, count=90, last_at=69.0)
        return run

    taken = Taken(failing=BOTH, stuck=BOTH)
    found, _ = outcome("db", "db", "restart", taken, plan=shop_with(nodes=nodes), change=log)
    assert [each for each in found if "defect" in each] == [f"{kind} defect api"]


def plan_of(optional=("ads",), **journey):
    return planned(
        api={"optional": optional, "journeys": service("api", journeys=[ORDER | journey]).journeys}
    )


def test_the_table_of_an_effect_is_locked_and_the_plan_says_whom_that_hits():
    locked = plan_of(effects=[STORED]).step("db#locked")
    assert locked.document["faults"][0]["lock-table"] == {"nodes": "all", "table": '"Shop".orders'}
    assert locked.warning == "Locks db. The writes of all clients are blocked during the fault."


def test_replicas_lag_only_for_a_journey_that_reads_its_write():
    gaps = {(gap.dependency, gap.question): gap.reason for gap in plan_of().not_tested}
    assert (
        gaps["queue", "replica-lag"]
        == "No journey reads what it has just written, so stale reads can't be detected."
    )
    assert "replica-lag" in plan_of(steps=READ_BACK).step("queue").asked


def test_an_optional_store_is_neither_locked_nor_made_read_only():
    def asked(**changes):
        steps = plan_of(effects=[STORED], **changes).steps
        return {name for step in steps if step.dependency == "db" for name in step.asked} & {
            "locked",
            "read-only",
        }

    assert (asked(), asked(optional=("ads", "db"))) == ({"locked", "read-only"}, set())


def test_a_journey_that_only_reads_changes_no_store():
    plan = plan_of(steps=[{"get": "/"}], effects=[])
    assert not [step.key for step in plan.steps if step.changes or "read-only" in step.asked]


@pytest.mark.parametrize(("kind", "error"), [("postgres", "SQLSTATE 25006"), ("redis", "READONLY")])
def test_the_fix_for_a_stale_primary_names_only_the_error_of_its_store(kind, error):
    observation = SimpleNamespace(plan=shop_with(kind=kind), dependency="db")
    assert f"is refused as read-only, with {error}. Limit" in stale_primary._fix(observation, "api")
