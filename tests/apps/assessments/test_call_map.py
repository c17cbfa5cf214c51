"""The path from a failed call to the users, for a finding and for a run."""

import json
from dataclasses import replace

import pytest

from apps.assessments import finding_list
from apps.assessments.models import Assessment, Finding
from apps.reports.page import call_map, call_map_of_run
from engine.assessment.plan_parts import Service
from engine.assessment.reports.reporting import build_report
from engine.judge import judge
from tests.engine.judge.test_witness import scenes as scenes
from tests.support.records.traced import plan_with_calls, traced_run


def arrows(drawn):
    return {(drawn.boxes[a.caller].name, drawn.boxes[a.called].name): a.role for a in drawn.arrows}


def path_of(plan, more_calls=(), **changes):
    whole = build_report(
        plan, [traced_run(plan, {("POST /charges", "response-lost"): [{"repeated": {"charged": 2}}] * 3})]
    )
    rows = (replace(whole.calls[0], service=caller, dependency=called) for caller, called in more_calls)
    stored = Assessment(plan=plan.to_dict(), report=replace(whole, calls=(*rows, *whole.calls)).to_dict())
    return finding_list.call_path(
        Finding(assessment=stored, data=replace(whole.findings[0], **changes).to_dict())
    )


def test_the_path_of_a_finding_leads_through_the_callers_and_leaves_the_rest_plain():
    drawn = path_of(plan_with_calls())
    assert (drawn.path, drawn.call) == (["shop", "api", "payments"], "POST /charges")
    marked = {call: role for call, role in arrows(drawn).items() if role != "other"}
    assert marked == {("Users", "shop"): "path", ("shop", "api"): "path", ("api", "payments"): "failed"}
    assert arrows(drawn)["worker", "queue"] == "other"


def test_the_calls_that_were_traced_win_over_a_shorter_way_on_the_map():
    plan = plan_with_calls()
    shop, *others = plan.services
    services = replace(shop, depends_on=("api", "cart")), Service("cart", "http", 1, ("api",)), *others
    drawn = path_of(replace(plan, services=services), [("shop", "cart"), ("cart", "api")])
    assert drawn.path == ["shop", "cart", "api", "payments"]
    assert arrows(drawn)["shop", "api"] == "other"


@pytest.mark.parametrize(
    "changes", [{"journey": ""}, {"question": "node-killed"}, {"service": "worker", "dependency": "db"}]
)
def test_no_path_is_drawn_unless_a_request_of_users_made_the_call(changes):
    assert path_of(plan_with_calls(), **changes) is None


def test_a_large_map_keeps_only_the_path():
    drawn = call_map((("web", f"s{i}") for i in range(30)), ["web", "s7"])
    assert [box.name for box in drawn.boxes] == ["Users", "web", "s7"]


@pytest.mark.parametrize(
    ("scene", "path"), [("voting-cut-vote-to-redis", ["nginx", "vote", "redis"]), ("voting-kill-redis", None)]
)
def test_a_real_run_has_a_path_only_for_a_fault_on_calls(scenes, scene, path):
    events = (scenes / scene / "run" / "events.jsonl").read_text().splitlines()
    drawn = call_map_of_run(judge(scenes / scene / "run"), json.loads(events[0])["data"])
    assert (drawn and drawn.path) == path
