"""What the question `calls` reports where a fault could not read a call, or could not see what a cut did."""

import json

import pytest

from engine.assessment.reports.reporting import build_report
from engine.run.injection.call_sweep.texts import UsualTexts
from engine.wire.http_body import Response
from tests.support.records.traced import GOOD, plan_with_calls, traced_run

PLAN = plan_with_calls()
CUT = "POST /charges", "response-cut"
TEXT = "The capital of France is Paris."


def reported(cells, **more):
    return build_report(PLAN, [traced_run(PLAN, cells, **more)])


def state_of(whole, kind):
    return next(each.state for each in whole.kinds if each.kind == kind)


@pytest.mark.parametrize(
    ("why", "reason"), [("part-used", "a part of the response"), ("encrypted", "use TLS")]
)
def test_an_unverified_cut_clears_no_wrong_answer_and_still_closes_a_duplicate(why, reason):
    whole = reported({CUT: [{"unverified": why}]})
    assert (state_of(reported({}), "wrong-answer"), state_of(whole, "wrong-answer")) == (
        "clear",
        "not-tested",
    )
    assert any(reason in gap.reason for gap in whole.not_tested)
    (duplicate,) = reported({CUT: [{"repeated": {"charged": 2}}] * 3}).findings
    (shortened,) = reported({CUT: [{"first": GOOD | {"loss": "shortened"}}] * 3}).findings
    assert [any(each.closes(one) for each in whole.cleared) for one in (duplicate, shortened)] == [
        True,
        False,
    ]


def test_a_compressed_call_has_its_server_error_not_tested():
    whole = reported({}, unread="compressed")
    assert whole.calls[0].results[-1].label == "Not tested"
    assert "Could not test 1 fault on INSERT INTO orders: the calls are compressed" in [
        gap.reason for gap in whole.not_tested
    ]


def test_a_response_without_a_body_has_no_cut_in_the_table():
    whole = reported({CUT: [{"is_hit": False, "unverified": "no-body"}] * 2})
    assert [each.fault for each in whole.calls[1].results] == [
        "request-lost",
        "response-lost",
        "server-error",
    ]


def test_a_finding_names_the_status_that_the_caller_got():
    tries = [{"status": 429, "sent_status": 503, "missing": ["charged"]}] * 3
    whole = reported({("POST /charges", "server-error"): tries})
    assert (len(whole.findings), whole.calls[1].results[-1].status) == (1, 503)


@pytest.mark.parametrize(
    ("changes", "is_shortened", "has_notice"),
    [
        ({}, False, False),
        ({"text": "The capital of"}, True, False),
        ({"text": "The capital of.", "tokens": 3, "reason": None}, True, False),
        ({"text": "The capital of", "done": False}, True, True),
        ({"text": "The capital of", "warning": "incomplete"}, True, True),
        ({"text": "The model is not available."}, False, True),
        ({"varies": "a"}, False, False),
    ],
)
def test_only_a_constant_text_counts_as_shortened(changes, is_shortened, has_notice):
    def answer(**more):
        usual = {"text": TEXT, "done": True, "tokens": 7, "reason": "stop", "at": "19:37", "varies": "abc"}
        return Response(200, json.dumps(usual | more).encode())

    texts = UsualTexts(answer())
    texts.learn(answer(varies="abd"))
    seen = answer(at="19:38", **changes)
    assert (texts.are_shortened(seen), texts.have_a_notice(seen)) == (is_shortened, has_notice)
