"""The four checks on single calls, the findings that they make, and what closes these."""

from dataclasses import replace

import pytest

from engine.assessment import Options, wording
from engine.assessment.commands import verification
from engine.assessment.plan_parts import EACH_CALL
from engine.assessment.progress import course
from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading
from engine.errors import BadInput
from engine.judge.calls.call_table import without_call_names
from engine.judge.result_parts.journey_result import FailedRequest
from engine.records.verdict import Verdict
from tests.engine.assessment.findings.test_causes import logged, traceback
from tests.support.records.applications import planned
from tests.support.records.assessed import BOTH, Taken, tried
from tests.support.records.traced import CALLS, FAILED, GOOD, plan_with_calls, traced_run

PLAN = plan_with_calls()
LOST = "POST /charges", "response-lost"
TWICE = {"repeated": {"charged": 2}}
MAIL = (CALLS[0], ("payments", "DATA", "smtp"))
ENDLESS, LONG = Taken(33, ["order"], waiting=32.0), Taken(25, ["order"], timeout=20.0)


def findings(cells, **more):
    found = build_report(PLAN, [traced_run(PLAN, cells, **more)]).findings
    return [(finding.kind, finding.class_) for finding in found]


def read_back(whole):
    return baseline.parse_baseline(formats.as_json(whole).encode())


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        (TWICE, ("duplicate-effect", "defect")),
        ({"missing": ["charged"]}, ("lost-effect", "defect")),
        ({"first": GOOD | {"loss": "list"}}, ("wrong-answer", "defect")),
        ({"first": FAILED, "alone": {"charged": "stored"}}, ("partial-effect", "defect")),
        ({"first": FAILED, "again": FAILED, "missing": ["mailed"]}, ("retry-refused", "defect")),
        ({"first": GOOD | {"blame": "status 401"}}, ("wrong-status", "defect")),
        ({"first": FAILED, "again": GOOD, **TWICE}, ("duplicate-effect", "risk")),
        ({"first": FAILED, "again": GOOD, "has_key": True, **TWICE}, ("duplicate-effect", "defect")),
        ({"first": FAILED, "again": GOOD}, None),
        ({"first": FAILED, "again": FAILED, "present": ["stored"]}, None),
        ({"first": FAILED, "again": FAILED, "has_effects": False}, None),
        ({"missing": ["charged"], "is_settled": False}, None),
        ({"is_hit": False, **TWICE}, None),
    ],
)
def test_three_tries_that_agree_make_a_finding(changes, expected):
    assert findings({LOST: [changes] * 3}) == ([expected] if expected else [])


def test_without_an_effect_a_retry_must_be_accepted_if_a_write_never_arrived():
    refused = [{"first": FAILED, "again": FAILED, "has_effects": False}] * 3
    assert findings({("POST /charges", "request-lost"): refused}) == [("retry-refused", "defect")]


def test_tries_that_disagree_are_neither_a_finding_nor_clear():
    whole = build_report(PLAN, [traced_run(PLAN, {LOST: [TWICE, TWICE, {}]})])
    assert not whole.findings
    assert "Only some attempts showed duplicate-effect, on POST /charges" in [
        gap.reason for gap in whole.not_tested
    ]
    assert not any(
        "duplicate-effect" in each.kinds for each in whole.cleared if each.dependency == "payments"
    )


@pytest.mark.parametrize(("copies", "times", "level"), [(2, 1, "risk"), (3, 5, "risk"), (6, 5, "defect")])
def test_a_mail_in_doubt_may_be_repeated_but_not_without_end(copies, times, level):
    tries = [{"repeated": {"mailed": copies}, "times": times}] * 3
    assert findings({("DATA", "response-lost"): tries}, calls=MAIL) == [("duplicate-effect", level)]


@pytest.mark.parametrize(
    ("broken", "exits", "kind"),
    [
        ("requests", [], "no-reconnect"),
        ("background", [], "background-stopped"),
        ("requests", [{"at": 6.0, "status": 1, "how": "exited with status 1"}], "crash"),
        ("background", [{"at": 6.0, "status": 1, "how": "exited with status 1"}], "crash"),
    ],
)
def test_an_application_that_stays_broken_needs_no_second_try(broken, exits, kind):
    assert findings({LOST: [{"broken": broken, "outage": 60.0}]}, exits=exits) == [(kind, "defect")]


