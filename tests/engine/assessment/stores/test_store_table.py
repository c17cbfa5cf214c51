"""The words of a store's table, the count in its headline, and advice that agrees with its repeats."""

import json
import re
from dataclasses import replace

import pytest

from engine.assessment.cluster import words
from engine.assessment.plan_parts import CHECK, SAFER_CLIENT
from engine.assessment.plans import data_loss
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.formats import text
from engine.inspection.discovery import Discovered
from engine.judge.clusters.leadership import split_brain
from engine.judge.result import LeaderView, Result, not_started
from engine.judge.result_parts.cluster_result import CatchUp, WritePause
from engine.records.verdict import Verdict
from tests.engine.assessment.stores.test_stores import assessed, at, states, with_anomaly
from tests.support.records.stores import (
    INJECTED,
    ROLLED_BACK,
    changed,
    driven,
    losing,
    planned,
    sound,
    store,
    weak,
)


def cell(found: Report, question: str, column: str) -> str:
    cells = next(own for row, own in words.rows_with_cells(found.store) if row.question == question)
    return " ".join(str(cells[words.COLUMNS.index(column)]).split())


def resuming_after(seconds: float, **facts):
    return lambda result: changed(
        result, pause=WritePause(INJECTED, ROLLED_BACK - INJECTED + seconds, **facts)
    )


@pytest.mark.parametrize(
    ("question", "ending"),
    [
        ("all-crash", "the restart"),
        ("leader-freeze", "the freeze ended"),
        ("leader-partition", "the partition ended"),
    ],
)
def test_a_pause_that_outlasts_the_failure_is_counted_from_its_end(question, ending):
    found = assessed(at(question, resuming_after(0.167)))
    assert cell(found, question, "Writes unavailable") == f"until 167 ms after {ending}"
    assert not found.findings


def test_a_long_wait_after_the_restart_is_a_risk_and_the_first_figure_of_its_row():
    found = assessed(at("all-crash", resuming_after(27.0)))
    (finding,) = found.findings
    assert (finding.kind, states(found)) == ("slow-recovery", {"all-crash": "risk"})
    assert finding.text == "When all nodes of orders crashed, writes stopped until 27.0 s after the restart."
    assert re.search(r"^All nodes crash\D*([\d.]+)", formats.short_text(found), re.MULTILINE)[1] == "27.0"
    assert found.headline.endswith("but is slow to take writes again when all nodes crash")


@pytest.mark.parametrize(
    ("resumed", "shown"),
    [
        (31.0, "until 1.00 s after the restart (the restart was delayed for 30.0 s)"),
        (29.0, "s (the restart was delayed for 29.0 s)"),
    ],
)
def test_the_back_off_of_a_supervisor_is_named_and_is_no_risk_of_the_store(resumed, shown):
    def delayed(result):
        faults = tuple(replace(fault, own_wait=30.0) for fault in result.faults)
        return resuming_after(resumed)(replace(result, faults=faults))

    found = assessed(at("all-crash", delayed))
    assert cell(found, "all-crash", "Writes unavailable").endswith(shown)
    assert not found.findings


def test_a_long_pause_that_begins_after_the_restart_is_a_risk_too():
    found = assessed(at("all-crash", lambda result: changed(result, pause=WritePause(ROLLED_BACK + 1, 30.0))))
    assert [finding.kind for finding in found.risks] == ["slow-recovery"]


def test_a_long_wait_on_a_busy_host_is_no_risk():
    assert not assessed(at("all-crash", resuming_after(27.0, in_doubt=True))).findings


@pytest.mark.parametrize(("started_in", "kinds"), [(26.0, []), (2.0, ["slow-recovery"])])
def test_on_a_busy_host_only_the_wait_after_the_nodes_have_started_is_a_risk(started_in, kinds):
    def change(result: Result) -> Result:
        result = replace(result, catch_ups=(CatchUp("n2", ROLLED_BACK + started_in),))
        return changed(resuming_after(27.0)(result), on_busy_host=True)

    found = assessed(at("all-crash", change))
    assert [finding.kind for finding in found.findings] == kinds
    assert any("overloaded" in gap.reason for gap in found.not_tested) == (not kinds)


def with_views(*later: LeaderView):
    def change(result: Result) -> Result:
        views = (*result.leadership, *later)
        return replace(result, leadership=views, split_brain=tuple(split_brain(views)))

    return change


def test_a_leader_that_wakes_up_is_a_second_leader_until_it_follows():
    views = with_views(
        LeaderView(3.0, "n1", None, False, confirmed=1.9),
        LeaderView(6.0, "n2", "n2", True),
        LeaderView(9.0, "n1", "n1", True),
        LeaderView(11.6, "n1", "n2", True, confirmed=11.5),
    )
    found = assessed(at("leader-freeze", views))
    assert cell(found, "leader-freeze", "Leader") == "n1 → n2 (two leaders for 2.50 s)"


def test_the_last_claim_of_a_frozen_leader_is_not_a_second_leader():
    views = with_views(LeaderView(2.5, "n2", "n2", True), LeaderView(3.0, "n1", None, False, confirmed=1.9))
    assert cell(assessed(at("leader-freeze", views)), "leader-freeze", "Leader") == "n1 → n2"


def test_reads_of_uncommitted_writes_are_explained():
    found = assessed(at("leader-partition", lambda result: with_anomaly(result, "vanished")))
    assert cell(found, "leader-partition", "Reads") == "saw writes that were later discarded"


