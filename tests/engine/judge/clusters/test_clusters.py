"""What a pass requires of a cluster, on recordings that are written here. Its health checks always succeed."""

import json
from dataclasses import replace
from unittest.mock import patch

import pytest

from engine.assessment.advice.remedies import advise_on_run
from engine.history import arrow_writer
from engine.judge import judge, recording
from engine.judge.clusters.analysis import claims, summary_lines
from engine.judge.clusters.analysis.shards import describe_shards, read_shards
from engine.judge.result_parts.setting_result import SettingValue
from engine.judge.users import key_figures, tiles, user_probes, watched_summary
from engine.records.samples import SHARD_ERRORS, SHARD_OPERATIONS, WRITE, Outcome, Status, Writer
from engine.target import Node, Target

S, END, NODES = 10**9, 30, ("n1", "n2", "n3")
KILL = {"kill": {"nodes": "leader"}}
KILL_ALL = {"kill": {"nodes": "all"}}
CUT = {"partition": {"topology": "leader-alone"}}


def cut_from(*others):
    return [link for other in others for link in (["n1", other], [other, "n1"])]


def stopped_until(end, then="n2"):
    return lambda at: "n1" if at < 5 else None if at < end else then


def write_lines(file, rows):
    file.write_text("".join(json.dumps(row) + "\n" for row in rows))


def write_operations(folder, node_at, is_lost, workload, is_read, late_writes):
    ops = Writer(folder / "ops.bin", folder / "ops-strings.jsonl")
    f, key = ("add", None) if workload == "set" else ("write", "k0")
    with patch.object(arrow_writer, "now_ns", return_value=S) as clock:
        history, kept = arrow_writer.Writer(folder / arrow_writer.FILE_NAME), []
        for number in range(END * 20 + late_writes):
            node, clock.return_value = node_at(number / 20), S + number * S // 20
            outcome = Outcome.OK if node else Outcome.FAIL
            ops.add(clock(), 1000, NODES.index(node or "n1") + 1, WRITE, outcome, "" if node else "refused")
            index, _ = history.invoke(0, f, key, number, clock())
            history.end(index, outcome, number, node=node or "n1")
            kept += [number] if node and not is_lost(number / 20) else []
        clock.return_value += S
        if is_read:
            index, _ = history.invoke(1, "read", key, None, clock())
            history.end(index, Outcome.OK, kept if workload == "set" else kept[-1])
        history.close()
    ops.close()


