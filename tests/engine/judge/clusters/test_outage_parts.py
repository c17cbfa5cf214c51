"""The parts of a failover's outage, and what the first screen says of them, on real runs of Kinto."""

import json
from dataclasses import replace

import pytest

from engine.assessment.advice import lost_in_failover
from engine.judge import judge
from engine.judge.clusters.leadership import split_brain
from engine.judge.clusters.single_leader import judge_single_leader
from engine.judge.recording import load
from engine.judge.result import Recovery
from engine.judge.users import key_figures, recovery_note, sentences, tiles
from engine.records import samples
from engine.records.samples import DIRECT, ROUTED, Outcome
from tests.support.records import failovers

TOLERANT = {"users_recover_within": "10s", "lost_writes": 5}


def rounded(parts):
    return [round(seconds, 1) for seconds in parts.seconds.values()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "seconds", "headline"),
    [
        (
            "crash",
            [9.4, 9.1, 0.0],
            "Users were out for 18.5 s, although kintodb had a new leader after 9.42 s",
        ),
        (
            "freeze",
            [21.3, 4.4, 4.8],
            "Users were out for 30.6 s, although kintodb had a new leader after 21.3 s",
        ),
        ("cut", [5.8, 5.6, 1.3], "62 of 170 records were lost after pg2 was cut off"),
        (
            "switchover",
            [1.3, 6.5, 1.2],
            "Users were out for 8.94 s, although kintodb had a new leader after 1.30 s",
        ),
    ],
)
def test_the_parts_add_up_to_the_outage_of_users(tmp_path, name, seconds, headline):
    result = judge(failovers.unpack(name, tmp_path, expect=TOLERANT))
    assert rounded(result.outage_parts) == seconds
    assert result.outage_parts.total == pytest.approx(result.user_recovery.time_to_recover_from_injected)
    assert result.headline.startswith(headline)


@pytest.mark.slow
def test_an_outage_that_begins_long_after_its_fault_counts_from_the_first_failure(tmp_path):
    result = judge(failovers.unpack("cut", tmp_path, expect={"users_recover_within": "15s"}))
    assert next(each for each in result.expectations if each.name == "users recover").verdict == "held"
    assert key_figures(result)[2:4] == [
        "Failover: 5.75 s (pg2 → pg1 · outage began after 15.5 s)",
        "Routing delay: 5.57 s (until all new connections could write)",
    ]
    (journey,) = (each for each in result.probes if each.journey)
    assert (journey.in_words, recovery_note(journey)) == ("28.1 s", "down 12.6 s")


@pytest.mark.slow
def test_the_failover_of_a_managed_store_includes_its_routing_and_not_the_wait_for_it(tmp_path):
    result = judge(failovers.unpack("command", tmp_path))
    assert result.headline == "Users were out for 10.0 s when kintodb was failed over"
    assert key_figures(result)[1:] == [
        "Recovery time: 10.0 s (limit 5 s; 39 requests failed)",
        "Failover: 9.20 s (until all new connections could write)",
        "Application's delay: 802 ms (after new connections could write)",
        "Lost writes: 0 (of 94 records; test data: 0 of 579 lost)",
    ]


@pytest.mark.slow
def test_a_command_without_a_failover_does_not_show_no_outage(tmp_path):
    result = judge(failovers.unpack("command", tmp_path))
    users = replace(result.users, recovery=Recovery(availability=1.0))
    result = replace(
        result, users=users, outage_parts=None, faults=(replace(result.faults[0], untested="x"),)
    )
    assert str(tiles(result)["recovery"]) == "Recovery time: Not measured (no failover was seen)"


@pytest.mark.slow
def test_an_outage_that_begins_only_when_the_former_leader_is_demoted_has_no_failover_part(tmp_path):
    result = judge(failovers.unpack("sentinel", tmp_path))
    assert rounded(result.outage_parts) == [0.0, 5.5, 0.0]
    assert sentences(load(tmp_path), result)[0] == "Requests failed for 5.50 s after redis had a new leader"
    assert str(tiles(result)["failover"]) == "Failover: No pause (redis1 → redis2 · before the outage)"
    assert [effect.lost for _, effect in lost_in_failover(result)] == [44]


