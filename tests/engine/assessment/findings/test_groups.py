"""Kafka's consumer groups and its quorum, on recorded runs of a real pipeline."""

from dataclasses import replace

import pytest

from engine.assessment import runs
from engine.assessment.advice import diagnosis, remedies
from engine.assessment.diagnosis import rule_checks
from engine.assessment.questions import Questions, Subject
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.runs import failures
from engine.collectors import Entry, NodeRecording
from engine.errors import Refused
from engine.inspection import duties
from engine.judge.result import Result
from engine.judge.result_parts.recovery_result import LATE
from engine.run.child_processes import journey_process
from engine.stores.kafka.group_coordinator_killed.question import GroupCoordinatorKilled
from engine.stores.kafka.kafka_lag.collector import KafkaLag
from engine.stores.kafka.protocol import groups
from engine.stores.kafka.protocol.broker import Partition
from tests.support.records import kafka_pipeline
from tests.support.records.applications import planned, shop
from tests.support.records.kafka_pipeline import record

ALL = ["kafka1", "kafka2", "kafka3"]


def changed(run, *, group=None, fault=None, settings=None):
    """Returns the run with other values in its group's row, its first fault or its settings."""
    result = run.result
    rows = [row | (group or {}) for row in result.measurements["kafka-lag"]]
    kept = [row for row in result.settings if row.name not in (settings or {})]
    kept += [
        replace(result.settings[0], service="", name=name, value=value, nodes=tuple(nodes))
        for name, values in (settings or {}).items()
        for value, nodes in values.items()
    ]
    faults = (replace(result.faults[0], **(fault or {})), *result.faults[1:])
    measurements = {**result.measurements, "kafka-lag": rows}
    return replace(
        run, result=replace(result, measurements=measurements, faults=faults, settings=tuple(kept))
    )


def findings(run):
    return {each.kind: each for each in runs.findings_of(run)}


def plain(words):
    return words.replace("\xa0", " ")


def test_a_group_without_a_coordinator_is_blamed_on_its_offsets_and_not_on_the_consumer():
    (found,) = runs.findings_of(record("coordinator"))
    assert (found.kind, found.service, found.is_risk) == ("stopped-group", "kafka", False)
    assert plain(found.text) == (
        "Group order-writer committed nothing for at least 1 min 41 s and fell 394 records behind. "
        "The group's partition of __consumer_offsets has 1 replica, on kafka1."
    )
    assert "`offsets.topic.replication.factor=3` (now `1`)" in found.fix


def test_the_issue_of_a_runs_finding_has_no_command_for_assessments():
    (found,) = runs.findings_of(record("coordinator"))
    assert "--verify" not in formats.issue(found)
    assert "--verify stopped-group:kafka" in formats.issue(replace(found, experiment=""))


def test_a_setting_that_is_right_already_is_not_advised():
    run = changed(record("coordinator"), settings={"offsets.topic.replication.factor": {"3": ALL}})
    fix = findings(run)["stopped-group"].fix
    assert ("three replicas" in fix, "replication.factor" in fix) == (True, False)


def test_replicas_that_must_all_be_in_sync_are_the_cause():
    found = findings(changed(record("coordinator"), group={"replicas": ALL, "min_in_sync": 3}))[
        "stopped-group"
    ]
    assert found.text.endswith("has 3 replicas, on kafka1, kafka2 and kafka3, and a commit needs 3 in sync.")
    assert found.fix.startswith("Set `min.insync.replicas=2` (now `3`)")


def test_a_consumer_is_blamed_only_if_its_group_could_commit_and_never_did():
    run = changed(record("coordinator"), group={"replicas": ALL})
    (found,) = runs.findings_of(run)
    assert (found.kind, found.service) == ("no-reconnect", "consumer")
    assert found.text.endswith("fell 394 records behind.")
    stops = [stop | {"is_over": True} for stop in run.result.measurements["kafka-lag"][0]["stops"]]
    (found,) = runs.findings_of(changed(run, group={"stops": stops}))
    assert (found.kind, found.text.endswith("fell 394 records behind.")) == ("missed-limit", True)


@pytest.mark.parametrize(
    "change",
    [
        {"group": {"is_active": False}},
        {"group": {"replicas": []}},
        {"fault": {"ended_at": 12.0}},
        {"fault": {"nodes": tuple(ALL)}},
    ],
    ids=["no consumers", "replicas unread", "shorter than a failover", "all brokers"],
)
def test_the_offsets_are_not_blamed_without_evidence(change):
    assert diagnosis.find_weakness(changed(record("coordinator"), **change).result) is None


