"""An assessment names the nodes and the test data that it leaves behind, also after an abort."""

import json
from dataclasses import replace

import pytest

from engine import state
from engine.assessment.aftermath import left_behind
from engine.assessment.reports import formats
from engine.assessment.result import Report
from engine.judge import judge
from engine.judge.result import Result
from engine.judge.result_parts.end_result import NodeAtEnd, WorkloadData
from engine.records.samples import Status
from tests.engine.judge.test_evidence import DOWN, END, WELL, between, judged
from tests.engine.judge.test_stopped import exited

ERRORS = (Status.BAD, 0.001)
QUEUE = WorkloadData("the queue `q1`", "left", "rabbitmqctl delete_queue q1", has_record=True)


def sentences(*results):
    return [left.text for left in left_behind.list_left_behind(results)]


def run_with(**states):
    return Result(nodes_at_end=tuple(NodeAtEnd("mq", node, its, its == "up") for node, its in states.items()))


def silent_after_fault(at):
    return WELL if at < 5 else DOWN if at < 20 else None


@pytest.mark.parametrize(
    ("db", "ending", "said"),
    [
        (between(5, 25), "finished", []),
        (between(5, END), "finished", ["db1 of db was down at the end."]),
        (between(5, END), "aborted", ["db1 of db was down at the end."]),
        (between(5, END, ERRORS), "finished", ["db1 of db still failed its checks at the end."]),
        (between(5, END, ERRORS), "aborted", []),  # it had no time to recover
        (between(END - 0.1, END), "finished", []),  # one failed check
        (between(0, END), "finished", []),  # it never worked
        (silent_after_fault, "aborted", []),  # its rollback was verified
    ],
)
def test_the_last_checks_tell_whether_a_node_is_left_down(tmp_path, db, ending, said):
    judged(tmp_path, db)
    assert sentences(judge(tmp_path, ending=ending)) == said


def test_without_checks_a_failed_rollback_or_a_crash_tells_it(tmp_path):
    stuck = {"id": "f0", "fault": "kill", "line": "kill", "nodes": ["db1"], "text": "", "state": "stuck"}
    judged(
        exited(tmp_path, worker=False), silent_after_fault, silent_after_fault, more=[(21, "fault", stuck)]
    )
    assert sentences(judge(tmp_path, ending="aborted")) == [
        "db1 of db was down at the end.",
        "api1 of api was down at the end.",
    ]


def test_a_node_counts_until_a_later_run_sees_it_or_its_successor_work():
    whole, broken = run_with(n1="up", n2="up"), run_with(n1="up", n2="down")
    assert sentences(whole, broken, Result(), run_with(n1="up")) == ["n2 of mq was down at the end."]
    assert sentences(whole, broken, whole) == sentences(whole, broken, run_with(n1="up", n3="up")) == []


@pytest.mark.parametrize(
    ("noted", "said"),
    [
        ({"removed": True, "kept": ""}, []),
        ({"left": "no quorum"}, ["Test data is left in db: the queue `q1`."]),
        ({}, ["Test data may be left in db: the queue `q1`."]),
        ({"removed": True, "kept": "it has no request"}, ["Test data is kept in db: the queue `q1`."]),
    ],
)
def test_data_counts_until_a_run_has_removed_it(tmp_path, noted, said):
    state.write(tmp_path / "dataset.json", {"name": QUEUE.name, "command": "", "has_record": True, **noted})
    result = judged(tmp_path)
    assert sentences(result) == said
    later = WorkloadData("the queue `q2`", "removed", removed_earlier=(QUEUE.name,))
    assert sentences(result, replace(result, test_data=later)) == []


@pytest.mark.parametrize("form", ["text", "short_text", "as_json", "markdown", "junit", "sarif"])
def test_each_format_names_both_with_their_remedies(form):
    last = replace(run_with(n1="up", n2="down"), target="mq", test_data=QUEUE)
    report = Report("mq", left_behind=left_behind.list_left_behind([run_with(n1="up", n2="up"), last]))
    written = getattr(formats, form)(Report.from_dict(json.loads(formats.as_json(report))))
    for words in ("n2 of mq was down", "start it again", "the queue `q1`", "`rabbitmqctl delete_queue q1`"):
        assert words in written
