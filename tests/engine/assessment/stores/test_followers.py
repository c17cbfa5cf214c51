"""The questions for each kind of follower, and the nodes that their faults choose."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from engine.assessment import Plan, Try
from engine.assessment.cluster import planning
from engine.assessment.cluster.question import Store
from engine.assessment.commands.live_progress import LiveProgress
from engine.assessment.commands.new_findings import NewFindings
from engine.assessment.plan_parts import CHECK
from engine.assessment.progress import course
from engine.assessment.reports.reporting import build_report
from engine.clients.usage import Usage
from engine.errors import Refused
from engine.judge.result_parts.cluster_result import Takeover, WritePause
from engine.records.verdict import Judgement, Verdict
from engine.stores.postgres import followers as postgres_followers
from engine.target import blast_radius
from engine.target.followers import Follower
from engine.target.followers import FollowerKind as Kind
from tests.support.records.stores import INJECTED, changed, driven, planned, sound, store

VOTER, ARBITER = Follower(), Follower(Kind.ARBITER)
LEARNER = Follower(Kind.LEARNER, votes=False)


def planned_with(*kinds: Kind) -> Plan:
    real = planning.describe_store
    with patch.object(
        planning, "describe_store", lambda *args, **more: real(*args, **more)._replace(followers=kinds)
    ):
        return planned(store(len(kinds) + 1))


def crashes(plan: Plan) -> dict[str, list[str]]:
    """Returns the selections of the steps that end a node without consent, by title."""
    faults = ((step.title, step.document["faults"]) for step in plan.steps)
    return {title: [f["kill"]["nodes"][0] for f in own] for title, own in faults if own and "kill" in own[0]}


@pytest.mark.parametrize("kind", [Kind.ORDINARY, Kind.SYNCHRONOUS, Kind.DELAYED])
def test_a_cluster_with_one_kind_of_follower_keeps_its_steps(kind):
    assert planned_with(kind, kind).steps == planned().steps


def test_each_further_kind_has_its_own_row_and_needs_no_consent():
    plan = planned_with(*(kind for kind in Kind if kind is not Kind.UNKNOWN))
    assert crashes(plan) == {
        "A follower crashes": ["follower:1"],
        "An asynchronous replica crashes": ["follower:ordinary"],
        "A follower with priority 0 crashes": ["follower:priority-0"],
        "A hidden member crashes": ["follower:hidden"],
        "A delayed replica crashes": ["follower:delayed"],
        "An arbiter crashes": ["follower:arbiter"],
        "A non-voting member crashes": ["follower:non-voting"],
        "A learner crashes": ["follower:learner"],
        "An observer crashes": ["follower:observer"],
    }
    passed = {row.failure for row in build_report(plan, driven(plan)).store.rows if row.state == "passed"}
    assert passed >= crashes(plan).keys()


def test_followers_of_an_unknown_kind_crash_in_turn():
    assert crashes(planned_with(Kind.UNKNOWN, Kind.UNKNOWN)) == {
        "A follower crashes": ["follower:1", "follower:2"]
    }


@pytest.mark.parametrize(
    ("word", "followers", "chosen"),
    [
        ("follower:1", [ARBITER, VOTER, VOTER], "b"),
        ("follower:arbiter", [VOTER, ARBITER], "b"),
        ("follower:delayed", [Follower(Kind.DELAYED, votes=False), Follower(Kind.DELAYED)], "b"),
        ("quorum", [ARBITER, VOTER], "Lb"),
        ("quorum", [ARBITER, VOTER, VOTER], "Lbc"),
        ("quorum", [LEARNER, VOTER, VOTER], "Lba"),
        ("quorum", [LEARNER, LEARNER, VOTER, VOTER], "Lca"),
        ("quorum", [LEARNER, VOTER, VOTER, VOTER], "Lbc"),
    ],
)
def test_the_choice_follows_the_kinds_and_the_votes(word, followers, chosen):
    assert blast_radius.select_by_follower_kind(
        word, "L", dict(zip("abcd", followers, strict=False))
    ) == list(chosen)
    assert blast_radius.max_nodes([word], store(len(followers) + 1)) == len(chosen)


def test_a_kind_that_the_cluster_no_longer_has_is_refused():
    with pytest.raises(Refused, match=r"No follower matches “follower:learner”\. Choose from: ordinary"):
        blast_radius.select_by_follower_kind("follower:learner", "L", {"a": VOTER})


@pytest.mark.parametrize(
    ("setting", "names"),
    [
        ("", set()),
        ("S1", {"s1", "slot one"}),
        ('FIRST 1 (s2, "far away")', {"s2", "far away"}),
        ("ANY 1 (s1, s2)", {"*"}),
        ("2 (*)", {"*"}),
    ],
)
def test_the_standbys_that_a_postgres_primary_waits_for(setting, names):
    assert postgres_followers.waits_for(setting, [["s1", "one"], ["s2", ""]]) == names


@pytest.mark.parametrize(("detection", "timeout"), [(None, 120), (30.0, 120), (180.0, 370)])
def test_the_wait_for_a_recovery_grows_with_the_timeouts_of_the_cluster(detection, timeout):
    assert Store(store(), True, 5.0, detection, Usage()).recovery_timeout == timeout


def test_a_defect_that_becomes_a_risk_is_not_called_withdrawn():
    plan = planned(only=("follower-crash",))
    step = course.next_action(plan, []).step
    late = (Judgement("nodes recovered", Verdict.VIOLATED, "Not recovered: n2"),)
    tries, news = [Try(step.key, "1", replace(sound(step), expectations=late))], NewFindings(plan)
    assert news.after(tries)[0].startswith("Found no-recovery")
    tries.append(Try(CHECK, "2", sound(plan.step(CHECK))))
    assert news.after(tries) == ["Lowered to a risk after later runs: no-recovery in orders."]


def test_a_resumed_assessment_prints_earlier_defects_before_its_next_step(capsys):
    plan = planned(only=("follower-crash",))
    step = course.next_action(plan, []).step
    late = (Judgement("nodes recovered", Verdict.VIOLATED, "Not recovered: n2"),)
    live = LiveProgress(plan, SimpleNamespace(begin=lambda activity: None))
    live.before_run([Try(step.key, "1", replace(sound(step), expectations=late))], is_waiting=False)
    assert "Found no-recovery" in capsys.readouterr().out


def test_a_finding_names_a_leader_that_was_elected_only_after_the_fault():
    def late(step):
        result = replace(sound(step), expectations=(Judgement("failover", Verdict.VIOLATED, ""),))
        return changed(
            result, pause=WritePause(INJECTED, 9.5), takeovers=(Takeover("f0", "n1", 7.0, "n2", 9.0),)
        )

    plan = planned(only=("leader-freeze",))
    (finding,) = build_report(plan, driven(plan, late)).findings
    assert finding.text.endswith("froze. n2 became the leader only after the fault.")