def test_an_exit_explains_a_wait_that_the_time_limit_ended():
    cut = {LOST: [{"is_cut_short": True}]}
    assert findings(cut, exits=[{"at": 6.0, "status": 1, "how": "exited"}]) == [("crash", "defect")]
    assert not findings(cut)
    assert any(
        "could not be verified" in gap.reason
        for gap in build_report(PLAN, [traced_run(PLAN, cut)]).not_tested
    )


@pytest.mark.parametrize(("back_at", "expected"), [(None, [("crash", "app.py:17")]), (99.0, [])])
def test_a_slow_shutdown_belongs_to_the_last_call_that_was_hit(back_at, expected):
    cells = traced_run(PLAN).result.traced_calls
    end = max(each.ended for row in cells for each in row.results)
    run = traced_run(PLAN, exits=[{"at": end + 4, "status": 1, "back_at": back_at}])
    run.result.measurements["logs"] = logged(traceback(17, "OSError: reset"), at=end + 1, last_at=end + 1)
    assert [(each.kind, each.location) for each in build_report(PLAN, [run]).findings] == expected


def test_a_traceback_that_was_read_after_its_try_is_neither_quoted_nor_denied():
    run = traced_run(PLAN, {LOST: [{"missing": ["charged"]}] * 3})
    run.result.measurements["logs"] = logged(traceback(17, "OSError: reset"), at=99.0, last_at=99.0)
    (found,) = build_report(PLAN, [run]).findings
    assert (found.location, "unclear which belongs to this call" in found.missing) == (None, True)


def test_an_exit_outside_of_all_tries_leaves_crash_open():
    whole = build_report(PLAN, [traced_run(PLAN, exits=[{"at": 900.0, "status": 1}])])
    assert {each.kind: each.state for each in whole.kinds}["crash"] == "not-tested"
    assert any("api exited" in gap.reason for gap in whole.not_tested)


def test_a_recycled_worker_is_no_crash():
    exits = [{"at": at, "status": 0, "worker": True} for at in (6.0, 7.0, 8.0)]
    assert not findings({LOST: [{}] * 3}, exits=exits)


@pytest.mark.parametrize(
    ("effect", "words"), [("stored in db", "was stored in db"), ("ledger", "was in ledger")]
)
def test_any_name_of_an_effect_fits_the_sentence(effect, words):
    (found,) = build_report(PLAN, [traced_run(PLAN, {LOST: [{"repeated": {effect: 2}}] * 3})]).findings
    assert f"{words} twice when" in found.text


def test_a_finding_names_its_call_and_clear_names_what_it_covers():
    whole = build_report(PLAN, [traced_run(PLAN, {LOST: [TWICE] * 3})])
    (found,) = whole.findings
    assert (found.key, found.call) == ("duplicate-effect:api:payments", "POST /charges")
    assert found.text == (
        "One request of journey order was charged twice when the response of payments to POST /charges was lost "
        "(3 of 3 tries)."
    )
    scopes = {each.kind: each.scope for each in whole.kinds}
    assert scopes["wrong-status"] == "on each of 2 calls"
    assert scopes["lost-effect"].startswith("for the effects ")
    assert "! Charged twice" in formats.text(whole)
    assert all(cell.service != cell.dependency for cell in whole.matrix)


@pytest.mark.parametrize(
    ("cells", "steady", "is_asked"),
    [({}, True, False), ({}, False, True), ({LOST: []}, True, True), ({LOST: [TWICE, {}]}, True, True)],
)
def test_lost_response_is_asked_only_where_the_table_cannot_stand_in(cells, steady, is_asked):
    plan = replace(PLAN, steps=(PLAN.steps[0], PLAN.step("api -> payments")))
    upcoming = course.next_action(plan, [traced_run(plan, cells, steady=steady)]).step
    assert ("lost-response" in upcoming.asked) is is_asked


def test_an_assessment_is_complete_without_the_question_that_was_replaced():
    plan = replace(PLAN, steps=(PLAN.steps[0], PLAN.step("api -> payments#lost-response")), not_tested=())
    whole = build_report(plan, [traced_run(plan)])
    assert (whole.verdict, whole.not_tested) == (Verdict.HELD, ())


