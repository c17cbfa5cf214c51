"""A finding names the cause that the runs show, and the matrix agrees with it."""

from dataclasses import replace

import pytest

from engine.assessment.plan_parts import CHECK, Try
from engine.assessment.progress import course
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.judge.fault_effects.traffic_signs import host_bans
from engine.judge.headline import reasons
from engine.judge.result import LeaderChange
from engine.judge.result_parts.journey_result import WrongMark
from engine.judge.result_parts.setting_result import SettingValue
from engine.records.verdict import Judgement, Verdict
from tests.engine.assessment.findings.test_evidence import in_psycopg, row
from tests.engine.assessment.findings.test_reading import BROWSE, HANG, ORDER, STORM, gaps, keys
from tests.engine.assessment.test_course import (
    CACHE,
    DB,
    REFUSED,
    RESTART,
    STUCK,
    WORKS,
    driven,
    failing,
    small_plan,
)
from tests.support.records.assessed import BOTH, Taken, assessed, shop_plan, step, tried, with_effects

PLAN = shop_plan()


def run(key, taken=None, plan=PLAN, number="1", **changes):
    """Its first fault begins at 3 s."""
    made = tried(plan, key, {key: taken} if taken else {}, number)
    return replace(made, result=replace(made.result, **changes))


def with_calls(made, **changes):
    return replace(made, result=replace(made.result, calls=(replace(made.result.calls[0], **changes),)))


def marked(made, kind, faults, **changes):
    """`faults` has the id of a fault by the time of each wrong mark."""
    marks = tuple(
        WrongMark(f"cb{at}", kind, at, "", 2 * (kind != "lost"), True, f) for at, f in faults.items()
    )
    fields = {"verdict": Verdict.VIOLATED, "marks": marks, kind: len(marks), "last_found_at": 99.0}
    return with_effects(made, "mailed", **fields | changes)


def stopped(made, fault="f0", at=9.3):
    return marked(made, "lost", {at: fault, at + 0.2: fault}, last_found_at=at - 6.4, missing_since=2)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        (
            {"api -> recommendations#errors": STORM, HANG: Taken(12, BROWSE, timeout=10.0)},
            "hard-dependency retry-storm",
        ),
        (
            {"api -> recommendations#slow": Taken(failing=BROWSE), HANG: Taken(33, BROWSE, waiting=32.8)},
            "hard-dependency no-timeout",
        ),
        (
            {"api -> queue#down": Taken(lost={"mailed": 9}), "queue": Taken(lost={"mailed": 3})},
            "lost-writes lost-effect",
        ),
        (
            dict.fromkeys(["api", "api -> payments#lost-response"], Taken(duplicated={"charged": 2})),
            "duplicate-effect duplicate-effect",
        ),
    ],
)
def test_a_finding_hides_nothing_that_another_fault_showed(changes, expected):
    assert [finding.kind for finding in build_report(*assessed(changes)).defects] == expected.split()


@pytest.mark.parametrize("kind", ["duplicated", "lost"])
@pytest.mark.parametrize(("during", "blamed"), [(0, []), (3, []), (25, ["payments"])])
def test_what_also_happens_without_a_fault_names_no_call(kind, during, blamed):
    marks = {0.5: "", **{3.1 + i / 5: "f0" for i in range(during)}}
    found = build_report(PLAN, [marked(run("api -> payments#errors", Taken()), kind, marks)])
    # A duplicate is there for all to see, while a missing mark may be a mistake of the effect.
    assert [finding.dependency for finding in found.findings] == [*blamed, *[""] * (kind == "duplicated")]
    assert any("without any fault" in said for said in (*gaps(found), *(f.text for f in found.findings)))
    assert found.cell("order", "api", "payments").impact == ("failed" if blamed else "unaffected")


