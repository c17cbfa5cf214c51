"""The questions about a second failover, the leader's host and the coordinator: their plans, and their findings.

The recorded results are those of real runs: Patroni with etcd on three hosts, and Redis with a quorum of 3 Sentinels.
"""

import json
import lzma
from dataclasses import replace
from pathlib import Path

import pytest

from engine import managers
from engine.assessment import Try, questions
from engine.assessment.cluster import coordinator, words
from engine.assessment.cluster.question import Store
from engine.assessment.reports.reporting import build_report
from engine.clients.usage import Usage
from engine.errors import Refused
from engine.judge.clusters.cluster_limits import FAILOVER
from engine.judge.result import Result
from engine.records.verdict import Judgement, Verdict
from engine.target import Target
from tests.support.records.stores import changed, planned

RECORDED = Path(__file__).with_name("coordinators.json.xz")
APART = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
TWO_ON_ONE = ("10.0.0.1", "10.0.0.2", "10.0.0.2")


def recorded(name: str) -> Result:
    return Result.from_dict(json.loads(lzma.decompress(RECORDED.read_bytes()))[name])


def service(name: str, kind: str, hosts, **parts) -> Target:
    nodes = [
        {"name": f"{name}{n}", "address": f"{host}:{n}", "driver": {"process": {"port": n}}}
        for n, host in enumerate(hosts, 1)
    ]
    return Target.from_dict({"name": name, "kind": kind, "nodes": nodes, **parts})


def patroni(members=APART) -> tuple[Target, Target]:
    return service("main", "postgres", APART, depends_on=["etcd"]), service("etcd", "etcd", members)


def sentinel(members=APART, servers=APART) -> tuple[Target, Target]:
    sentinels = service("redis-sentinel", "redis", members, connection={"sentinel": "mymaster"})
    return service("redis", "redis", servers, depends_on=[sentinels.name]), sentinels


def over_ssh(local: Target) -> Target:
    nodes = (
        replace(
            node, control="ssh", control_params={"host": node.host, "local": {"process": node.control_params}}
        )
        for node in local.nodes
    )
    return replace(local, nodes=tuple(nodes))


def findings(services, question: str, result: Result) -> dict:
    plan = planned(*services, only=(question,), allow_data_loss=True)
    found = build_report(plan, [Try(plan.steps[0].key, "1", result)])
    return {finding.key: finding for finding in found.findings}


def without_takeover(result: Result, number: int) -> Result:
    takeovers = list(result.cluster.takeovers)
    takeovers[number] = replace(takeovers[number], to=None, after=None, took_writes=False)
    missing = Judgement(FAILOVER, Verdict.VIOLATED, "No failover")
    others = (each for each in result.expectations if each.name != FAILOVER)
    return changed(replace(result, expectations=(*others, missing)), takeovers=tuple(takeovers))


@pytest.mark.parametrize(
    ("members", "servers", "most", "named"),
    [
        (APART, APART, 1, "10.0.0.1:1, or 10.0.0.2:2, or 10.0.0.3:3."),
        (TWO_ON_ONE, APART, 2, "10.0.0.1:1, or 10.0.0.2:2 and 10.0.0.2:3."),
        (["127.0.0.1"] * 3, ["127.0.0.1"] * 3, 1, "127.0.0.1:1."),
        (["172.18.0.5", "172.18.0.6"], APART, 1, "172.18.0.5:1."),
    ],
    ids=["three hosts", "two on one host", "one host", "containers"],
)
def test_the_plan_names_the_members_that_fail_with_a_host(members, servers, most, named):
    (step,) = planned(*sentinel(members, servers), only=("host-down",), allow_data_loss=True).steps
    beside, leader = step.document["faults"]
    assert (beside["service"], beside["kill"]["nodes"]) == ("redis-sentinel", [f"beside-leader:{most}"])
    assert leader["during"]
    assert f"on the leader's host: {named}" in step.notes[0]


def test_a_coordinator_on_hosts_of_its_own_is_not_hit_with_the_leader():
    plan = planned(*map(over_ssh, patroni(["10.0.1.1", "10.0.1.2"])), only=("host-down",))
    assert not plan.steps
    assert any("does not apply" in gap.reason for gap in plan.not_tested)


@pytest.mark.parametrize(("members", "question"), [(TWO_ON_ONE, "host-down"), (APART, "coordinator-down")])
def test_killing_most_members_of_an_etcd_needs_consent(members, question):
    assert not planned(*patroni(members), only=(question,)).steps
    (step,) = planned(*patroni(members), only=(question,), allow_data_loss=True).steps
    assert step.risks_data_of == ("etcd",)


def test_the_limit_of_the_coordinator_holds():
    store, etcd = patroni(TWO_ON_ONE)
    plan = planned(store, replace(etcd, max_down=0.34), only=("host-down",), allow_data_loss=True)
    assert not plan.steps
    assert any("2 of 3 nodes of etcd" in gap.reason for gap in plan.not_tested)