@pytest.mark.parametrize(
    ("options", "headline"),
    [
        ({}, "orders lost no writes · 7 of 14 failures tested"),
        ({"only": ("no-failure", "follower-crash")}, "orders lost no writes · 1 of 14 failures tested"),
        (
            {"only": ("leader-freeze", "all-crash"), "allow_data_loss": True},
            "orders loses writes when all nodes crash, and in 1 other case · 2 of 14 failures tested",
        ),
    ],
)
def test_the_headline_counts_the_failures_that_were_left_out(options, headline):
    plan = planned(**options)
    found = build_report(plan, driven(plan, weak if options else sound))
    assert found.headline == headline
    assert all(headline in form(found) for form in (formats.short_text, formats.markdown))


def test_a_store_without_a_driver_has_no_tested_failure():
    plan = planned(store(has_driver=False))
    assert build_report(plan, driven(plan)).headline.endswith(" · 0 of 14 failures tested")


def test_an_assessment_that_tested_no_failure_does_not_pass():
    plan = planned(only=("no-failure",))
    found = build_report(plan, driven(plan))
    assert (found.headline.endswith(" · 0 of 14 failures tested"), found.verdict.exit_status) == (True, 2)
    assert ("Inconclusive" in formats.markdown(found), "<error" in formats.junit(found)) == (True, True)


def test_a_report_of_an_earlier_release_has_a_table():
    found = assessed(weak)
    stored = json.loads(formats.as_json(found))
    del stored["store"]["not_selected"]
    for row in stored["store"]["rows"]:
        del row["two_leaders"]
    assert formats.text(Report.from_dict(stored)) == formats.text(found)


def fix_with(always: tuple[str, ...], without_wait: tuple[str, ...] = ()) -> str:
    def result_of(step):
        result = replace(sound(step), leader_changes=sound(planned().steps[2]).leader_changes)
        lossy = always if step.is_repeat else always + without_wait
        return losing(result) if step.asked and step.asked[0] in lossy else sound(step)

    (finding,) = assessed(result_of).findings
    return finding.fix


def test_an_option_that_prevented_the_loss_is_advised():
    fix = fix_with((), ("leader-freeze",))
    assert fix.startswith("Use `WAIT 1 1000`")
    assert fix.endswith("In a repeat, `WAIT 1 1000` prevented the loss when the leader freezes.")


def test_many_repeats_are_counted_and_not_listed():
    fix = fix_with((), ("leader-crash", "leader-freeze", "leader-partition"))
    assert fix.endswith("prevented the loss in 3 of the failures.")


def test_an_option_with_which_writes_did_not_resume_is_not_said_to_help():
    stopped = WritePause(INJECTED, 10.0, resumed=False)
    plan = planned(only=("leader-freeze",))
    tries = driven(plan, lambda step: changed(sound(step), pause=stopped) if step.is_repeat else weak(step))
    (loss,) = build_report(plan, tries).defects
    assert "prevented" not in loss.fix
    assert "In a repeat with `WAIT 1 1000`, writes did not resume when the leader freezes." in loss.fix


def test_an_option_that_did_not_prevent_the_loss_is_not_advised():
    fix = fix_with(("leader-freeze",))
    assert fix.endswith("`WAIT 1 1000` was tried, and did not prevent the loss when the leader freezes.")
    assert fix.count("WAIT 1 1000") == 1


def test_an_option_is_advised_only_for_the_failures_in_which_it_helped():
    fix = fix_with(("majority-down",), ("leader-freeze",))
    assert "prevented the loss when the leader freezes." in fix
    assert "did not prevent the loss when 2 of 3 nodes are down. Use `appendonly yes`" in fix


@pytest.mark.parametrize(("failed_starts", "state"), [(2, "passed"), (3, "not-tested")])
def test_a_repeat_that_could_not_begin_is_tried_again_after_a_check(failed_starts, state):
    refusals = [Result(Verdict.UNKNOWN, ending="failed", ending_reason="n1 is down.")] * failed_starts
    plan = planned(only=("leader-freeze",))
    tries = driven(plan, lambda step: refusals.pop() if step.is_repeat and refusals else weak(step))
    assert [one.step for one in tries[1:3]] == [plan.steps[0].key + SAFER_CLIENT, CHECK]
    assert build_report(plan, tries).store.rows[-1].state == state


def test_a_repeat_whose_fault_never_began_has_no_figures():
    def result_of(step):
        never_began = {"faults": (), "ending": "failed", "ending_reason": "The fault did not begin."}
        return replace(weak(step), **never_began) if step.is_repeat else weak(step)

    plan = planned(only=("leader-freeze",))
    row = build_report(plan, driven(plan, result_of)).store.rows[-1]
    assert (bool(row.option), row.state, row.lost, row.acknowledged) == (True, "not-tested", None, 0)


def test_no_headline_ends_in_an_open_bracket():
    reason = "orders is not in steady state, since a node refuses each write (not the leader of this cluster)"
    assert not_started(reason).endswith("refuses each write…")
    assert text.shorten_sentence("n1 (a [b] c) is down since today", 24) == "n1 (a [b] c) is down…"


def test_a_store_on_another_host_has_no_comma_after_its_type():
    assert Discovered(store(), "Address", "").heading == "orders: redis"


def test_the_short_result_names_each_failure_that_was_left_out_and_the_remedy():
    plan = planned()
    listed = formats.short_text(build_report(plan, driven(plan))).partition("\nNot tested\n")[2].splitlines()
    assert listed[:-1] == [
        "  This test can destroy existing data. It has no append-only file.",
        "    orders: leader-crash, leader-restart, rolling-restart, second-failover",
        "  This test can destroy existing data. It kills most or all nodes at once.",
        "    orders: majority-down, all-crash",
        "  This test can destroy existing data. It discards all that is not synced to disk.",
        "    orders: power-failure",
        f"    Remedy: {data_loss.REMEDY}",
    ]
