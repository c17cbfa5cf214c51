"""Each finding needs its own evidence. Its twin, which has that evidence, is still reported."""

from dataclasses import replace

import pytest

from engine.assessment import wording
from engine.assessment.plan_parts import CHECK, Try
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.assessment.runs import findings_of
from engine.judge.result import Operations, Outage, Recovery
from engine.judge.result_parts.call_result import CallsOfJourney, CallsUnderFault
from engine.records.verdict import Verdict
from tests.engine.assessment.findings.test_blame import PLAN, marked, run, with_calls
from tests.engine.assessment.findings.test_causes import logged, traceback
from tests.engine.assessment.findings.test_reading import BROWSE, HANG, ORDER, gaps, keys
from tests.engine.assessment.test_course import REFUSED
from tests.engine.assessment.test_recorded import recorded
from tests.support.records.assessed import BOTH, Taken, with_effects
from tests.support.records.ordinary_runs import record
from tests.support.records.traced import FAILED, plan_with_calls, traced_run

STUCK = Taken(failing=ORDER, stuck=ORDER)
STILL_BROKEN = Try(CHECK, "2", REFUSED)


def changed(made, **parts):
    return replace(made, result=replace(made.result, **parts))


def with_logs(made, *texts):
    rows = [row for text in texts for row in logged(text, last_at=60.0, count=50)]
    return changed(made, measurements=made.result.measurements | {"logs": rows})


def test_a_recorded_breaker_that_stays_open_is_a_slow_recovery_and_its_timeout_of_30_s_is_sound():
    found = recorded("breaker")
    assert keys(found) == ["slow-recovery:mirror:origin"]
    assert "an open circuit breaker or a cached error" in found.findings[0].text


@pytest.mark.parametrize(
    ("dependency", "after", "calls", "logs", "kind"),
    [
        pytest.param(
            "db", 0, {"connects_per_pass": True}, [], "slow-recovery", id="a connection for each call"
        ),
        pytest.param("db", 1, {"connects_per_pass": True}, [], "no-reconnect", id="calls that fail"),
        pytest.param("db", 0, {}, [], "no-reconnect", id="one connection"),
        pytest.param("db", 0, {"connections": 9}, [], "no-reconnect", id="it gave up reconnecting"),
        pytest.param("db", 0, {}, ["CircuitBreakerError: open"], "slow-recovery", id="a breaker by its name"),
        pytest.param(
            "db",
            0,
            {},
            ["CircuitBreakerError: open", "OSError: closed"],
            "no-reconnect",
            id="and a broken one",
        ),
        pytest.param("payments", 0, {"connections": 2}, [], "slow-recovery", id="HTTP with keep-alive"),
        pytest.param("payments", 0, {"connections": 1}, ["CannotSendRequest: x"], "no-reconnect", id="stuck"),
    ],
)
def test_a_caller_without_calls_has_a_breaker_only_if_it_can_connect(dependency, after, calls, logs, kind):
    made = run(f"api -> {dependency}#down", STUCK)
    made = with_calls(made, journeys=(CallsOfJourney("order", 1.0, 1.0, after),), **calls)
    made = with_logs(made, *(traceback(7, error) for error in logs))
    assert keys(build_report(PLAN, [made, STILL_BROKEN])) == [f"{kind}:api:{dependency}"]


def test_a_breaker_that_one_failed_call_opens_is_named_and_closes_with_that_call():
    plan = plan_with_calls()
    made = traced_run(plan, {("POST /charges", "request-lost"): [{"first": FAILED, "broken": "requests"}]})
    assert keys(build_report(plan, [made])) == ["no-reconnect:api:payments"]
    silent = CallsUnderFault("f1", "payments", connections=3, journeys=(CallsOfJourney("order", 0, 1, 0),))
    weak = build_report(plan, [changed(made, calls=(silent,))])
    assert keys(weak) == ["slow-recovery:api:payments"]
    assert baseline.compare_with_baseline(build_report(plan, [traced_run(plan)]), weak).fixed == weak.findings


@pytest.mark.parametrize(("timeout", "waiting", "is_found"), [(30.018, 30.4, False), (2.0, 30.4, True)])
def test_a_call_that_has_just_reached_its_timeout_has_one(timeout, waiting, is_found):
    hang = run(HANG, Taken(33, BROWSE, timeout=timeout, waiting=waiting))
    unreachable = run(HANG, Taken(33, BROWSE, waiting=waiting), number="2")
    for tries in ([hang], [hang, unreachable]):
        found = build_report(PLAN, tries)
        assert ("no-timeout" in {each.kind for each in (*found.findings, *found.unconfirmed)}) is is_found


def test_a_recorded_worker_that_exits_has_crashed_and_nothing_else():
    found = recorded("worker-exits")
    assert [(each.kind, each.severity) for each in (*found.findings, *found.unconfirmed)] == [
        ("crash", "critical")
    ]
    assert [cell.lost for cell in found.matrix] == [0]