def judged(
    folder, node_at=lambda at: "n1", fault=KILL, hit=("n1",), links=(), lasts=15, elected=None, timeout=8.0,
    is_lost=lambda at: False, expect=None, workload="set", stall=None, ending="finished",
    restarted=None, late_writes=0, driver=None, again=None, states=(), until=None, **dataset,
):  # fmt: skip
    """n1 is the leader until a fault begins at 5 s. `node_at` gives the node that acknowledges a write, or None.

    At the time `again`, the fault hits n2 too, and n3 is elected a second later.
    """
    nodes = [{"name": name, "address": f"127.0.0.1:{port}"} for port, name in enumerate(NODES, 1)]
    nodes = [node | {"driver": driver} for node in nodes] if driver else nodes
    target = {"name": "db", "kind": "etcd", "nodes": nodes}
    experiment = {
        "name": "written",
        "targets": [target],
        "steady_state": [{"probe": "tcp"}],
        "workload": {workload: {"rate": "20/s"}},
        "faults": [{"for": f"{lasts}s", **({"until": until} if until else {}), **fault}]
        * (2 if again else 1),
        "recovery": {"timeout": "20s", "stable": "2s"},
        "expect": expect or {},
    }
    (name,) = fault
    data = {
        "id": "f0",
        "fault": name,
        "line": name,
        "nodes": hit,
        "links": links,
        "text": "",
        "effect": "hit",
    }
    stages = ((5, "active"), (5 + lasts, "healing"), (5 + lasts, "clean"))
    second = {**data, "id": "f1", "nodes": ["n2"]}
    events = [
        (0, "run", {"evidence": True}),
        (0, "fact", {"name": "failover", "value": {"seconds": timeout, "setting": "election-timeout"}}),
        (0, "phase", {"phase": "baseline", "ns": S}),
        *((at, "fault", {**data, "state": state}) for at, state in stages),
        *((at - 5 + again, "fault", {**second, "state": state}) for at, state in stages if again),
        *([(restarted, "note", {"node": "n1", "running": True, "text": ""})] if restarted else []),
        (END, "phase", {"phase": "judging"}),
    ]
    write_lines(
        folder / "events.jsonl",
        ({"n": n, "at": at, "kind": k, "data": d} for n, (at, k, d) in enumerate(events, 1)),
    )
    terms = [(0, "n1"), *([(elected, "n2")] if elected else []), *([(again + 1, "n3")] if again else [])]
    views = (
        {"time": S + int(at * S), "node": node, "sees": leader, "reachable": True, "term": term}
        for term, (at, leader) in enumerate(terms)
        for node in NODES
    )
    write_lines(folder / "leaders.jsonl", views)
    write_lines(
        folder / "stalls.jsonl", [{"from": S + stall[0] * S, "to": S + stall[1] * S}] if stall else []
    )
    usual = [(0, node, "", True) for node in NODES]
    write_lines(
        folder / "catch-up.jsonl",
        (
            {"time": S + int(at * S), "node": node, "behind": behind, "has_copy": has_copy}
            for at, node, behind, has_copy in (*usual, *states)
        ),
    )
    dataset = {"removed": True, "serving": [], **dataset}
    for file, content in (("experiment", experiment), ("target", target), ("dataset", dataset)):
        (folder / f"{file}.json").write_text(json.dumps(content))
    checks = Writer(folder / "samples.bin")
    for tenth in range(END * 10):
        for node in range(len(NODES)):
            checks.add(S + tenth * S // 10, 1000, 0, node, Status.OK)
    checks.close()
    write_operations(folder, node_at, is_lost, workload, "gone" not in dataset, late_writes)
    return judge(folder, ending=ending)


def replicas(state, **third):
    return [
        {"node": "n1", "state": "same"},
        {"node": "n2", "state": "same"},
        {"node": "n3", "state": state, **third},
    ]


def test_the_headline_and_the_tiles_are_about_writes_and_the_leader(tmp_path):
    result = judged(tmp_path, stopped_until(6.5), elected=6.4, replicas=replicas("same"))
    assert (result.verdict, result.headline) == (
        "held",
        "Writes stopped for 1.50 s when the leader n1 was killed. n2 took over, and nothing was lost",
    )
    assert [tile.value for tile in tiles(result).values()] == ["0", "1.50 s", "1.40 s", "Agree"]
    assert result.user_recovery.in_words == "1.50 s"
    assert "n2 replaced n1 at 6.40 s." in summary_lines(result)


def test_a_pause_in_writes_is_an_outage_although_the_health_checks_succeed(tmp_path):
    majority = {"kill": {"nodes": "majority"}}
    result = judged(
        tmp_path, stopped_until(21, "n1"), majority, ("n1", "n2"), expect={"impact": "unaffected"}
    )
    assert (result.verdict, result.impact, result.users.source) == ("violated", "down", "workload")
    assert result.headline.startswith("Writes stopped for 16.0 s when n1 and n2 were killed")
    assert result.user_recovery.time_to_recover_from_healed == pytest.approx(1, abs=0.01)
    assert "No outage" not in str(key_figures(result))


def test_a_client_that_moves_to_another_node_at_once_is_unaffected(tmp_path):
    result = judged(tmp_path, stopped_until(5.05), {"kill": {"nodes": "n3"}}, ("n3",))
    assert result.impact == "unaffected"
    assert (
        result.headline == "Writes continued with 1 failure when the follower n3 was killed. Nothing was lost"
    )


def test_a_pause_in_a_stall_of_this_host_is_in_doubt(tmp_path):
    result = judged(
        tmp_path, stopped_until(12), elected=6, stall=(6, 12), expect={"users_recover_within": "3s"}
    )
    assert result.verdict == "unknown"
    assert result.cluster.pause.in_doubt


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scene", "verdict", "headline"),
    [
        ({}, "violated", "No failover within 15.0 s"),
        (
            {"elected": 20.5},
            "violated",
            "No failover within 15.0 s (n2 became the leader only after the fault)",
        ),
        ({"timeout": 35}, "unknown", "No failover within 15.0 s: the cluster may need 35.0 s"),
        (
            {"timeout": 35, "restarted": 11},
            "unknown",
            "within 6.00 s: the supervisor of n1 restarted it first",
        ),
        ({"timeout": None}, "unknown", "the cluster's timeout is unknown"),
        ({"stall": (8, 16)}, "unknown", "this host was overloaded"),
        ({"elected": 9}, "unknown", "the new leader n2 took no write during the fault"),
        ({"hit": ("n2",)}, "unknown", "the fault hit n2, but n1 was the leader"),
        ({"timeout": 0}, "held", "No other node took over"),
        ({"lasts": 1}, "held", "No other node took over"),
    ],
)
def test_a_killed_leader_must_be_replaced_during_the_fault(tmp_path, scene, verdict, headline):
    result = judged(tmp_path, stopped_until(21, "n1"), **scene)
    assert result.verdict == verdict
    assert headline in result.headline
    assert result.cluster.on_busy_host == ("stall" in scene)


