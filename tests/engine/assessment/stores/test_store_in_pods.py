"""The assessment of a store in Kubernetes: what is planned with which access, and what a deletion is called."""

# ruff: noqa: F811 - the fixtures are imported

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from engine import undo
from engine.assessment import Options, Plan
from engine.assessment.cluster import pods
from engine.assessment.plans import planning
from engine.assessment.reports.reporting import build_report
from engine.drivers.ephemeral import Ephemeral
from engine.drivers.kubernetes import chart
from engine.faults.delete_pod import DeletePod
from engine.judge.result_parts.cluster_result import Takeover, WritePause
from engine.target import Target
from engine.wire import agent
from tests.support.harness.deadline import until
from tests.support.kubernetes.fixtures import cluster, params, server, state  # noqa: F401
from tests.support.records import evidence
from tests.support.records.stores import changed, driven, losing, planned, sound, store

INSIDE = {"follower-crash", "leader-crash", "leader-restart", "majority-down", "all-crash"}
INSIDE |= {"leader-freeze", "leader-partition", "second-failover"}
INSIDE |= {"follower-partition", "link-broken", "leader-slow"}


@pytest.fixture
def in_pods(cluster, params):
    """Returns a function that describes three pods of a StatefulSet, with the given parameters of their driver."""
    cluster.add_workload("statefulsets", "orders", 3)
    cluster.settle()

    def described(**more) -> Target:
        nodes = [
            {
                "name": f"n{n + 1}",
                "address": f"127.0.0.1:{n + 1}",
                "driver": {"kubernetes": {**params, "pod": f"orders-{n}", **more}},
            }
            for n in range(3)
        ]
        return Target.from_dict({"name": "orders", "kind": "redis", "nodes": nodes})

    return described


def rehearsed(service: Target) -> Plan:
    with evidence.known(evidence.ON_DISK):
        return planning.plan(service, [service], options=Options(allow_data_loss=True))


def asked(plan: Plan) -> set[str]:
    return {name for step in plan.steps for name in step.asked}


def gaps(plan: Plan) -> dict[str, str]:
    return {gap.question: f"{gap.reason} {gap.remedy}" for gap in plan.not_tested}


def test_with_the_api_alone_no_deletion_stands_in_for_a_crash(in_pods):
    plan = rehearsed(in_pods())
    assert asked(plan) == {"no-failure", "leader-deleted", "rolling-restart", "switchover"}
    assert gaps(plan).keys() == {*INSIDE, "power-failure"}
    for name in INSIDE:
        assert "`helm install chaosboard " in gaps(plan)[name]
        assert "--set 'namespaces={shop}'`" in gaps(plan)[name]
    assert gaps(plan)["leader-crash"].startswith("A crash needs")
    assert gaps(plan)["leader-freeze"].startswith("A freeze needs")
    assert gaps(plan)["power-failure"].startswith("A power failure can't")


@pytest.mark.parametrize(("question", "kind"), [("disk-stall", "etcd"), ("host-down", "redis")])
def test_no_disk_and_no_host_of_a_pod_is_hit(in_pods, question, kind):
    sentinels = store(name="sentinels", connection={"sentinel": "orders"})
    service = replace(in_pods(agent="node-1"), kind=kind, depends_on=("sentinels",))
    with evidence.known(evidence.ON_DISK):
        plan = planning.plan(service, [service, sentinels], options=Options(only=(question,)), rehearse=False)
    assert "can't be tested on pods" in gaps(plan)[question]


def test_inside_the_cluster_the_remedy_turns_the_agents_on(in_pods, monkeypatch):
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("POD_NAMESPACE", "tools")
    assert "-n tools --reuse-values --set agents.enabled=true`" in gaps(planned(in_pods()))["leader-crash"]