@pytest.mark.parametrize(
    ("store", "times", "key"),
    [
        pytest.param("cache", [2.5, 2.7, 2.9], "lost-writes:cache:in-crash", id="the latest writes"),
        pytest.param("db", [2.5, 2.7, 2.9], "lost-effect:api", id="never seen in a durable store"),
        pytest.param("db", [2.9], "lost-effect:worker:on-error", id="a job on its way to the worker"),
        pytest.param("db", [1.9, 2.1], "lost-effect:worker:on-error", id="the store kept later jobs"),
        pytest.param(
            "db", [3 + i / 5 for i in range(25)], "lost-effect:api:on-error", id="a swallowed error"
        ),
        pytest.param("cache", [2.9], "lost-writes:cache:in-crash", id="one write without a worker"),
        pytest.param(
            "cache", [2.7, 2.9, 3.1], "lost-effect:api:on-error", id="a batch that was written too late"
        ),
        pytest.param(
            "db", [2.5, 2.7, 2.9, 3.1], "lost-effect:worker:on-error", id="jobs from before and after its end"
        ),
        pytest.param(
            "cache", [9.2, 9.4], "lost-effect:api:on-error", id="published before the next subscription"
        ),
    ],
)
def test_a_single_store_is_blamed_only_for_what_it_forgot(store, times, key):
    assert keys(build_report(PLAN, [marked(run(store, Taken()), "lost", dict.fromkeys(times, "f0"))])) == [
        key
    ]


def lost_in_db(errors, plan=PLAN, **effect):
    """The finding for the last three orders before db was killed. The worker has logged so many `errors`."""
    logs = [row(in_psycopg(41), service="worker", count=errors, pattern="")] if errors else []
    killed = run("db", Taken(), measurements={"logs": logs})
    killed = marked(killed, "lost", dict.fromkeys([2.5, 2.7, 2.9], "f0"), store="db", **effect)
    (finding,) = build_report(plan, [killed]).findings
    return finding


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_worker_whose_errors_match_the_loss_is_blamed_and_quoted(nodes):
    plan = replace(PLAN, services=tuple(replace(each, nodes=nodes) for each in PLAN.services))
    finding = lost_in_db(3, plan, vanished=0, usual_delay=0.2)
    assert (finding.key, finding.location) == ("lost-effect:worker:on-error", "shop/prices.py:41")
    assert finding.cause.startswith(
        "worker logged “psycopg.OperationalError: connection refused” or a similar error 3 times"
    )
    assert finding.fix.startswith("Make worker retry a job when its call to db fails")
    assert "pub/sub" not in finding.fix.lower()


@pytest.mark.parametrize("errors", [0, 1])
def test_without_matching_errors_the_loss_lies_between_the_request_and_the_store(errors):
    finding = lost_in_db(errors, vanished=0)
    assert finding.place == "between api and db"
    assert "never seen in db" in finding.text
    assert "Search the logs of api and worker" in finding.fix


def test_an_error_with_a_lost_test_id_blames_the_worker_and_is_quoted_first():
    of_job = row(f"ERROR job cb2.7 failed\n{in_psycopg(9)}", service="worker")
    killed = run(
        "db", Taken(), measurements={"logs": [row(in_psycopg(41), service="worker", count=30), of_job]}
    )
    (finding,) = build_report(PLAN, [marked(killed, "lost", dict.fromkeys([2.5, 2.7, 2.9], "f0"))]).findings
    assert (finding.service, finding.location) == ("worker", "shop/prices.py:9")


def test_a_store_is_blamed_for_writes_that_were_read_there_whatever_the_worker_logs():
    assert lost_in_db(3, vanished=2).key == "lost-writes:db:in-crash"


@pytest.mark.parametrize(("value", "key"), [("off", "lost-writes:db:in-crash"), ("on", "lost-effect:api")])
def test_a_store_may_have_forgotten_its_latest_writes_only_if_its_settings_allow_that(value, key):
    setting = SettingValue(service="", name="synchronous_commit", value=value)
    killed = marked(run("db", Taken(), settings=(setting,)), "lost", dict.fromkeys([2.5, 2.7, 2.9], "f0"))
    assert keys(build_report(PLAN, [killed])) == [key]


def test_a_cluster_is_not_blamed_for_writes_that_began_while_it_had_no_leader():
    killed = marked(run("queue", Taken()), "lost", dict.fromkeys([3.2, 4.0, 5.0], "f0"))
    assert keys(build_report(PLAN, [killed])) == ["lost-effect:api:on-error"]


def test_the_same_loss_in_several_tables_is_one_reason():
    lost = {"stored": 5, "charged": 5, "mailed": 7}
    missed = tuple(Judgement(f"order: effect {name}", Verdict.VIOLATED, name) for name in lost)
    killed = run("db", Taken(lost=lost), verdict=Verdict.VIOLATED, expectations=missed)
    assert reasons(killed.result) == ["stored", "mailed"]


