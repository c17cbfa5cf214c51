"""Which steps need the consent to data loss: every question against every way of keeping data."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from engine.assessment import Options, Plan, Step, questions
from engine.assessment.cluster.followers import FurtherFollowerCrash
from engine.assessment.commands import verification
from engine.assessment.plans import data_loss, planning
from engine.assessment.questions import Trait
from engine.assessment.result import Finding
from engine.assessment.wording import warnings_of
from engine.clients.usage import Volatile, Volatility
from engine.drivers.kernel import Kernel
from engine.target import Target
from tests.support.records import evidence
from tests.support.records.applications import ORDER, service
from tests.support.records.stores import store

# The worst that a question does to a store, the mildest first.
NOTHING, FAILOVER, FOLLOWER_ENDS, LEADER_ENDS, ALWAYS = "nothing", "failover", "follower", "leader", "always"
ON_CLUSTER = {
    "follower-crash": FOLLOWER_ENDS,
    "node-killed": FOLLOWER_ENDS,
    "switchover": FAILOVER,
    **dict.fromkeys(("leader-freeze", "leader-partition", "lock-partition", "leader-demoted"), FAILOVER),
    "leader-silent": FAILOVER,
    **dict.fromkeys(("follower-partition", "link-broken", "leader-slow"), FAILOVER),
    "second-failover": LEADER_ENDS,
    **dict.fromkeys(("leader-crash", "leader-restart", "rolling-restart"), LEADER_ENDS),
    **dict.fromkeys(("restart", "leader-killed", "leader-cut-off"), LEADER_ENDS),
    **dict.fromkeys(("majority-down", "all-crash", "disk-stall", "power-failure"), ALWAYS),
}
WHY = "The test says so."
ANY_END = {FOLLOWER_ENDS, LEADER_ENDS}
# By the way of keeping data: what the servers tell, what the drivers tell, and what destroys the data.
WAYS = {
    "on disk": (evidence.ON_DISK, "", set()),
    "in the leader's memory": (evidence.NO_APPEND_ONLY_FILE, "", {LEADER_ENDS}),
    "unreplicated": (Volatility(Volatile.UNREPLICATED, WHY, Volatile.ANY_NODE), "", {LEADER_ENDS, FAILOVER}),
    "in each node's memory": (Volatility(Volatile.ANY_NODE, WHY, Volatile.ANY_NODE), "", ANY_END),
    "on storage that ends": (evidence.ON_DISK, WHY, ANY_END),
    "on disk until the next start": (
        evidence.ON_DISK._replace(without_files=Volatile.LEADER),
        WHY,
        {LEADER_ENDS},
    ),
}


def planned(*services: Target, **options) -> Plan:
    with patch.object(Kernel, "why_not_offered", lambda *_: ""):
        return planning.plan(services[0], services, options=Options(**options), rehearse=False)


def application(db: Target) -> tuple[Target, Target]:
    return service("api", nodes=2, depends_on=[db.name], journeys=[ORDER]), db


def plans_of(db: Target, **options) -> list[Plan]:
    """Returns the plans that ask all questions: of the store, of its health checks, and of its application."""
    return [
        planned(db, locks=True, **options),
        planned(db, test_data=False, **options),
        planned(*application(db), restart=True, **options),
    ]


def cluster() -> Target:
    return store(kind="postgres", entry="127.0.0.1:9")


def asked(plans: list[Plan]) -> set[tuple[str, str]]:
    return {(step.dependency, name) for plan in plans for step in plan.steps for name in step.asked}


def left_out(plans: list[Plan]) -> set[tuple[str, str]]:
    gaps = (gap for plan in plans for gap in plan.not_tested if "--allow-data-loss" in gap.remedy)
    return {(gap.dependency, gap.question) for gap in gaps}


def all_steps(plan: Plan) -> list[Step]:
    return [*plan.steps, *plan.repairs, *(plan.full.steps + plan.full.repairs if plan.full else ())]


def test_the_table_has_every_question_that_can_end_or_replace_a_node_of_a_cluster():
    harmful = Trait.ENDS_NODE | Trait.HITS_LEADER | Trait.ISOLATES | Trait.HANDS_OVER | Trait.SPARES_LEADER
    # test_followers.py checks the questions that only some clusters get.
    usual = {
        name: q
        for name, q in questions.questions_in_order().items()
        if not isinstance(q, FurtherFollowerCrash)
    }
    del usual["leader-deleted"]  # test_store_in_pods.py checks it
    del usual["host-down"]  # it needs a coordinator
    del usual["group-coordinator-killed"]  # it needs Kafka
    assert {name for name, each in usual.items() if each.traits & harmful} == set(ON_CLUSTER)


@pytest.mark.parametrize("way", WAYS)
def test_a_question_needs_consent_exactly_if_it_can_destroy_data_that_is_kept_in_this_way(way):
    running, why_empty, destroying = WAYS[way]
    with evidence.known(running, why_empty):
        refused, allowed = plans_of(cluster()), plans_of(cluster(), allow_data_loss=True)
    expected = {("orders", name) for name, does in ON_CLUSTER.items() if does in {ALWAYS, *destroying}}
    assert asked(allowed) >= {("orders", name) for name in ON_CLUSTER}
    assert left_out(refused) == expected
    assert asked(refused) == asked(allowed) - expected
    assert not left_out(allowed)
    assert not any(step.may_lose_data for plan in refused for step in all_steps(plan))
    for step in (step for plan in allowed for step in plan.steps):
        assert step.may_lose_data == any((step.dependency, name) in expected for name in step.asked)


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize(
    "kind", ["redis", "postgres", "etcd", "mongodb", "mysql", "nats", "zookeeper", "http"]
)
def test_no_step_ends_a_node_of_a_store_about_which_nothing_is_known(kind, nodes):
    requests = {"requests": {"write": "PUT /kv/{key}", "read": "GET /kv/{key}"}} if kind == "http" else {}
    db = store(nodes, kind, connection=requests, depends_on=["etcd"])
    caller = planned(db, replace(store(kind="etcd"), name="etcd"), test_data=False, restart=True)
    plans = [*plans_of(db), planned(db, only=("node-killed",)), caller]
    ended = {name for plan in plans for step in all_steps(plan) for _, _, name in step.endings}
    assert ended == {"api"}  # a stateless service needs no consent
    assert all(
        "Can't check whether orders" in gap.reason
        for gap in plans[3].not_tested
        if gap.action == "allow-data-loss"
    )
    assert ("orders", "node-killed") in left_out(plans)


def test_a_rolling_restart_of_an_http_store_needs_consent():
    db = store(kind="http", connection={"requests": {"write": "PUT /kv/{key}", "read": "GET /kv/{key}"}})
    assert ("orders", "rolling-restart") in left_out([planned(db)])
    (step,) = planned(db, only=("rolling-restart",), allow_data_loss=True).steps
    assert step.may_lose_data


def test_a_mistake_in_the_url_does_not_lead_to_a_kill_without_consent():
    with evidence.known(evidence.NO_APPEND_ONLY_FILE):
        plan = planned(store(1, connection={"options": {"read_from": "replica"}}))
    assert not any(step.endings for step in plan.steps)
    assert ("orders", "node-killed") in left_out([plan])


def test_the_warning_names_the_store_and_not_its_caller():
    plan = planned(*application(store(1)), allow_data_loss=True)
    (warning,) = (str(each) for each in warnings_of(plan.steps) if "destroy" in str(each))
    assert warning.startswith("May destroy the data of orders.")


def test_the_fix_of_an_applications_finding_is_not_verified_without_consent():
    finding = Finding(
        "no-reconnect", "api", "orders", "", "", "1", "key", "orders#restart", question="restart"
    )
    plan = planned(*application(store(1)), only=verification.options_for(finding).only)
    with pytest.raises(data_loss.NeedsConsent, match="Can't check whether orders has an append-only file"):
        verification.refuse_left_out(finding, plan)