@pytest.mark.parametrize(("resumed", "verdict"), [(19, "held"), (21, "unknown")])
def test_only_writes_before_the_rollback_show_a_failover(tmp_path, resumed, verdict):
    """The fault ends at 20 s. Later writes of the new leader may have needed the node that came back."""
    result = judged(tmp_path, stopped_until(resumed), elected=9)
    (takeover,) = result.cluster.takeovers
    assert (takeover.to, takeover.took_writes, result.verdict) == ("n2", verdict == "held", verdict)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("links", "elected", "verdict", "headline"),
    [
        (cut_from("n2", "n3"), 7, "held", "while the leader n1 was cut off. n2 took over"),
        (cut_from("n2", "n3"), None, "unknown", "No failover within 15.0 s"),
        (cut_from("n2", "n3", "clients"), 7, "unknown", "no client could reach n1"),
        (cut_from("clients"), None, "unknown", "n1 still reached its peers"),
    ],
)
def test_a_leader_is_cut_off_from_its_peers_and_not_from_its_clients(
    tmp_path, links, elected, verdict, headline
):
    hit = sorted({source for source, _ in links} - {"clients"})
    result = judged(tmp_path, stopped_until(7), CUT, hit, links, elected=elected, timeout=35)
    assert result.verdict == verdict
    assert headline in result.headline


def test_lost_writes_name_the_leader_that_acknowledged_them(tmp_path):
    scene = {"links": cut_from("n2", "n3"), "elected": 9, "is_lost": lambda at: 5 <= at < 10}
    result = judged(tmp_path, lambda at: "n1" if at < 10 else "n2", CUT, NODES, **scene)
    assert result.headline == "100 of 600 acknowledged writes were lost while the leader n1 was cut off"
    assert "WAIT" in advise_on_run(result, "redis", NODES)[0].words
    assert key_figures(result)[0] == "Impact on users: no errors, but lost writes"
    assert result.cluster.lost_on == ("n1",)
    assert result.cluster.explanation.startswith("n1 kept accepting writes without its replicas")