def test_an_unknown_coordinator_is_a_gap_with_a_remedy():
    store = service("main", "postgres", APART, connection={"manager": ["http://:8008"]})
    (gap,) = planned(store, only=("host-down",)).not_tested
    assert gap.remedy == "Add that service, and list it in depends_on of main."


def test_a_list_that_lacks_some_sentinels_is_refused():
    store, sentinels = sentinel()
    with pytest.raises(Refused, match="has only 3 of them"):
        coordinator.Coordinator(sentinels, {}, callers=5).known(store)


def test_the_host_stays_down_until_the_lock_of_the_leader_can_expire():
    store, etcd = patroni()
    cluster = Store(
        store, True, 20.0, 40.0, Usage(), coordinator=coordinator.find_coordinator(store, [etcd], live=False)
    )
    ((_, crash),) = questions.get_question("host-down").faults(cluster)
    assert crash.longest > 40


def test_a_quorum_counts_only_above_a_majority():
    needed = [managers.usual("redis").quorum(3, {"quorum": value}) for value in "123"]
    assert needed == [(2, ""), (2, ""), (3, "quorum")]


def test_a_quorum_that_no_host_can_spare_is_named():
    found = findings(sentinel(), "host-down", recorded("sentinel-host"))["single-point:redis:host-down"]
    assert not found.is_risk
    assert (
        "That left 2 of 3 nodes of redis-sentinel, and a failover needs 3 because of `quorum`" in found.text
    )
    assert "`quorum 2` (now `3`)" in found.fix


def test_no_setting_is_advised_if_no_majority_is_left():
    services = sentinel(APART[:2])
    found = findings(services, "host-down", recorded("sentinel-host"))["single-point:redis:host-down"]
    assert found.fix.startswith("Run at least three Sentinels")


def test_a_failover_after_the_return_of_the_members_proves_nothing():
    result = recorded("patroni-host")
    members, leader = result.faults
    result = replace(result, faults=(replace(members, healing_at=leader.injected_at + 1), leader))
    plan = planned(*patroni(), only=("host-down",), allow_data_loss=True)
    gaps = build_report(plan, [Try(plan.steps[0].key, "1", result)]).not_tested
    assert any("The host was back too soon" in gap.reason for gap in gaps)


def test_the_host_of_a_follower_can_be_the_weak_one():
    assert "single-point:main:host-down" not in findings(patroni(), "host-down", recorded("patroni-host"))
    found = findings(patroni(TWO_ON_ONE), "host-down", recorded("patroni-host"))[
        "single-point:main:host-down"
    ]
    assert found.is_risk
    assert "the host of main2 would leave 1 of 3 nodes of etcd" in found.text


def test_a_failover_outweighs_a_list_of_members_that_is_too_short():
    found = findings(patroni(APART[:1]), "host-down", recorded("patroni-host"))
    assert "single-point:main:host-down" not in found


def test_two_nodes_get_no_second_crash():
    assert not planned(*sentinel(servers=APART[:2]), only=("second-failover",), allow_data_loss=True).steps


def test_two_sound_failovers_are_only_slow():
    assert set(findings(patroni(), "second-failover", recorded("patroni-second"))) == {"slow-failover:main"}


@pytest.mark.parametrize(
    ("number", "key", "said"),
    [
        (0, "single-point:main", "crashed for the first time"),
        (1, "single-point:main:second-failover", "crashed too. The first failover had taken"),
    ],
)
def test_the_finding_says_which_failover_did_not_come(number, key, said):
    found = findings(patroni(), "second-failover", without_takeover(recorded("patroni-second"), number))
    assert said in found[key].text


def test_a_leader_that_steps_down_without_its_coordinator_is_a_risk():
    (found,) = findings(patroni(), "coordinator-down", recorded("patroni-coordinator")).values()
    assert (found.key, found.is_risk) == ("needless-pause:main:coordinator-down", True)
    assert "db1 was no longer the leader after" in found.text
    assert "`failsafe_mode: true` (now `false`)" in found.fix


@pytest.mark.parametrize(
    ("services", "name"), [(patroni(), "patroni-failsafe"), (sentinel(), "sentinel-coordinator")]
)
def test_a_leader_that_keeps_taking_writes_gets_no_finding(services, name):
    assert not findings(services, "coordinator-down", recorded(name))


def test_a_pause_without_the_coordinator_is_no_finding_on_an_overloaded_host():
    result = recorded("patroni-coordinator")
    result = changed(result, pause=replace(result.cluster.pause, in_doubt=True))
    assert not findings(patroni(), "coordinator-down", result)


def test_the_table_says_that_new_connections_need_the_sentinels():
    plan = planned(*sentinel(), only=("coordinator-down",))
    found = build_report(plan, [Try(plan.steps[0].key, "1", recorded("sentinel-coordinator"))])
    assert any("new connections failed for" in line for line in words.format_table(found.store))