def test_only_a_crash_of_the_coordinator_clears_the_finding():
    (found,), fixed = runs.findings_of(record("coordinator")), record("fixed-coordinator")
    assert (runs.findings_of(fixed), runs.why_not_cleared(fixed, found)) == ([], "")
    other = next(node for node in ALL if node not in fixed.result.faults[0].nodes)
    observations = changed(fixed, fault={"nodes": (other,)}).observations
    assert not rule_checks.check(observations[0], observations, "stopped-group").cleared


def test_a_killed_consumer_is_told_its_session_timeout():
    run = record("consumer")
    (found,) = runs.findings_of(run)
    assert found.fix.startswith("Check that consumer sets `session.timeout.ms=6000`")
    (found,) = runs.findings_of(changed(run, group={"stops": []}))
    assert "session.timeout.ms" not in found.fix
    assert "38.5 s after the rollback" in plain(found.fix)


def test_a_killed_consumer_that_has_not_resumed_gets_the_same_advice():
    result = record("consumer").result
    (journey,) = result.journeys
    waiting = replace(journey, effects=(replace(journey.effects[0], lost=20, stalled=20),))
    advice = remedies.advise_on_missed_limits(replace(result, journeys=(waiting,)), "worker", ["consumer"])
    assert "`session.timeout.ms=6000`" in advice[0].words


def test_work_that_waited_for_a_failover_asks_for_no_further_node():
    result = record("broker").result
    users = replace(result.users, recovery=replace(result.users.recovery, work=LATE))
    advice = remedies.advise_on_missed_limits(replace(result, users=users), "kafka", ALL)
    assert "`broker.session.timeout.ms=4000`" in advice[0].words
    assert "`controller.quorum.fetch.timeout.ms=1000`" in advice[0].words


def test_only_a_leader_is_said_to_have_had_no_successor():
    run = record("broker")
    (found,) = runs.findings_of(run)
    assert ("`broker.session.timeout.ms=4000`" in found.fix, "took over" in found.fix) == (True, False)
    (found,) = runs.findings_of(changed(run, fault={"nodes": ("kafka1",)}))
    assert found.fix.endswith("No other node took over in time.")


@pytest.mark.parametrize(("set_to", "kind", "waits"), [(0, "kafka", 60), (5, "kafka", 5), (0, "redis", 0)])
def test_a_run_waits_for_a_consumer_to_rejoin_its_group(set_to, kind, waits):
    run = record("consumer")
    experiment = replace(run.experiment, recovery=replace(run.experiment.recovery, redelivery=set_to))
    services = [replace(each, kind=kind) if each.name == "kafka" else each for each in run.services]
    assert journey_process.time_for_redelivery(experiment, services) == waits


def test_a_stopped_group_is_the_same_finding_where_no_rule_can_judge_the_run(monkeypatch):
    (by_rule,) = runs.findings_of(record("coordinator"))
    monkeypatch.setattr(runs.RunRecord, "observations", [])
    (by_limit,) = runs.findings_of(record("coordinator"))
    assert (by_limit.kind, by_limit.key, by_limit.fix) == ("missed-limit", by_rule.key, by_rule.fix)


@pytest.mark.parametrize(
    ("name", "after", "situation"),
    [("coordinator", 1, ""), ("coordinator", -0.1, "job"), ("consumer", 1, "job")],
)
def test_a_loss_of_new_writes_needs_no_repeats_where_no_rule_can_judge_the_run(name, after, situation):
    run = record(name)
    document, at = run.result.to_dict(), run.result.faults[0].injected_at + after
    mark = {
        "mark": "a",
        "kind": "lost",
        "at": at,
        "time": "",
        "found": 0,
        "acknowledged": True,
        "fault": "f0",
    }
    document["journeys"][0]["effects"][0] |= {"lost": 3, "stalled": 0, "marks": [mark] * 3}
    wrong_data = failures.build_run_finding(run, "missed-limit", "Wrong data", 80, "Lost", run.result.faults)
    assert runs.timing.situation_of(wrong_data, replace(run, result=Result.from_dict(document))) == situation


