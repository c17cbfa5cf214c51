"""The consent to data loss follows what a fault does, also for services that are not a known store."""

from dataclasses import replace
from functools import partial

import pytest

from engine.assessment import Plan, wording
from engine.assessment.plans import data_loss
from engine.target import Target
from tests.engine.assessment.plans.test_data_loss import all_steps, asked, left_out, planned
from tests.support.records import applications, evidence
from tests.support.records.applications import ORDER
from tests.support.records.stores import store

service = partial(applications.service, stateless=False)
API = service("api", nodes=2, depends_on=["memo"], journeys=[ORDER])


def ended(plan: Plan) -> set[str]:
    return {name for step in all_steps(plan) for _, _, name in step.endings}


@pytest.mark.parametrize("kind", ["tcp", "http", "grpc", "dns"])
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_dependency_of_an_unknown_type_ends_only_with_a_mark_or_with_consent(kind, nodes):
    memo = service("memo", kind, nodes, depends_on=["db"])
    db = service("db", "postgres", driver=False)
    plan = planned(API, memo, db, restart=True)
    assert ended(plan) == {"api"}
    assert left_out([plan]) >= {("memo", "node-killed"), ("memo", "restart")}
    assert [gap.unmarked for gap in plan.refused_restarts] == ["memo"]

    marked = planned(API, replace(memo, stateless=True), db, restart=True)
    assert ended(marked) == {"api", "memo"}
    assert not any(step.may_lose_data for step in all_steps(marked))

    allowed = planned(API, memo, db, allow_data_loss=True)
    assert allowed.step("memo").risks_data_of == ("memo",)


def test_the_application_its_workers_and_nodes_with_a_command_end_without_a_mark():
    node = {"address": "127.0.0.1:9", "driver": {"process": {"command": ["sleep", "9"]}}}
    memo = Target.from_dict({"name": "memo", "kind": "tcp", "nodes": [node]})
    assert ended(planned(API, memo, service("mailer", "worker", depends_on=["memo"]))) == {
        "api",
        "memo",
        "mailer",
    }


def test_a_worker_that_the_application_calls_is_a_dependency():
    assert ended(planned(API, service("memo", "worker"))) == {"api"}


def test_the_writes_of_the_application_fail_only_with_a_mark_or_with_consent(monkeypatch):
    monkeypatch.setattr("engine.host.actors.failed_writes.why_not_here", str)
    api, disk_full = replace(API, depends_on=()), ("api", "disk-full")
    plan = planned(api)
    assert left_out([plan]) == {disk_full}
    assert disk_full not in asked([plan])
    assert disk_full in asked([planned(replace(api, stateless=True))])
    assert planned(api, allow_data_loss=True).step("api (disk-full)").may_lose_data


@pytest.mark.parametrize("fault", ["fail-writes", "corrupt-files", "truncate-files"])
def test_no_question_of_a_plugin_changes_the_files_of_the_application_or_a_durable_store(fault):
    step = planned(replace(API, depends_on=()), only=("node-killed",)).steps[0]
    step = replace(step, document={"faults": [{fault: {"nodes": "one"}}]})
    for target in (API, replace(store(kind="etcd"), name="api")):
        with evidence.known():
            kept, (gap,) = data_loss.Guard("api", [target], is_allowed=False, live=True).mark_or_drop([step])
        assert not kept
        assert "empty or damage" in gap.reason


def test_the_plan_names_the_mark_only_where_it_helps():
    plan = planned(replace(API, depends_on=("memo", "orders")), service("memo", "tcp"), store(1, "postgres"))
    groups = [group for group in wording.group_by_remedy(plan.not_tested) if group.action == data_loss.ALLOW]
    places = {"`stateless: true`" in group.remedy: {gap.unmarked for gap in group.rows} for group in groups}
    assert places[False] == {""}
    assert places[True] - {"api"} == {"memo"}


@pytest.mark.parametrize(
    ("kind", "running", "counts"),
    [
        ("redis", evidence.NO_APPEND_ONLY_FILE, True),
        ("redis", evidence.ON_DISK, False),
        ("postgres", evidence.NO_APPEND_ONLY_FILE, False),
    ],
)
def test_among_stores_the_mark_counts_only_for_a_cache_without_persistence(kind, running, counts):
    memo = replace(store(1, kind), name="memo", stateless=True)
    with evidence.known(running, "memo1 has no volume."):
        plan = planned(API, memo)
    assert ("memo" in ended(plan)) == counts
    assert any("is marked as stateless, but" in gap.reason for gap in plan.not_tested) != counts


def test_a_stored_step_is_refused_once_the_mark_is_gone():
    memo = service("memo", "tcp")
    step = planned(API, replace(memo, stateless=True)).step("memo")
    data_loss.refuse_unmarked("api", [replace(memo, stateless=True)], step)
    with pytest.raises(data_loss.NeedsConsent, match="whether memo keeps data in memory"):
        data_loss.refuse_unmarked("api", [memo], step)