@pytest.mark.parametrize("expect", [{}, {"lost_writes": 0}])
def test_all_writes_of_a_stream_that_is_gone_are_lost(tmp_path, expect):
    result = judged(tmp_path, stopped_until(END), lasts=1, expect=expect, gone="stream", unread="not found")
    assert 0 < result.operations.lost_span < result.duration
    assert (result.verdict, result.operations.lost) == ("violated", 100)
    assert result.headline == "The stream is gone, and all 100 acknowledged writes were lost"
    assert "why the stream was deleted" in advise_on_run(result, "nats", NODES)[0].words


def test_overwritten_writes_do_not_count_as_checked(tmp_path):
    result = judged(tmp_path, lasts=1, workload="register", expect={"lost_writes": 0})
    assert (result.operations.acknowledged, result.operations.checked) == (600, 1)
    assert result.headline.endswith("each key has its last write")
    assert "0 of 1 checked write lost (599 more were overwritten)" in [
        j.headline for j in result.expectations
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "third", "verdict", "words"),
    [
        ("kill", replicas("differs", missing=289), "violated", "Replica n3 lacks 289 acknowledged writes"),
        ("kill", replicas("behind"), "violated", "Replica n3 was still catching up"),
        ("kill", replicas("unread", why="refused"), "held", "Replica n3 was not read: refused"),
        ("corrupt-files", replicas("unread", why="refused"), "unknown", "Replica n3 was not read"),
        ("corrupt-files", replicas("same"), "held", "n1, n2 and n3 were each read"),
    ],
)
def test_each_replica_is_compared_or_named(tmp_path, fault, third, verdict, words):
    parameters = {"nodes": "n3"} if fault == "kill" else {"nodes": "n3", "directory": "/data/n3"}
    result = judged(tmp_path, fault={fault: parameters}, hit=("n3",), replicas=third)
    assert (result.verdict, result.operations.lost) == (verdict, 0)
    assert words in " ".join(claims(result))


KILL_FOLLOWER = {"fault": {"kill": {"nodes": "one-follower"}}, "hit": ("n3",)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("states", "third", "verdict", "caught_up"),
    [
        ([(20, "n3", "syncs", True)], replicas("unsupported"), "violated", [None]),
        ([(20, "n3", "syncs", True), (27, "n3", "", True)], replicas("same"), "held", [27]),
        ([], replicas("same", caught_up_ns=41 * S), "held", [40]),
        ([(1, "n3", "syncs", True)], replicas("behind"), "held", []),
    ],
    ids=["never", "late", "after the last write", "behind before the fault"],
)
def test_a_node_is_back_only_when_it_has_caught_up(tmp_path, states, third, verdict, caught_up):
    result = judged(tmp_path, **KILL_FOLLOWER, states=states, replicas=third)
    assert (result.verdict, [each.at for each in result.catch_ups]) == (verdict, caught_up)
    assert (result.headline == "n3 did not catch up with the leader") == (verdict == "violated")


def test_the_crash_of_a_follower_without_test_data_tests_nothing(tmp_path):
    result = judged(tmp_path, **KILL_FOLLOWER, states=[(1, "n3", "", False)])
    assert (result.verdict, result.headline) == (
        "unknown",
        "Kill not tested: n3 had no copy of the test data",
    )