def test_the_loss_of_a_zone_names_the_quorum():
    (found,) = runs.findings_of(record("zone"))
    assert found.label == "Lost quorum"
    assert "2 of its 3 controllers are in zone-a (kafka1 and kafka2)" in found.text
    assert found.fix.startswith("Spread the controllers and brokers of kafka over three zones")
    assert remedies.advise_on_run(record("zone").result, "kafka", ALL)[0].words == found.fix


@pytest.mark.parametrize(
    ("down", "settings", "words"),
    [
        (ALL[:2], {"broker.rack": {}}, "2 of its 3 controllers were down (kafka1 and kafka2)"),
        (ALL[:2], {"controller.quorum.voters": {"": ALL}}, "2 of its 3 controllers are in zone-a"),
        (ALL[:2], {"controller.quorum.voters": {"1,2,3,4,5": ALL}}, ""),
        (ALL[:2], {"process.roles": {"broker": ALL}}, ""),
        (
            ALL[:1],
            {
                "controller.quorum.voters": {"1": ALL},
                "process.roles": {"broker,controller": ALL[:1], "broker": ALL[1:]},
            },
            "its only controller was down (kafka1)",
        ),
    ],
    ids=["no racks", "dynamic quorum", "five voters", "separate controllers", "one controller"],
)
def test_a_quorum_is_lost_only_with_most_of_its_voters(down, settings, words):
    found = findings(changed(record("coordinator"), fault={"nodes": tuple(down)}, settings=settings))
    assert ("lost-quorum" in found) == bool(words)
    assert not words or (words in found["lost-quorum"].text and "no-reconnect" not in found)


def test_the_collector_finds_the_stop_and_the_moves_of_the_coordinator():
    def summary(name):
        lines = kafka_pipeline.lag_entries(name)
        entries = [Entry((line["time"] - lines[0]["time"]) / 1e9, line["data"]) for line in lines]
        (row,) = KafkaLag().summarize(NodeRecording(entries))
        return row

    weak, sound = summary("coordinator"), summary("fixed-coordinator")
    assert [each["node"] for each in weak["coordinators"]] == ["kafka1", "", "kafka1"]
    assert [(stop["lag"], stop["is_over"]) for stop in weak["stops"]] == [(394, False)]
    assert (len(sound["replicas"]), {stop["is_over"] for stop in sound["stops"]}) == (3, {True})


@pytest.mark.parametrize(("group", "number"), [("a", 47), ("Aa", 12), ("polygenelubricants", 0), ("😀", 49)])
def test_a_group_has_the_partition_of_its_java_hash(group, number):
    """The hashes are 97, 2112, the smallest integer, and 1772899."""
    partitions = [Partition("__consumer_offsets", each, 1) for each in range(50)]
    assert groups.offsets_partition(group, partitions).number == number


def with_kafka():
    return {"kind": "kafka", "nodes": tuple(replace(node, kind="kafka") for node in shop()["queue"].nodes)}


def test_only_an_assessment_with_kafka_kills_a_coordinator_and_lists_its_findings():
    plan, usual = planned(queue=with_kafka()), planned()
    (step,) = (each for each in plan.steps if "group-coordinator-killed" in each.asked)
    (fault,) = step.document["faults"]
    assert (fault["for"], fault["kill"]["nodes"]) == ("60s", ["coordinator"])
    assert all("group-coordinator-killed" not in each.asked for each in usual.steps)
    listed = [{each.kind for each in build_report(one, []).kinds} for one in (plan, usual)]
    assert listed[0] - listed[1] == {"stopped-group", "lost-quorum"}


def test_a_plan_kills_each_coordinating_broker_once(monkeypatch):
    services = shop()
    bus = replace(services["queue"], **with_kafka())
    subject = Subject(bus, Questions(1.0), services=list(services.values()), is_live=True)
    holders = {"coordinator:a": "n1", "coordinator:b": "n1", "coordinator:c": "n2", "leader:orders-0": "n3"}
    monkeypatch.setattr(duties, "holders", lambda service: holders)

    def words(subject):
        return [fault.parameters["nodes"] for fault in GroupCoordinatorKilled().scenarios(subject)[0]]

    assert words(subject) == [["coordinator:a"], ["coordinator:c"]]
    chosen = replace(bus, connection=replace(bus.connection, options={"group": "b"}))
    assert words(subject._replace(service=chosen)) == [["coordinator:b"]]
    holders.clear()
    with pytest.raises(Refused, match="No consumer group of queue was found"):
        words(subject)
