"""Partial effects, wrong answers and leaks, each beside the sound behavior that resembles it."""

from dataclasses import replace

import pytest

from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.judge.result_parts.journey_result import FailedRequest
from tests.engine.assessment.test_incidents import DOWN, PLAN, defects, twice
from tests.support.records.assessed import BOTH, Taken, tried

ERRORS, EMPTY = "api -> payments#errors", Taken(emptied=["browse"])


def with_journeys(run, change):
    return replace(run, result=replace(run.result, journeys=tuple(map(change, run.result.journeys))))


def answering(run, key, text, at=12.0):
    answer = {key: FailedRequest(at, "n1", text)}
    return with_journeys(run, lambda j: replace(j, faults=(replace(j.faults[0], **answer),)))


def test_charges_without_orders_are_one_finding_under_all_faults():
    assert [
        (f.key, f.text)
        for f in build_report(PLAN, twice({DOWN: Taken(partial=9), "api": Taken(partial=1)})).defects
    ] == [("partial-effect:api", "9 failed orders were charged, but not stored, while db was down.")]


def test_a_store_that_loses_orders_explains_the_charges_without_one():
    assert list(defects({"queue": Taken(partial=1, lost={"stored": 4})})) == ["lost-writes"]


def test_an_empty_list_is_a_wrong_answer_with_an_example_and_fails_in_the_matrix():
    found = build_report(PLAN, [answering(run, "changed_answer", "[]") for run in twice({DOWN: EMPTY})])
    (finding,), (cell,) = found.defects, (cell for cell in found.matrix if cell.impact == "failed")
    assert (
        finding.text == "30 of 30 successful answers to journey browse had an empty list while db was down."
    )
    assert [(each.type, each.text) for each in finding.evidence] == [("response", "[]")]
    assert (cell.journey, formats.cell_figures(cell)[0]) == ("browse", "30 wrong answers")


@pytest.mark.parametrize("step", ["api -> recommendations#down", "db", "worker -> db#down", ERRORS])
def test_a_fallback_a_restarted_store_and_calls_of_others_give_no_wrong_answer(step):
    assert not defects({step: EMPTY})


def test_a_fallback_behind_an_optional_dependency_is_sound():
    plan = replace(PLAN, services=(replace(PLAN.services[0], optional=("api",)), *PLAN.services[1:]))
    assert not build_report(plan, twice({DOWN: EMPTY})).defects


def test_an_answer_that_is_empty_before_the_faults_of_another_run_is_sound():
    other = with_journeys(tried(PLAN, ERRORS, {}, "0"), lambda j: replace(j, varying_answers={"list": [0]}))
    assert not build_report(PLAN, [other, *twice({DOWN: EMPTY})]).defects


def grown(before, by, state="open", **more):
    return dict.fromkeys(("earlier", "before", "throughout"), before) | {
        "after": before + by,
        state: by,
        **more,
    }


@pytest.mark.parametrize(
    ("step", "connections", "error", "kind", "words"),
    [
        (ERRORS, grown(1, 9), "", "leak", "api took 9 more connections to db while payments answered"),
        (ERRORS, {}, "s3cret: connection pool exhausted", "leak", "with “connection pool exhausted”"),
        (
            DOWN,
            {},
            "Connection is not available, request timed out (total=9, active=9)",
            "leak",
            "all connections",
        ),
        (
            DOWN,
            {},
            "Connection is not available, request timed out (total=0, active=0)",
            "no-reconnect",
            "still",
        ),
        (DOWN, grown(1, 9), "connection already closed", "no-reconnect", "still failed"),
    ],
)
def test_a_service_that_stays_broken_leaks_if_its_pool_is_taken(step, connections, error, kind, words):
    run = tried(PLAN, step, {step: Taken(failing=BOTH, stuck=BOTH, connections=connections)}, "1")
    (finding,) = build_report(PLAN, [answering(run, "first_failure_after", error)]).defects
    assert (finding.kind, finding.service, words in finding.text) == (kind, "api", True)


def test_a_breaker_that_stays_open_beside_a_grown_pool_is_no_leak():
    run = tried(PLAN, ERRORS, {ERRORS: Taken(failing=BOTH, stuck=BOTH, connections=grown(1, 9))}, "1")
    (finding,) = build_report(PLAN, [answering(run, "first_failure_after", "circuit open", at=9.3)]).defects
    assert finding.kind == "no-reconnect"


def leaks(step, *rows, timeout=None):
    runs = [
        tried(PLAN, step, {step: Taken(connections=row, timeout=timeout)}, str(i))
        for i, row in enumerate(rows)
    ]
    found = build_report(PLAN, runs)
    return [finding.key for finding in (*found.defects, *found.unconfirmed)]


@pytest.mark.parametrize("state", ["open", "close_wait", "reset"])
def test_connections_that_grow_with_each_error_leak(state):
    assert leaks(ERRORS, grown(2, 30, state), grown(32, 30, state)) == ["leak:api"]


@pytest.mark.parametrize(
    "rows",
    [
        pytest.param([grown(2, 30), grown(32, 0), grown(32, 0)], id="a pool grows to its size"),
        pytest.param([grown(2, 3), grown(5, 3)], id="idle connections"),
        pytest.param([grown(30, 0, open=30)], id="replaced connections"),
        pytest.param([grown(2, 30), grown(32, 30, throughout=2)], id="a garbage collector closes them"),
        pytest.param(
            [grown(2, 30), *(grown(*sizes, pid=99) for sizes in ((2, 30), (32, 0)))],
            id="it does so after a restart too",
        ),
        pytest.param(
            [grown(39, 0, to="", after=25), grown(0, 30, "reset", to=""), grown(30, 30, "reset", to="")],
            id="dead sockets were collected before",
        ),
        pytest.param([grown(12, 30, earlier=5)], id="each new thread connects"),
        pytest.param(
            [grown(n, 30, threads=64) for n in (0, 30)], id="each thread connects at its first error"
        ),
    ],
)
def test_bounded_connections_are_no_leak(rows):
    assert not leaks(ERRORS, *rows)


def test_a_pool_may_grow_while_requests_wait():
    assert not leaks("api -> payments#slow", grown(2, 30))
    assert not leaks(ERRORS, grown(2, 30), timeout=3.0)