def test_a_store_that_the_journey_needs_is_blamed_also_after_a_slow_kill():
    killed = marked(run("cache", Taken(failing=BOTH)), "lost", dict.fromkeys([2.7, 2.9, 3.1], "f0"))
    assert [finding.key for finding in build_report(PLAN, [killed]).findings if finding.marks] == [
        "lost-writes:cache:in-crash"
    ]


def test_a_single_redis_that_forgot_writes_is_told_to_persist_them():
    (finding,) = build_report(PLAN, [marked(run("cache", Taken()), "lost", {2.9: "f0"})]).findings
    assert "`appendonly yes` and `appendfsync always`" in finding.fix


def test_jobs_that_wait_are_not_lost():
    late = marked(run("worker"), "lost", {4.0: "f0"}, still_arriving=True)
    for tries in (
        [late],
        [stopped(run("worker"))],
        [stopped(run("worker -> queue#down")), Try(CHECK, "2", WORKS)],
    ):
        found = build_report(replace(PLAN, steps=(PLAN.step(tries[0].step),)), tries)
        assert (found.findings, found.verdict) == ((), "unknown")
        assert any("still" in reason for reason in gaps(found))


def test_a_subscriber_that_stops_is_one_finding_and_one_restart():
    def answer(key, result, number):
        return (
            stopped(Try(key, "", result), "f1", 18.3).result if key == DB else failing(1)(key, result, number)
        )

    plan = small_plan(RESTART)
    plan = replace(plan, steps=(*plan.steps, step("db", "db", ["restart"])))
    ran, tries = driven(plan, answer=answer)
    found = build_report(plan, tries)
    assert ran == [DB, CHECK, RESTART, CHECK, CACHE]
    assert [(f.key, f.question) for f in found.findings] == [("no-reconnect:api:db", "hanging")]
    assert not found.cell("order", "api", "db").recovered


def test_a_fault_that_broke_the_application_is_not_repeated_for_a_lesser_finding():
    storm = {key: replace(taken, calls=16) for key, taken in STUCK.items()}
    ran, tries = driven(small_plan(RESTART), storm, failing(1))
    found = build_report(small_plan(RESTART), tries)
    assert ran == [DB, CHECK, RESTART, CHECK, CACHE]
    assert ([f.kind for f in found.unconfirmed], found.complete) == (["retry-storm"], True)


def test_a_step_whose_preparation_breaks_the_application_is_given_up():
    broken = {"now": False}

    def answer(key, result, number):
        broken["now"] = key == CACHE or (broken["now"] and key != RESTART)
        return REFUSED if broken["now"] else result

    ran, tries = driven(small_plan(RESTART), answer=answer)
    assert ran == [DB, *[CACHE, CHECK, RESTART, CHECK] * 2]
    assert not build_report(small_plan(RESTART), tries).findings


def test_a_journey_that_works_after_a_new_login_shows_no_missing_reconnect():
    plan = replace(PLAN, journeys=tuple(replace(journey, logs_in=True) for journey in PLAN.journeys))
    stuck = run("api -> db#down", Taken(failing=BOTH, stuck=BOTH))
    assert keys(build_report(plan, [stuck, Try(CHECK, "2", REFUSED)])) == ["no-reconnect:api:db"]
    found = build_report(plan, [stuck, Try(CHECK, "2", WORKS)])
    assert (found.findings, found.unconfirmed) == ((), ())
    assert gaps(found)[-1].endswith("but worked after a new login")


def test_a_process_that_exited_is_not_told_to_discard_connections():
    exits = {"exits": [{"service": "api", "node": "n1", "at": 3.2, "back_at": None}]}
    (finding,) = build_report(
        PLAN, [run("api -> db#down", Taken(failing=BOTH, stuck=BOTH), measurements=exits)]
    ).findings
    assert finding.text == "api exited while db was down, and nothing started it again."
    assert finding.kind == "crash"


def test_a_failover_gets_the_time_of_its_settings():
    services = tuple(
        replace(s, failover=35.0, failover_setting="down-after-milliseconds") for s in PLAN.services
    )
    plan = replace(PLAN, services=services)

    def found(taken, **changes):
        return build_report(plan, [run("queue", taken, number=number, **changes) for number in "12"]).findings

    assert formats.cell_figures(build_report(plan, [run("queue")]).cell("order", "api", "queue")) == [
        "failover in 3.00 s"
    ]
    assert not found(Taken(30, ORDER))
    (slow,) = found(Taken(34, ORDER, until=31.5))
    assert (slow.kind, slow.class_, slow.fix) == (
        "slow-failover",
        "risk",
        "Check whether down-after-milliseconds can be lower, or accept the outage.",
    )
    assert [(f.kind, f.class_) for f in found(Taken(50, ORDER))] == [("single-point", "defect")]
    (ignored,) = found(Taken(50, ORDER), leader_changes=(LeaderChange(3.0, 34.0, "n1", "n2"),))
    assert "follow a failover" in ignored.fix