@pytest.mark.slow
def test_a_few_lost_test_writes_do_not_hide_the_outage(tmp_path):
    headline = judge(failovers.unpack("freeze", tmp_path)).headline
    assert headline == "2 of 900 test writes lost after pg2 was paused. Users were out for 30.6 s"


@pytest.mark.slow
def test_errors_at_a_demotion_long_after_the_rollback_belong_to_the_failover(tmp_path):
    result = judge(failovers.unpack("sentinel-cut", tmp_path))
    assert result.outage_parts.start > result.faults[0].healed_at + 10
    assert (result.impact, round(result.outage_parts.total)) == ("errors", 5)
    assert result.cluster.explanation.startswith("redis2 acted as a leader after redis1 had taken over")


@pytest.mark.slow
def test_a_leader_that_fails_writes_has_not_finished_its_failover(tmp_path, monkeypatch):
    run = load(failovers.unpack("switchover", tmp_path))
    writes = run.side_writes(DIRECT)
    writes["status"][(writes["probe"] == 2) & (writes["scheduled"] < run.ns(10))] = Outcome.FAIL
    monkeypatch.setattr(type(run), "side_writes", lambda _, client: writes[writes["node"] == client])
    assert 4.8 < judge(tmp_path).outage_parts.failover < 5.5


@pytest.mark.slow
def test_routing_lasts_while_a_balancer_sends_some_connections_to_the_former_leader(tmp_path):
    run = load(failovers.unpack("freeze", tmp_path))
    side = samples.Writer(tmp_path / samples.SIDE_OPERATIONS, tmp_path / "side-ops-strings.jsonl")
    for at in range(45 * 4):
        has_failed = 7 <= at / 4 < 33 or at / 4 in (34, 36, 40, 41.5)
        side.add(run.ns(at / 4), 1000, 0, ROUTED, Outcome.FAIL if has_failed else Outcome.OK, "")
    side.flush()
    result = judge(tmp_path)
    assert rounded(result.outage_parts) == [21.3, 7.9, 1.3]
    assert tiles(result)["delay"].notes == ["connections failed again later, for 1.75 s"]


@pytest.mark.slow
def test_a_switchover_is_not_ended_by_its_rollback(tmp_path):
    events = failovers.unpack("switchover", tmp_path) / "events.jsonl"
    rows = [json.loads(line) for line in events.read_text(encoding="utf-8").splitlines()]
    for row in rows:
        if row["kind"] == "fault" and row["data"]["state"] in ("healing", "clean"):
            row["at"] -= 6
    events.write_text("".join(json.dumps(row) + "\n" for row in rows), encoding="utf-8")
    result = judge(tmp_path)
    assert result.faults[0].healing_at < result.user_recovery.recovered_at
    assert (result.outage_ended_by, result.outage_end_text) == ("service", "")


@pytest.mark.slow
def test_the_headline_says_that_no_failover_happened(tmp_path):
    result = judge(failovers.unpack("crash", tmp_path))
    views = tuple(view for view in result.leadership if view.node == "pg1")
    line = sentences(load(tmp_path), replace(result, outage_parts=None, leadership=views))[0]
    assert line.endswith("when pg1 was killed. No other node took over")
    assert "took over" not in sentences(load(tmp_path), replace(result, outage_parts=None))[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "has_workload", "verdict"),
    [
        ({}, True, "held"),
        ({}, False, "held"),
        ({"from_": 7.1}, True, "violated"),  # two writes of that time were lost
        ({"from_": 30.0}, True, "held"),
        ({"from_": 30.0}, False, "violated"),
        ({"to": 60.0}, False, "violated"),
        ({"to": None}, True, "violated"),
        ({"sure": True}, True, "violated"),
    ],
)
def test_two_leaders_are_a_detail_if_the_former_one_took_no_write(tmp_path, change, has_workload, verdict):
    views = judge(failovers.unpack("freeze", tmp_path)).leadership
    run = load(tmp_path)
    run = run if has_workload else replace(run, experiment=replace(run.experiment, workload=None))
    (split,) = split_brain(views)
    (judgement,) = judge_single_leader(run, views, [replace(split, **change)])
    assert judgement.verdict == verdict