def test_a_quick_restart_does_not_pass_for_the_failover_that_was_asked_for(tmp_path):
    fault = {"kill": {"nodes": "leader"}}
    result = judged(tmp_path, stopped_until(6, then="n1"), fault, restarted=6, until="new leader")
    assert result.verdict == "unknown"
    assert "the supervisor of n1 restarted it first" in " ".join(j.headline for j in result.expectations)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("down", "lost", "verdict", "words"),
    [
        ((0, 0), 0, "held", "1 shard got test writes beside the workload. 1 healthy shard kept working."),
        ((6, 12), 0, "held", "Writes to 1 healthy shard stopped for 6.10 s: “CLUSTERDOWN”."),
        ((6, 6.5), 0, "held", "5 writes to healthy shards failed: “CLUSTERDOWN”."),
        ((0, 0), 3, "violated", "The shard with slots 0–9 lost 3 of 300 acknowledged writes."),
        ((0, END), None, "held", "The shard with slots 0–9 took no write before the fault: “CLUSTERDOWN”."),
    ],
)
def test_the_report_says_how_the_other_shards_fared(tmp_path, down, lost, verdict, words):
    ops = Writer(tmp_path / SHARD_OPERATIONS, tmp_path / SHARD_ERRORS)
    for tenth in range(END * 10):
        outcome = (Outcome.FAIL, "CLUSTERDOWN") if down[0] <= tenth / 10 < down[1] else (Outcome.OK,)
        ops.add(S + tenth * S // 10, 1000, 0, 0, *outcome)
    ops.close()
    result = judged(tmp_path, **KILL_FOLLOWER, shards=[{"name": "slots 0–9", "leader": "n2", "lost": lost}])
    assert (result.verdict, result.operations.lost) == (verdict, lost or 0)
    assert words in " ".join(claims(result))


@pytest.mark.parametrize(
    ("primary", "hit", "leader", "words"),
    [
        ("localhost:11", "s1", "s1", "1 healthy shard kept working"),
        ("localhost:11", "s2", "s1", "2 healthy shards kept working"),
        ("elsewhere:11", "s1", "behind a router", "unknown whether a fault hit that shard"),
    ],
)
def test_a_shard_behind_a_router_is_healthy_only_if_its_leader_had_no_fault(
    tmp_path, primary, hit, leader, words
):
    ops = Writer(tmp_path / SHARD_OPERATIONS, tmp_path / SHARD_ERRORS)
    for tenth in range(END * 10):
        for shard in (0, 1):
            ops.add(S + tenth * S // 10, 1000, shard, 0, Outcome.OK)
    ops.close()
    states = [{"name": "name rs", "leader": address, "lost": 0} for address in (primary, "other:27018")]
    result = judged(tmp_path, hit=[hit], shards=states)
    run = recording.load(tmp_path)
    nodes = tuple(Node(f"s{n}", f"127.0.0.1:1{n}") for n in (1, 2))
    events = [replace(e, data={**e.data, "service": "rs1"}) if e.kind == "fault" else e for e in run.events]
    shards = read_shards(replace(run, events=events, watched=(Target("rs1", nodes, run.target.kind),)))
    assert shards[0].leader == leader
    assert words in describe_shards(replace(result.cluster, shards=shards), has_faults=True)[-1]


def test_the_report_says_why_the_shards_got_no_writes(tmp_path):
    result = judged(tmp_path, **KILL_FOLLOWER, why_no_shards="Unauthorized")
    assert "No shard got test writes beside the workload: “Unauthorized”." in " ".join(claims(result))


def test_an_abort_keeps_a_different_replica_and_asks_for_no_failover(tmp_path):
    result = judged(tmp_path, ending="aborted", replicas=replicas("differs", missing=2))
    assert result.verdict == "violated"
    assert [j.name for j in result.expectations if j.verdict == "violated"] == ["replicas"]
    assert advise_on_run(result, "nats", NODES)[0].words.startswith("Rebuild the data of n3")


def test_the_nodes_that_got_no_operation_are_named(tmp_path):
    (line,) = claims(judged(tmp_path, lasts=1, serving=NODES))
    assert line.startswith("Operations went only to n1. To test n2 and n3 too")


def test_a_write_that_is_acknowledged_after_the_end_ends_the_last_pause(tmp_path):
    pause = judged(
        tmp_path, lambda at: None if 28 < at <= END else "n1", lasts=1, late_writes=2
    ).cluster.pause
    assert pause.resumed
    assert pause.duration == pytest.approx(2, abs=0.1)


@pytest.mark.parametrize(("connection", "source"), [({"sentinel": "orders"}, "target"), ({}, "entry")])
def test_sentinels_do_not_stand_for_users(connection, source):
    service = {"name": "db", "kind": "redis", "nodes": [{"address": "127.0.0.1:1"}]}
    front = Target.from_dict(service | {"name": "front", "depends_on": ["db"], "connection": connection})
    probes = [{"name": name, "kind": "redis", "service": name} for name in ("", "front")]
    watched = [watched_summary(front, Target.from_dict(service))]
    assert user_probes({"target": "db", "probes": probes, "watched": watched}).source == source


def test_a_pause_after_the_rollback_is_not_told_as_one_during_the_fault(tmp_path):
    result = judged(tmp_path, lambda at: None if 8 < at < 10 else "n1", lasts=1)
    assert result.headline.startswith("Writes stopped for 2.00 s after the rollback")


def advice_of_redis(result, appendonly="yes"):
    settings = (SettingValue("", "appendonly", appendonly), SettingValue("", "appendfsync", "everysec"))
    return advise_on_run(replace(result, settings=settings), "redis", NODES)[0].words


def test_writes_that_were_acknowledged_after_a_crash_are_not_blamed_on_it(tmp_path):
    scene = {"lasts": 1, "elected": 15, "is_lost": lambda at: 10 <= at < 15}
    result = judged(tmp_path, lambda at: "n1" if at < 15 else "n2", KILL_ALL, NODES, **scene)
    assert result.cluster.explanation.startswith("n1 acknowledged writes after its restart")
    assert "appendfsync" not in advice_of_redis(result, "no")


@pytest.mark.parametrize(("former", "new", "since"), [("n1", "n2", 9), ("n2", "n3", 19)])
def test_a_loss_after_one_of_two_failovers_is_explained(tmp_path, former, new, since):
    def is_lost(at):
        return since <= at < since + 1

    def node_at(at):
        return former if is_lost(at) else NODES[(at >= 5) + (at >= 15)]

    result = judged(tmp_path, node_at, lasts=3, elected=6, again=15, is_lost=is_lost)
    assert result.cluster.explanation == (
        f"{former} acknowledged writes after its restart, and {new} replaced it without them."
    )


@pytest.mark.parametrize("elected", [None, 7])
def test_a_sync_is_advised_after_a_crash_of_all_nodes_only_if_the_leader_stayed(tmp_path, elected):
    scene = {"lasts": 1, "elected": elected, "is_lost": lambda at: 4 <= at < 5}
    result = judged(tmp_path, stopped_until(7, "n2" if elected else "n1"), KILL_ALL, NODES, **scene)
    assert result.cluster.explanation.startswith(
        "After all nodes" if elected else "The whole cluster restarted"
    )
    assert ("WAIT" if elected else "appendfsync always") in advice_of_redis(result)
    assert "appendonly yes" in advice_of_redis(result, "no")


@pytest.mark.parametrize("elected", [None, 7])
@pytest.mark.parametrize(
    "fault",
    [{"rolling-restart": {}}, {"stop": {"nodes": "all"}}, {"kill": {"nodes": "all", "signal": "TERM"}}],
)
def test_no_sync_is_advised_after_a_clean_shutdown(tmp_path, fault, elected):
    scene = {"elected": elected, "is_lost": lambda at: 4 <= at < 5}
    result = judged(tmp_path, stopped_until(7, "n2" if elected else "n1"), fault, NODES, **scene)
    assert "whole cluster" not in result.cluster.explanation
    assert "appendfsync" not in advice_of_redis(result) + advice_of_redis(result, "no")
    assert ("WAIT" if elected else "appendonly yes") in advice_of_redis(result, "no")


def test_a_kill_that_can_only_delete_a_pod_is_called_a_deletion(tmp_path):
    scene = {"elected": 7, "is_lost": lambda at: 4 <= at < 5, "driver": {"kubernetes": {}}}
    result = judged(tmp_path, stopped_until(7), **scene)
    assert result.headline.endswith("were lost when the leader n1 was deleted")
    assert result.faults[0].is_graceful