def test_only_pods_are_deleted_and_only_with_the_consent_that_their_data_needs(in_pods):
    assert "leader-deleted" not in {*asked(planned(store())), *gaps(planned(store()))}
    assert "--allow-data-loss" in gaps(planned(in_pods()))["leader-deleted"]
    step = planned(in_pods(agent="node-1"), allow_data_loss=True).step("orders (leader-deleted)")
    assert step.may_lose_data
    assert step.document["faults"] == [
        {"for": "300s", "until": "30 writes, replaced", "delete-pod": {"nodes": "leader"}}
    ]


def test_pods_restart_at_once_before_the_back_off_grows_and_get_their_long_grace_period(in_pods, cluster):
    cluster.patch("pods", "shop", "orders-0", {"spec": {"terminationGracePeriodSeconds": 1800}})
    plan = planned(in_pods(agent="node-1"), allow_data_loss=True)
    assert [step.key for step in plan.steps[:2]] == ["orders (no-failure)", "orders (leader-restart)"]
    (entry,) = plan.step("orders (rolling-restart)").document["faults"]
    assert entry["rolling-restart"]["grace"] == "300s"


def test_the_leader_of_pods_crashes_only_if_it_can_be_kept_down(in_pods, monkeypatch):
    assert "leader-crash" in asked(rehearsed(in_pods(image="engine")))
    monkeypatch.setattr(Ephemeral, "why_not_keep_down", lambda *_: "It can't be kept down.", raising=False)
    plan = rehearsed(in_pods(image="engine"))
    assert "leader-restart" in asked(plan)
    assert "It can't be kept down." in gaps(plan)["leader-crash"]


def test_a_pod_with_an_agent_is_deleted_through_the_api_with_its_own_grace_period(in_pods, server, state):
    node = in_pods(agent="node-1").nodes[0]
    record = undo.inject(state, undo.prepare(state, "r", "f0", "delete-pod", DeletePod(), node, 60))
    until(lambda: (healed := undo.heal(state, record.id)) is None or healed.state == "clean")
    (deletion,) = [request for request in server.said if request.method == "DELETE"]
    assert deletion.path.endswith("/pods/orders-0")
    assert "gracePeriodSeconds" not in deletion.body


@pytest.mark.parametrize(
    ("denied", "question", "value"),
    [
        (("delete", "pods"), "leader-deleted", "kill"),
        (("watch", "pods"), "rolling-restart", "kill"),
        (("patch", "pods/ephemeralcontainers"), "all-crash", "ephemeral"),
        (("create", "pods/exec"), "leader-restart", "ephemeral"),
    ],
)
def test_a_missing_right_is_refused_in_the_plan_with_the_charts_value(
    in_pods, server, denied, question, value
):
    assert question in asked(rehearsed(in_pods(image="engine")))
    server.denied = {denied}
    why = gaps(rehearsed(in_pods(image="engine")))[question]
    assert (
        f"Grant it with a Role or ClusterRole, or with `--set rights.{value}=true` in the Helm chart." in why
    )


def test_each_right_of_the_chart_is_named_by_a_value_that_grants_it():
    rules = yaml.safe_load(Path("deploy/helm/chaosboard/rules.yaml").read_text())
    for value, own in rules.items():
        namespace = "" if value == "cordon" else "shop"
        rights = [(v, what, namespace) for rule in own for what in rule["resources"] for v in rule["verbs"]]
        expected = "shop among the `namespaces`" if value == "view" else f"`--set rights.{value}=true`"
        assert chart.how_to_grant(rights, rights).endswith(f"or with {expected} in the Helm chart")
    assert chart.how_to_grant([("list", "pods", "")]) == "Grant it with a Role or ClusterRole"


