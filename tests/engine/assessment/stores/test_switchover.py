"""The question `switchover`: by a manager, or by the command of a managed store."""

from dataclasses import replace

import pytest

from engine.assessment.cluster import failover_command
from engine.assessment.reports.reporting import build_report
from engine.errors import BadInput
from engine.judge.result_parts.cluster_result import WritePause
from engine.run.commands.assess_file import Described
from tests.support.records.stores import INJECTED, changed, driven, losing, planned, sound, store

COMMAND = "cloud fail-over 'my db'"


def faults_of(plan):
    return {step.asked[0]: fault for step in plan.steps for fault in step.document["faults"]}


def assessed(change):
    plan = planned(store(1, "postgres", has_driver=False), failover_command=COMMAND, only=("switchover",))
    return build_report(plan, driven(plan, lambda step: change(sound(step))))


def test_without_a_command_the_manager_switches_over():
    assert faults_of(planned())["switchover"]["transfer-leader"] == {"nodes": "leader"}
    assert "switchover" not in faults_of(planned(store(kind="kafka")))


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_store_without_a_driver_is_switched_over_only_by_a_command(nodes):
    plan = planned(store(nodes, "mongodb", has_driver=False))
    assert not faults_of(plan)
    assert "--failover-command" in next(gap.remedy for gap in plan.not_tested if gap.question == "switchover")


@pytest.mark.parametrize("has_driver", [False, True])
def test_the_command_is_the_only_fault(has_driver):
    plan = planned(store(kind="postgres", has_driver=has_driver), failover_command=COMMAND)
    (fault,) = faults_of(plan).values()
    assert fault["failover-command"] == {"command": ["cloud", "fail-over", "my db"]}
    rows = {row.question: row for row in build_report(plan, driven(plan)).store.rows}
    assert (rows["switchover"].state, rows["leader-crash"].state) == ("passed", "not-tested")
    assert "only fault" in rows["leader-crash"].reason


def test_data_that_is_only_in_memory_needs_consent():
    cache = store(1, has_driver=False)
    assert not faults_of(planned(cache, failover_command=COMMAND))
    assert planned(cache, failover_command=COMMAND, allow_data_loss=True).steps[-1].may_lose_data


def test_a_loss_is_a_defect_and_a_long_pause_is_a_risk():
    assert assessed(losing).headline.startswith("orders loses writes when the leader is switched over")
    slow = assessed(lambda result: changed(result, pause=WritePause(INJECTED, 40.0)))
    assert [(each.kind, each.is_risk) for each in slow.findings] == [("slow-failover", True)]
    assert slow.store.rows[0].after_rollback is None


def test_a_command_without_an_effect_does_not_pass():
    found = assessed(lambda one: replace(one, faults=(replace(one.faults[0], untested="cloud did nothing"),)))
    assert (found.verdict, "cloud did nothing" in found.store.rows[0].reason) == ("unknown", True)


def test_an_application_is_refused_with_the_way_to_test_it():
    with pytest.raises(BadInput, match="choose “Fail over” in Add test"):
        planned(store(kind="http"), failover_command=COMMAND)


@pytest.mark.parametrize(
    ("given", "why"),
    [
        ("cloud fail-over && sleep 5", "without a shell"),
        ("cloud 'fail", "open quote"),
        ("REGION=west", "Enter a program"),
        ("LD_PRELOAD=x.so cloud", "can run other code"),
        ("cloud \0", "null character"),
        ({"command": "cloud"}, "Enter a program"),
    ],
)
def test_a_mistake_in_the_command_is_named(given, why):
    with pytest.raises(BadInput, match=why):
        failover_command.read_command(given)


def test_a_file_names_the_command_and_its_secrets_are_sealed(tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    command = ["REGION=west", "API_TOKEN=not-for-the-plan", "cloud", "size=2"]
    described = Described.of_document({"targets": [store().to_dict()], "failover_command": command})
    parameters = failover_command.parse_fault_parameters(described.failover_command)
    assert (parameters["command"], parameters["env"]["REGION"]) == (["cloud", "size=2"], "west")
    assert parameters["env"]["API_TOKEN"].startswith("sealed:")