@pytest.mark.parametrize(("earlier", "expected"), [(40, []), (0, ["no-reconnect:worker:queue"])])
def test_a_worker_has_stopped_only_if_its_other_losses_do_not_explain_the_last_ones(earlier, expected):
    marks = {
        0.5: "",
        **{3.0 + i / 5: "f0" for i in range(earlier)},
        **{10.0 + i / 5: "f0" for i in range(12)},
    }
    made = marked(run("worker -> queue#down"), "lost", marks, last_found_at=9.9, missing_since=12)
    assert [key for key in keys(build_report(PLAN, [made, STILL_BROKEN])) if "reconnect" in key] == expected


@pytest.mark.parametrize(
    ("counts", "reason"),
    [
        ({"lost_without_fault": 9}, "Orders were lost without any fault"),
        ({"still_arriving": True}, "40 of 60 orders were still queued"),
    ],
)
def test_writes_that_no_fault_is_known_to_have_lost_open_no_finding(counts, reason):
    unknown = {"verdict": Verdict.UNKNOWN, "lost": None, "missing": 40, "acknowledged": 60}
    found = build_report(PLAN, [with_effects(run("worker -> queue#down"), "mailed", **unknown, **counts)])
    assert (found.findings, reason in gaps(found)) == ((), True)


@pytest.mark.parametrize(("in_doubt", "expected"), [(True, []), (False, ["no-reconnect:api:db"])])
def test_a_recovery_that_a_busy_host_leaves_in_doubt_opens_no_finding(in_doubt, expected):
    made = run("api -> db#down", STUCK)
    probes = tuple(replace(probe, in_doubt=in_doubt) for probe in made.result.probes)
    assert (
        keys(build_report(PLAN, [changed(made, probes=probes, doubt="this host was overloaded")])) == expected
    )


@pytest.mark.parametrize(("back", "severity"), [(None, "critical"), (5.0, "low")])
def test_the_crash_of_a_child_process_is_critical_if_its_service_stays_down(back, severity):
    made = run("worker -> db#down", Taken(exits=[{"service": "worker", "worker": True, "status": 1}]))
    checks = Recovery("worker", "worker", outages=(Outage(3.2, back, None, 0.2),))
    made = changed(made, probes=(*made.result.probes, checks))
    (found,) = build_report(PLAN, [made, replace(made, run="2")]).findings
    assert (found.kind, found.severity) == ("crash", severity)


@pytest.mark.parametrize(
    ("operations", "key"),
    [
        (None, "lost-effect:queue"),
        (Operations(acknowledged=900, lost=400), "lost-writes:queue:in-failover"),
        (Operations(acknowledged=900, lost=0), "lost-effect:worker:on-error"),
    ],
)
def test_the_last_job_of_a_killed_queue_is_blamed_on_the_worker_only_if_the_queue_forgets_nothing(
    operations, key
):
    plan = replace(PLAN, services=tuple(replace(each, nodes=1) for each in PLAN.services))
    made = marked(
        run("queue", Taken(), operations=operations), "lost", {2.9: "f0"}, acknowledged=125, found=225
    )
    (found,) = build_report(plan, [made]).findings
    assert (found.key, found.text.startswith("1 of 125 orders")) == (key, True)
    assert ("can't tell whether the loss was on the way" in found.text) == (operations is None)
    assert found.fix.startswith("Make the sender wait") == (operations is None)


@pytest.mark.parametrize(("timed_out", "title"), [(1.0, "Slow calls"), (0.5, "Failed calls")])
def test_requests_that_only_waited_are_not_called_failed(timed_out, title):
    made = record("haproxy-kill")
    users = replace(made.result.users, timed_out=round(timed_out * made.result.users.failed))
    assert [each.title for each in findings_of(changed(made, users=users))] == [title]


def test_a_cell_has_the_recovery_of_the_run_that_it_links_to():
    key = "api -> db#down"
    slow, quick = run(key, Taken(6, BOTH, until=36.3)), run(key, Taken(6, BOTH, until=7.6), number="2")
    cell = build_report(PLAN, [slow, quick]).cell("order", "api", "db")
    assert (cell.run, round(cell.recovery_time, 1), cell.recovery) == ("2", 7.6, 1.5)


@pytest.mark.parametrize(("timeout", "label"), [(0.13, "Unaffected"), (2.0, "Slower")])
def test_a_journey_without_a_call_is_slower_only_behind_calls_that_took_long(timeout, label):
    made = run(HANG, Taken(slower=BOTH, timeout=timeout))
    journeys = (replace(j, faults=(replace(j.faults[0], p50=0.9),)) for j in made.result.journeys)
    found = build_report(PLAN, [changed(made, journeys=tuple(journeys))])
    assert wording.cell_label(found.cell("order", "api", "recommendations"), found).text == label


@pytest.mark.parametrize(
    ("tries", "label"),
    [
        ([{}], "Handled"),
        ([{"unverified": "other-traffic"}] * 3, "Not verified"),
        ([{"unverified": "other-traffic"}, {"first": FAILED}], "Clean error"),
        (
            [{"unverified": "other-traffic"}, *[{"unverified": "other-traffic", "missing": ["charged"]}] * 3],
            "Never charged",
        ),
    ],
)
def test_a_fault_that_other_traffic_may_have_taken_was_not_handled(tries, label):
    made = traced_run(plan_with_calls(), {("POST /charges", "request-lost"): tries})
    (cell,) = (each for each in made.result.traced_calls[1].results if each.fault == "request-lost")
    assert (cell.label, cell.level == "doubt") == (label, False)