def test_a_stored_finding_of_lost_response_closes_by_the_table():
    key = "api -> payments#lost-response"
    old = build_report(PLAN, [tried(PLAN, key, {key: Taken(duplicated={"charged": 3})}, "1")])
    (found,) = old.findings
    assert reading.is_finding_fixed(found, PLAN, [traced_run(PLAN, run="2")])
    assert not reading.is_finding_fixed(found, PLAN, [traced_run(PLAN, {LOST: []}, run="2")])
    assert [
        each.key
        for each in baseline.compare_with_baseline(
            build_report(PLAN, [traced_run(PLAN)]), read_back(old)
        ).fixed
    ] == [found.key]


@pytest.mark.parametrize(
    ("later", "verdict"),
    [
        ({"only": [LOST]}, Verdict.HELD),
        ({"only": [LOST], "cells": {LOST: [TWICE] * 3}}, Verdict.VIOLATED),
        ({"only": [LOST], "cells": {LOST: [{"is_hit": False}]}}, Verdict.UNKNOWN),
        ({"only": [("POST /charges", "request-lost")]}, Verdict.UNKNOWN),
        ({"only": [LOST], "cells": {LOST: [{"first": FAILED, "again": GOOD, **TWICE}] * 3}}, Verdict.HELD),
        ({"calls": (CALLS[0], ("payments", "PUT /charges/?", "http"))}, Verdict.HELD),
    ],
)
def test_a_verification_needs_the_cells_of_the_finding_or_the_whole_table(later, verdict):
    old = read_back(build_report(PLAN, [traced_run(PLAN, {LOST: [TWICE] * 3})]))
    found = verification.finding_of("duplicate-effect:api:payments", old)
    assert (
        verification.conclude_verification(found, build_report(PLAN, [traced_run(PLAN, **later)])).verdict
        is verdict
    )


def test_a_verification_says_which_faults_no_longer_show_the_finding():
    cut = "POST /charges", "response-cut"
    (found,) = build_report(PLAN, [traced_run(PLAN, {LOST: [TWICE] * 3, cut: [TWICE] * 3})]).findings
    later = verification.conclude_verification(
        found, build_report(PLAN, [traced_run(PLAN, {cut: [TWICE] * 3})])
    )
    assert later.headline == f"{found.key} is not fixed, but 1 of its 2 faults no longer shows it"
    assert verification.now_passing_faults(found, later) == ["order: POST /charges: response-lost"]


def test_a_verification_plans_only_the_calls_that_showed_the_finding():
    found = build_report(
        PLAN, [traced_run(PLAN, {("INSERT INTO orders", "server-error"): [TWICE] * 3})]
    ).findings[0]
    (step,) = planned(verification.options_for(found)).steps
    assert [fault["fail-call"] for fault in step.document["faults"]] == [
        {"nodes": "all", "to": "db", "each": True, "only": ["order: INSERT INTO orders: server-error"]}
    ]
    with pytest.raises(BadInput, match="did you mean 'duplicate-effect:api:db'"):
        verification.finding_of("duplicate-effect:api:d", replace(build_report(PLAN, []), findings=(found,)))


def test_the_question_follows_the_held_calls_also_in_a_quick_assessment_and_keeps_to_guard_rails():
    step = planned(Options(quick=True, max_durations={"api": 40.0})).steps[1]
    assert step.key == EACH_CALL
    assert {(fault.get("service", "api"), fault["for"]) for fault in step.document["faults"]} == {
        ("api", "40s"), ("ads", "160s"), ("mailer", "160s"),
    }  # fmt: skip


def under_down(**changes):
    return {each.kind: each.state for each in after_down(**changes).kinds}


def after_down(usually_blamed=0, **changes):
    """The outcome of a run of `down` in which the journey order has these figures."""
    key = "api -> db#down"
    run = tried(PLAN, key, {key: Taken(failing=BOTH)}, "1")
    journeys = [
        replace(j, usually_blamed=usually_blamed, faults=(replace(j.faults[0], **changes),))
        if j.name == "order"
        else j
        for j in run.result.journeys
    ]
    runs = [replace(run, run=id, result=replace(run.result, journeys=tuple(journeys))) for id in "12"]
    return build_report(PLAN, runs)


