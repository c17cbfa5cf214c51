"""A leader that is cut off and a frozen node, each beside the sound behavior that resembles its weakness."""

from dataclasses import replace

import pytest

from engine.assessment.plan_parts import Try
from engine.assessment.plan_tuning.slowing import slow_down_plan
from engine.assessment.plans import planning
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.records.causes import Cause, Reason
from tests.support.records.applications import planned, shop
from tests.support.records.assessed import BOTH, Taken, result, shop_plan, step

ORDER = ["order"]


def reported(service, question, *taken, limit="44s"):
    asked = step(service, service, [question] * len(taken))
    faults = [{**fault, "for": limit, "until": "2s"} for fault in asked.document["faults"]]
    asked = replace(asked, document={**asked.document, "faults": faults})
    tries = [Try(service, run, result(asked, taken)) for run in "12"]
    return build_report(replace(shop_plan(), steps=(asked,)), tries)


def state(found, kind):
    return next(each.state for each in found.kinds if each.kind == kind)


def test_writes_that_only_the_leader_had_are_lost_and_the_fix_names_the_setting_of_the_store():
    found = reported("queue", "leader-cut-off", Taken(2, lost={"mailed": 10}), Taken(8, ORDER, until=5))
    [finding] = found.findings
    assert finding.key == "lost-writes:queue:in-failover"
    assert finding.text.startswith("10 of ")
    assert "`WAIT 1 1000`" in finding.fix


def test_the_setting_is_no_fix_for_writes_that_a_caller_dropped_after_the_kill():
    found = reported("queue", "leader-cut-off", Taken(2), Taken(8, lost={"mailed": 10}))
    assert "WAIT" not in found.findings[0].fix


@pytest.mark.parametrize("kill", [Taken(35, ORDER, waiting=34), Taken(35, ORDER, until=30)])
def test_writes_that_wait_or_fail_while_the_leader_is_cut_off_are_sound(kill):
    found = reported("queue", "leader-cut-off", Taken(2, ORDER), kill)
    assert (found.findings, state(found, "lost-writes")) == ((), "clear")
    assert not any(cell.failover for cell in found.matrix)


@pytest.mark.parametrize(
    ("cut", "kill", "reason"),
    [
        (Taken(2, untested="hit 0 packets"), Taken(8), "blocked no traffic"),
        (Taken(2), Taken(44), "no other node"),
    ],
)
def test_without_a_cut_or_a_failover_lost_writes_are_not_tested(cut, kill, reason):
    found = reported("queue", "leader-cut-off", cut, kill)
    assert state(found, "lost-writes") != "clear"
    assert any(reason in gap.reason for gap in found.not_tested)


def test_a_cut_that_leaked_before_the_kill_closes_no_finding_of_a_baseline_and_hides_no_loss():
    leak = Reason("queue-1 still reached queue-2", Cause.LEAKED)
    before = reported("queue", "leader-cut-off", Taken(2, lost={"mailed": 10}), Taken(8, ORDER, until=5))
    kill = Taken(35, ORDER, until=30)
    assert baseline.compare_with_baseline(
        reported("queue", "leader-cut-off", Taken(2, ORDER), kill), before
    ).fixed
    after = baseline.compare_with_baseline(
        reported("queue", "leader-cut-off", Taken(2, ORDER, untested=leak), kill), before
    )
    assert (after.verdict, after.fixed, len(after.still_open)) == ("unknown", (), 1)
    assert any(leak in gap.reason for gap in after.not_tested)
    lost = Taken(2, lost={"mailed": 10}, untested=leak)
    assert reported("queue", "leader-cut-off", lost, Taken(8, ORDER, until=5)).findings


def test_a_caller_that_exits_before_the_kill_has_crashed():
    found = reported(
        "queue", "leader-cut-off", Taken(2, ORDER, exits=[{"status": 1, "back_at": 1}]), Taken(8)
    )
    assert [finding.kind for finding in found.defects] == ["crash"]


def test_a_frozen_node_that_keeps_getting_requests_is_a_defect():
    [finding] = reported("api", "frozen-node", Taken(44, BOTH, share=1 / 3)).defects
    assert finding.key == "single-point:api"
    assert finding.text.startswith("Freezing one node of api failed 146 of 440 requests")
    assert finding.fix.startswith("Make shop stop waiting for a node of api")


def test_a_frozen_node_that_is_taken_out_is_sound_and_a_short_fault_cannot_tell():
    found = reported("api", "frozen-node", Taken(35, BOTH, share=1 / 3, until=31))
    assert (found.findings, state(found, "single-point")) == ((), "clear")
    found = reported("api", "frozen-node", Taken(10, BOTH, share=1 / 3), limit="10s")
    assert not found.findings
    assert any("too soon" in gap.reason for gap in found.not_tested)


def test_a_silent_leader_is_a_defect_only_if_the_journeys_never_follow_the_failover():
    assert not reported("queue", "leader-silent", Taken(30, ORDER, until=25)).findings
    [finding] = reported("queue", "leader-silent", Taken(44, ORDER)).defects
    assert finding.key == "single-point:queue"


@pytest.mark.parametrize("entry", ["", "127.0.0.1:9"])
def test_a_node_of_the_entry_service_is_frozen_only_behind_a_balancer(entry):
    api = shop()["api"]
    api = replace(api, nodes=(api.nodes[0], replace(api.nodes[0], name="other")), entry=entry)
    plan = planning.plan(api, list(shop().values()), rehearse=False)
    assert ("frozen-node" in plan.step("api").asked) == bool(entry)


def test_a_lower_load_still_gives_the_cut_off_leader_three_writes():
    cut, kill = slow_down_plan(planned(), 0.5, 0.43).step("queue#leader-cut-off").document["faults"]
    assert (cut["until"], kill["during"]) == ("6s", True)