def test_a_pod_that_no_ephemeral_container_may_enter_is_refused_in_the_plan(in_pods, cluster):
    assert (
        "does not admit the ephemeral container: the policy allows no image"
        in (gaps(rehearsed(in_pods(image="banned")))["all-crash"])
    )
    assert "all-crash" in asked(rehearsed(in_pods(image="engine")))
    assert not any("ephemeralContainers" in pod["spec"] for pod in cluster.there("pods"))
    cluster.patch("pods", "shop", "orders-2", {"spec": {"hostNetwork": True}})
    plan = rehearsed(in_pods(image="engine"))
    assert asked(plan) == {"no-failure", "leader-deleted", "rolling-restart", "switchover"}
    assert "orders-2 shares the network" in gaps(plan)["all-crash"]


def test_a_kubernetes_node_without_an_agent_is_refused_in_the_plan(in_pods, monkeypatch):
    monkeypatch.setattr(agent, "_post", lambda *_: {"why": "The agent is not responding."})
    monkeypatch.setattr(agent, "_present", lambda: {"node-1"})
    plan = rehearsed(in_pods(agent="node-2"))
    assert asked(plan) == {"no-failure", "leader-deleted", "rolling-restart", "switchover"}
    assert "No agent runs on the Kubernetes node node-2" in gaps(plan)["all-crash"]


@pytest.mark.parametrize("has_hook", [True, False])
def test_a_loss_after_a_deletion_is_its_own_finding_and_points_to_the_hook(in_pods, cluster, has_hook):
    if has_hook:
        sidecar = {"name": "sentinel", "lifecycle": {"preStop": {"exec": {"command": ["true"]}}}}
        cluster.patch("pods", "shop", "orders-0", {"spec": {"initContainers": [sidecar]}})
    service = in_pods(image="engine")
    plan = planned(service, allow_data_loss=True, only=("leader-deleted", "leader-partition"))
    live = rehearsed(service)
    assert len(live.step("orders (leader-deleted)").document["faults"]) == (3 if has_hook else 1)
    plan = replace(plan, store=live.store)
    found = {
        each.question: each for each in build_report(plan, driven(plan, lambda s: losing(sound(s)))).findings
    }
    assert found["leader-deleted"].text.endswith("lost when the pod of the leader of orders was deleted.")
    assert found["leader-deleted"].fix.startswith(pods.HOOK) is has_hook
    assert "preStop" not in found["leader-partition"].fix


def test_a_crash_does_not_pass_if_a_supervisor_restarts_the_leader_before_a_failover():
    def restarted(step):
        result = sound(step)
        faults = tuple(replace(fault, started_by_rollback=False) for fault in result.faults)
        return changed(
            replace(result, faults=faults, leader_changes=()), takeovers=(Takeover("f0", "n1", 0.9),)
        )

    plan = planned(allow_data_loss=True, only=("leader-crash",))
    (row,) = build_report(plan, driven(plan, restarted)).store.rows
    assert row.state == "not-tested"


@pytest.mark.parametrize(("down", "expected"), [(0.9, "passed"), (12.0, "not-tested")])
def test_a_restart_that_the_kubelet_delayed_is_not_a_quick_restart(down, expected):
    def restarted(step):
        result = sound(step)
        return replace(result, faults=tuple(replace(f, ended_at=f.injected_at + down) for f in result.faults))

    plan = planned(allow_data_loss=True, only=("leader-restart",))
    (row,) = build_report(plan, driven(plan, restarted)).store.rows
    assert row.state == expected


def test_a_slow_deletion_is_one_finding_apart_from_a_slow_failover_after_a_crash(in_pods):
    def slow(step):
        result = sound(step)
        faults = tuple(replace(fault, healing_at=70.0, healed_at=70.5) for fault in result.faults)
        return changed(replace(result, faults=faults, duration=75.0), pause=WritePause(2.0, 63.0))

    plan = planned(in_pods(image="engine"), allow_data_loss=True, only=("leader-crash", "leader-deleted"))
    found = {each.key: each.question for each in build_report(plan, driven(plan, slow)).findings}
    assert found == {
        "slow-failover:orders:in-failover": "leader-crash",
        "slow-failover:orders:in-deletion": "leader-deleted",
    }