def test_a_wrong_status_shows_the_request_that_got_it():
    first, blamed = (FailedRequest(3.0, "n1", f"GET /\n{status}", "") for status in (500, 401))
    whole = after_down(blamed=9, blame="status 401", first_failure=first, first_blamed=blamed)
    (found,) = (each for each in whole.findings if each.kind == "wrong-status")
    assert [each.text for each in found.evidence] == [blamed.text]


@pytest.mark.parametrize(
    ("kind", "changes", "state"),
    [
        ("wrong-status", {"blamed": 9, "blame": "status 401"}, "found"),
        ("wrong-status", {"blamed": 0}, "clear"),
        ("wrong-status", {"blamed": 9, "usually_blamed": 1}, "not-tested"),
        ("wrong-status", {}, "not-tested"),
        ("retry-refused", {"sent_again": 3, "refused": 3, "never_done": "mailed"}, "found"),
        ("retry-refused", {"sent_again": 1}, "clear"),
        ("retry-refused", {"sent_again": 2, "refused": 2, "never_done": "mailed"}, "not-tested"),
    ],
)
def test_the_other_questions_check_the_status_and_the_retry_too(kind, changes, state):
    assert under_down(**changes)[kind] == state


def test_each_plan_warns_that_other_users_can_lose_requests():
    def warnings(*only):
        return " ".join(map(str, wording.warnings_of(planned(Options(only=only)).steps)))

    assert "Other users' requests can fail or be lost." in warnings("calls")
    assert "Other users' requests can fail or be lost." in warnings("hanging")


@pytest.mark.parametrize(
    ("taken", "deadline", "name", "ending"),
    [
        (ENDLESS, 0, "shop.v1.Pay/Charge", "payments, in its call shop.v1.Pay/Charge."),
        (ENDLESS, 60, "shop.v1.Pay/Charge", "32 s for payments."),
        (ENDLESS, None, "POST /charges", "32 s for payments."),
        (ENDLESS, 0, "Call 1", "32 s for payments."),
        (LONG, 20, "shop.v1.Pay/Charge", "payments, in its call shop.v1.Pay/Charge."),
    ],
    ids=["no deadline", "a long one", "no gRPC", "hidden names", "nested"],
)
def test_a_finding_of_a_wait_names_the_grpc_call_whose_deadline_fits(taken, deadline, name, ending):
    traced = traced_run(PLAN, calls=(CALLS[0], ("payments", name, "grpc")))
    rows = tuple(replace(row, deadline=deadline) for row in traced.result.traced_calls)
    traced = replace(traced, result=replace(traced.result, traced_calls=rows))
    hang = tried(PLAN, key := "api -> payments#hanging", {key: taken}, "2")
    if taken.timeout:
        journeys = (replace(j, faults=(replace(j.faults[0], longest=1.0),)) for j in hang.result.journeys)
        hang = replace(hang, result=replace(hang.result, journeys=tuple(journeys)))
    (text,) = [each.text for each in build_report(PLAN, [traced, hang]).findings if "timeout" in each.kind]
    assert text.endswith(ending)
    assert without_call_names(text).endswith(" s for payments.")


def test_a_server_error_is_not_handled_if_one_of_its_statuses_fails_the_request():
    tries = [{"status": 503}, {"status": 429, "first": FAILED, "again": GOOD}]
    cell = traced_run(PLAN, {("POST /charges", "server-error"): tries}).result.traced_calls[1].results[3]
    assert (cell.label, cell.status) == ("Clean error", 429)


def test_an_exit_does_not_mark_the_call_of_another_service_that_was_tried_just_before():
    cells = {("INSERT INTO orders", LOST[1]): [{"began": 1.0, "ended": 1.08}]}
    cells[LOST] = [{"began": 1.09, "ended": 6.0, "is_cut_short": True}]
    exits = [{"service": "worker", "at": 1.17, "status": 2}]
    run = traced_run(PLAN, cells, exits=exits, only=cells, callers=("api", "worker"))
    assert [row.results[0].label for row in run.result.traced_calls] == ["Handled", "Crash"]
