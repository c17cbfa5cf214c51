"""Two leaders after a restart pass only while the Sentinels need that time, and demote one themselves."""

from dataclasses import replace

import pytest

from engine.judge.clusters.leadership import split_brain
from engine.judge.clusters.single_leader import judge_leaders_restored, judge_single_leader
from engine.judge.recording import load
from engine.judge.result import LeaderView
from tests.support.records import released_runs


@pytest.mark.parametrize(
    ("kind", "fault", "seconds", "verdicts"),
    [
        ("redis", {}, 10, ["held", "held"]),
        ("redis", {}, 40, ["violated", "held"]),
        ("redis", {"demoted": ("n1",)}, 10, ["violated", "violated"]),
        ("redis", {"name": "partition"}, 10, ["violated", "held"]),
        ("redis", {"nodes": ("n3",)}, 10, ["violated", "held"]),
        ("postgres", {}, 10, ["violated", "held"]),
    ],
)
def test_a_restarted_primary_may_be_a_second_leader_until_its_demotion(
    tmp_path, kind, fault, seconds, verdicts
):
    run = load(released_runs.unpack("unaffected", tmp_path))
    first = replace(run.faults[0], **{"name": "kill", "nodes": ("n1",), "service": "", **fault})
    run = replace(run, target=replace(run.target, kind=kind))
    vars(run)["faults"] = [first]
    views = [
        LeaderView(0, "n1", "n1", reachable=True),
        LeaderView(first.injected_at + 1, "n2", "n2", reachable=True),
        LeaderView(first.injected_at + 1 + seconds, "n1", "n2", reachable=True),
    ]
    (at_once,) = judge_single_leader(run, views, split_brain(views))
    assert [at_once.verdict, judge_leaders_restored(run, views)[0].verdict] == verdicts
    assert at_once.headline.startswith("Two leaders for ")