@pytest.mark.parametrize(
    ("key", "column"),
    [
        ("worker -> queue#down", "worker queue"),
        ("queue", "api queue"),
        ("queue", "worker queue"),
        ("worker", "worker worker"),
    ],
)
def test_the_matrix_counts_effects_also_after_a_repeat_without_losses(key, column):
    found = build_report(PLAN, [run(key, Taken(lost={"mailed": 2})), run(key, Taken(), number="2")])
    cell = found.cell("order", *column.split())
    assert (cell.impact, cell.run, formats.cell_figures(cell)[0]) == ("failed", "1", "2 lost")
    assert found.cell("browse", *column.split()).impact != "failed"


def test_runs_that_disagree_give_a_range():
    key = "api -> recommendations#errors"
    found = build_report(PLAN, [run(key, STORM), run(key, replace(STORM, calls=10.4), number="2")])
    assert found.findings[0].text.startswith("api made 10 to 16 calls")
    assert formats.cell_figures(found.cell("browse", "api", "recommendations")) == ["10 to 16 calls"]


@pytest.mark.parametrize(
    ("calls", "figure", "gap"),
    [
        ({"gave_up": 3, "gave_up_after": 2.0, "read_timeout": 2.0}, "read timeout 2.00 s", ""),
        (
            {"gave_up": 3, "gave_up_after": 1.0, "connect_timeout": 1.0},
            "connect timeout 1.00 s",
            "gave up connecting",
        ),
        ({"died": 3, "died_after": 4.0}, "waited > 4.00 s", "a process of api ended"),
        ({"canceled": 3, "waiting_for": 2.0}, "waited > 2.00 s", "Add a journey that needs recommendations"),
    ],
)
def test_only_a_call_that_was_given_up_after_it_connected_shows_a_read_timeout(calls, figure, gap):
    found = build_report(replace(PLAN, steps=(PLAN.step(HANG),)), [with_calls(run(HANG, Taken()), **calls)])
    assert formats.cell_figures(found.cell("browse", "api", "recommendations")) == [figure, "1 call"]
    assert [gap in reason for reason in gaps(found)] == [True] * bool(gap)


def test_a_supervisor_that_kills_the_waiting_process_is_no_timeout():
    killed = with_calls(run(HANG, Taken(33, BROWSE, waiting=29.5)), waiting_for=3.0, died=1, died_after=29.5)
    (finding,) = build_report(PLAN, [killed]).findings
    assert finding.text == "api waited more than 29 s for recommendations, until its process ended."


def test_a_dependency_that_was_hardly_hit_is_not_called_optional():
    seldom = with_calls(run("api -> cache#down"), calls=1, usual_calls_per_pass=0.0)
    found = build_report(replace(PLAN, steps=(PLAN.step(seldom.step),)), [seldom])
    assert found.verdict == "unknown"
    assert {cell.impact for cell in found.matrix} == {"untested"}
    assert {arrow.measured for arrow in found.arrows} == {""}
    assert gaps(found)[-1] == "The fault hit fewer than 3 calls"


def test_a_blocked_host_ends_the_assessment_and_is_no_finding():
    ban = Judgement(host_bans.NAME, Verdict.VIOLATED, "Flush the host cache")
    ran, tries = driven(
        plan := small_plan(RESTART), STUCK, lambda _, result, n: replace(result, expectations=(ban,))
    )
    assert (ran, build_report(plan, tries).verdict) == ([DB], "unknown")
    assert course.next_action(plan, tries).text == "Flush the host cache. Then assess again."


def test_a_process_that_the_next_run_starts_has_not_recovered_by_itself():
    exits = {"exits": [{"service": "api", "node": "n1", "at": 12.2, "back_at": None}]}
    ran, tries = driven(
        small_plan(), STUCK, lambda _, result, n: result if n else replace(result, measurements=exits)
    )
    assert (ran, keys(build_report(small_plan(), tries))) == ([DB, CHECK, CACHE], ["crash:api:db"])
