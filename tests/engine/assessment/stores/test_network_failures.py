"""The questions in which the network fails but spares the leader, and the rules that judge them."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from engine import faults
from engine.assessment import questions
from engine.assessment.cluster.question import Store
from engine.assessment.reports.reporting import build_report
from engine.clients.usage import Usage
from engine.judge import users
from engine.judge.result import LeaderView
from engine.judge.result_parts.clients_result import Connections
from engine.judge.result_parts.cluster_result import WritePause
from engine.run.injection import victims
from engine.target.followers import Follower, FollowerKind
from tests.support.records.network_failures import analyzed
from tests.support.records.stores import INJECTED, ROLLED_BACK, changed, driven, planned, sound, store

QUESTIONS = ("follower-partition", "link-broken", "leader-slow")


def asked(question, nodes=3, *, has_leader=True, detection=5.0):
    """Returns the fault as an experiment has it, or None."""
    cluster = Store(store(nodes, "etcd"), has_leader, detection, detection, Usage(), first_node="n3")
    return next((way.entry() for (way,) in questions.get_question(question).faults(cluster)), None)


def assessed(question, result_of, service=None, **options):
    plan = planned(service or store(kind="etcd"), only=(question,), **options)
    found = build_report(plan, driven(plan, lambda step: result_of(step) if step.asked else sound(step)))
    (row,) = (row for row in found.store.rows if row.question == question)
    return row, {finding.kind: finding for finding in found.findings}


def scene(*views, hit=("n1", "n2"), pause=None, direct=None, **facts):
    """The leader n1 has the term 2 at first. `pause` is that of the test clients, and `direct` that of the observer."""

    def result_of(step):
        result = changed(sound(step), pause=pause, **{"elections": 0} | facts)
        answers = [(0.0, "n1", "n1", 2), *views]
        return replace(
            result,
            faults=(replace(result.faults[0], nodes=hit),),
            leadership=tuple(LeaderView(at, node, sees, True, term) for at, node, sees, term in answers),
            application_clients=replace(result.application_clients, direct=Connections(direct)),
        )

    return result_of


@pytest.mark.parametrize(
    ("nodes", "has_leader", "expected"),
    [(1, False, ()), (2, True, QUESTIONS[::2]), (3, True, QUESTIONS), (3, False, QUESTIONS[1:])],
)
def test_each_question_is_asked_where_it_applies(nodes, has_leader, expected):
    assert tuple(name for name in QUESTIONS if asked(name, nodes, has_leader=has_leader)) == expected


def test_without_a_leader_the_link_is_one_of_the_node_that_clients_try_first():
    assert asked("link-broken", has_leader=False)["partition"] == {"links": ["n3 <-> n1"]}


@pytest.mark.parametrize(
    ("detection", "lasts", "delay"),
    [(1.4, "5s", "56ms"), (5.0, "5s", "200ms"), (16.5, "17s", "250ms"), (None, "15s", "100ms")],
)
def test_the_faults_follow_the_timeout_of_the_cluster(detection, lasts, delay):
    assert asked("follower-partition", detection=detection)["until"] == lasts
    assert asked("leader-slow", detection=detection)["latency"]["delay"] == delay


def test_clients_still_reach_the_follower_and_the_slow_leader():
    assert asked("follower-partition")["partition"]["between"] == "peers"
    slow = asked("leader-slow")["latency"]
    assert (slow["nodes"], slow["between"]) == ("leader", "peers")


def test_the_run_watches_the_cluster_after_the_return_of_the_follower():
    cluster = Store(store(kind="etcd"), True, 15.0, 15.0, Usage())
    assert questions.get_question("follower-partition").own_test(cluster)["recovery"]["stable"] == "6s"


def test_the_broken_link_leads_to_the_follower_that_writes_depend_on():
    followers = {"n1": Follower(), "n3": Follower(FollowerKind.SYNCHRONOUS)}
    fault = faults.find_fault_class("partition")(**asked("link-broken")["partition"])
    with patch.object(victims.follower_kinds, "followers_of", return_value=followers):
        assert victims._with_followers(fault, store(), "n2").links == ["leader <-> n3"]


def test_etcd_without_pre_vote_elects_when_the_link_is_back(tmp_path):
    result = analyzed("etcd-3.4-link", tmp_path)
    row, found = assessed("link-broken", lambda step: result)
    assert (row.state, list(found)) == ("risk", ["needless-election"])
    assert found["needless-election"].text.endswith(
        "and writes stopped for 3.55 s. etcd2 lost the leader's role when etcd1 could reach it again. "
        "The term rose from 8 to 16."
    )
    assert "--pre-vote=true" in found["needless-election"].fix
    assert result.headline.endswith("The cluster had 1 election, and nothing was lost")
    assert users.cluster_tiles.leader(result, result.cluster).notes == ["again after 1 election"]


def test_etcd_with_pre_vote_fails_only_a_client_that_knows_no_other_node(tmp_path):
    result = analyzed("etcd-3.5-link", tmp_path)
    assert list(assessed("link-broken", lambda step: result)[1]) == ["single-node-url"]
    assert (result.cluster.elections, result.cluster.takeovers) == (0, ())
    assert "while the link between etcd1 and etcd3 was broken" in result.headline


def test_an_election_on_an_overloaded_host_neither_passes_nor_is_a_finding(tmp_path):
    result = analyzed("etcd-3.4-overloaded", tmp_path)
    row, found = assessed("follower-partition", lambda step: result)
    assert (row.state, found) == ("not-tested", {})
    assert "Can't tell whether the failure caused 1 election" in row.reason


@pytest.mark.parametrize(
    ("question", "elections", "kinds"),
    [
        ("follower-partition", 1, ["needless-election"]),
        ("link-broken", 1, []),
        ("link-broken", 2, ["needless-election"]),
        ("leader-slow", 1, []),
        ("leader-slow", 2, ["needless-election"]),
    ],
)
def test_one_election_may_get_around_a_bad_link(question, elections, kinds):
    pause = WritePause(3.0, 4.0)
    views = (2.5, "n2", None, 2), (3.0, "n1", None, 2), (7.0, "n3", "n3", 3)
    found = assessed(question, scene(*views, pause=pause, direct=pause, elections=elections))[1]
    assert list(found) == kinds
    assert all("n2 was the first to give up on the leader n1" in each.text for each in found.values())


def test_a_pause_without_an_election_names_the_follower():
    pause = WritePause(INJECTED, ROLLED_BACK + 20)
    found = assessed("link-broken", scene(pause=pause, direct=pause))[1]
    assert list(found) == ["needless-pause"]
    assert found["needless-pause"].text.endswith(
        "and resumed only after the failure had ended. n1 stayed the leader, but could not reach n2."
    )


@pytest.mark.parametrize("pause", [WritePause(INJECTED, 8.0), WritePause(ROLLED_BACK - 40, 30.0)])
def test_an_election_excuses_no_pause_that_outlasts_the_failure_or_is_long(pause):
    views = (3.0, "n1", None, 2), (7.0, "n3", "n3", 3)
    assert (
        "needless-pause" in assessed("link-broken", scene(*views, pause=pause, direct=pause, elections=1))[1]
    )


def test_an_election_that_gets_around_a_bad_link_is_no_slow_recovery():
    pause, views = WritePause(ROLLED_BACK - 18, 12.1), ((3.0, "n1", None, 2), (7.0, "n3", "n3", 3))
    assert assessed("link-broken", scene(*views, pause=pause, direct=pause, elections=1))[1] == {}


@pytest.mark.parametrize("direct", [None, WritePause(INJECTED, 2.5)])
def test_clients_that_wait_at_the_follower_are_no_pause_of_the_cluster(direct):
    assert assessed("follower-partition", scene(pause=WritePause(INJECTED, 6.0), direct=direct))[1] == {}


def test_a_pause_on_an_overloaded_host_is_no_finding():
    pause = WritePause(INJECTED, 6.0, in_doubt=True)
    row, found = assessed("leader-slow", scene(pause=pause, direct=pause))
    assert (row.state, found) == ("not-tested", {})


def test_a_pair_of_nodes_is_told_to_add_a_third():
    found = assessed("follower-partition", scene(elections=1, nodes=("n1", "n2")), store(2, "etcd"))[1]
    assert found["needless-election"].fix.startswith("Add a third node")


def test_a_fault_that_a_limit_has_cut_short_does_not_pass():
    row, _ = assessed("follower-partition", scene(), max_durations={"orders": 3.0})
    assert row.state == "not-tested"
