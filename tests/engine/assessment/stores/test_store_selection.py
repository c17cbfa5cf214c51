"""Which questions about a store the options select, and the order of its table."""

from dataclasses import replace

import pytest

from engine.assessment.cluster import words
from engine.assessment.reports import formats
from engine.judge.result_parts.cluster_result import WritePause
from tests.engine.assessment.stores.test_store_table import cell
from tests.engine.assessment.stores.test_stores import asked, assessed, at
from tests.support.records.stores import ROLLED_BACK, changed, losing, planned, sound, store


def test_a_quick_assessment_of_a_cluster_takes_only_likely_failures(monkeypatch):
    monkeypatch.setattr("engine.assessment.plan_tuning.quick.PLANNED", 3600.0)
    plan = planned(store(kind="etcd"), quick=True, allow_data_loss=True)
    whole = [step.asked[0] for step in plan.full.steps]
    assert asked(plan) == whole[: whole.index("switchover") + 1]
    assert {"majority-down", "all-crash", "power-failure"} <= {gap.question for gap in plan.not_tested}


def test_a_quick_assessment_keeps_the_crash_of_a_single_server_and_a_selected_failure():
    assert "all-crash" in asked(planned(store(1, "etcd"), quick=True))
    assert asked(planned(quick=True, allow_data_loss=True, only=("all-crash",))) == ["all-crash"]


@pytest.mark.parametrize(
    ("service", "question", "reason"),
    [
        (
            store(1, "etcd"),
            "leader-crash",
            "does not apply to orders. It needs a cluster with several nodes.",
        ),
        (store(2, "etcd"), "majority-down", "It needs a cluster with at least three nodes."),
        (store(kind="etcd"), "leader-deleted", "It needs a cluster in Kubernetes."),
        (store(kind="etcd"), "lock-partition", "(--locks)"),
        (store(kind="http"), "leader-crash", "is asked of a database or broker, and orders is neither."),
        (store(kind="http"), "replica-lag", "applies to none of the selected services."),
    ],
)
def test_a_selected_question_that_does_not_apply_says_why(service, question, reason):
    plan = planned(service, only=(question,))
    assert not plan.steps
    (gap,) = (gap for gap in plan.not_tested if gap.question == question)
    assert reason in gap.reason


def test_the_worst_group_and_its_worst_rows_come_first():
    def result_of(step):
        if step.asked == ("all-crash",):
            return changed(sound(step), pause=WritePause(ROLLED_BACK + 1, 30.0))
        return losing(sound(step)) if step.asked == ("leader-partition",) else sound(step)

    found = assessed(result_of)
    groups = {name: [row for row, _ in rows] for name, rows in words.group_rows(found.store)}
    assert list(groups) == ["", "Network", "Crashes", "Disks", "Maintenance"]
    assert [(row.question, bool(row.option)) for row in groups["Network"][:2]] == [
        ("leader-partition", False),
        ("leader-partition", True),
    ]
    assert [row.question for row in groups["Crashes"][:2]] == ["all-crash", "follower-crash"]
    assert sum(map(len, groups.values())) == len(found.store.rows)
    assert "\nNetwork:\nThe leader is cut off " in formats.short_text(found)
    assert "| **Network** |" in formats.markdown(found)


@pytest.mark.parametrize(
    ("question", "elections", "shown"),
    [
        ("follower-crash", 0, "same leader"),
        ("follower-crash", 15, "15 elections"),
        ("leader-crash", 1, "n1 → n2"),
        ("leader-crash", 3, "n1 → n2 (3 elections)"),
    ],
)
def test_elections_are_shown_if_the_names_of_the_leaders_hide_some(question, elections, shown):
    found = assessed(at(question, lambda result: changed(result, elections=elections)))
    assert cell(found, question, "Leader") == shown


def test_a_harder_failure_that_was_not_tested_does_not_change_the_headline():
    rows = assessed(at("all-crash", losing)).store.rows
    untested = [
        replace(row, state="not-tested") if row.question == "second-failover" else row for row in rows
    ]
    assert words._survives_one_node(untested)
