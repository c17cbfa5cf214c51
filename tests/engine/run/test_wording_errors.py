"""An error in describing a result never costs its verdict. The runs are recorded ones."""

import json
from argparse import Namespace
from dataclasses import replace
from importlib import import_module
from unittest import mock

import pytest

from engine.assessment.runs import findings_of, not_measured
from engine.faults import REGISTRY as FAULTS
from engine.judge.recording import load
from engine.judge.result import Result
from engine.parameters import build, parameters
from engine.records.events import Log
from engine.records.verdict import Judgement, Verdict
from engine.run import conclusion
from engine.run.commands import run_command
from engine.runtime import crash
from tests.support.records import ordinary_runs, released_runs

REQUIRED = {
    "action": "os.getpid",
    "resource": {"kind": "PodChaos", "spec": {"action": "pod-failure"}},
    "directory": "/srv/data",
    "rollback": "os.getpid",
    "undo": "true",
    "command": "true",
    "process": "worker",
    "to": "redis",
}


@pytest.mark.parametrize("name", FAULTS.names())
def test_a_failed_run_has_a_finding_with_any_fault_and_no_optional_parameter(name):
    cls, record = FAULTS.get(name), ordinary_runs.record("kill")
    needed = {
        each.name: REQUIRED[each.name] for each in parameters(cls) if each.required or each.name == "undo"
    }
    fault = build(cls, needed or getattr(cls, "example", {}))
    steps = tuple(replace(step, kind=name, fault=fault) for step in record.experiment.faults)
    result = replace(record.result, faults=tuple(replace(each, name=name) for each in record.result.faults))
    record = replace(record, result=result, experiment=replace(record.experiment, faults=steps))
    assert findings_of(record)[0].lines
    not_measured(record)


@pytest.mark.slow
@pytest.mark.parametrize(
    "broken",
    [
        "engine.judge.headline._violations",
        "engine.judge.histories.story._choose_findings",
        "engine.judge.histories.story.example",
        "engine.run.conclusion.details",
        "engine.assessment.runs.findings_of",
        "engine.judge.users.key_figures",
        "engine.run.commands.run_command._describe_event",
    ],
)
def test_verdict_exit_status_and_json_survive(broken, tmp_path, monkeypatch, capsys, caplog):
    directory = released_runs.unpack("lost", tmp_path / "run")
    recording, out = load(directory), tmp_path / "out.json"

    def perform(definition, target, state, emit):
        return conclusion.analyze_and_finish(
            Log(tmp_path / "events", emit), directory, 0, "finished", ""
        ), directory

    module, _, name = broken.rpartition(".")
    monkeypatch.setattr(import_module(module), name, mock.Mock(side_effect=TypeError("a bug")))
    monkeypatch.setattr(run_command, "perform", perform)
    monkeypatch.delenv(crash.STRICT)
    arguments = Namespace(state=tmp_path, json=out)
    assert run_command._run_and_report(recording.experiment, recording.target, arguments) == 1
    assert json.loads(out.read_text())["verdict"] == "violated"
    assert "FAILED" in capsys.readouterr().out
    assert "TypeError: a bug" in caplog.text


def test_such_an_error_fails_every_other_test():
    with pytest.raises(TypeError), crash.log_wording_errors("the result"):
        raise TypeError


def test_a_check_is_printed_once_and_passes_only_against_a_limit():
    linearizable = Judgement("linearizable", Verdict.HELD, "in order")
    staleness = Judgement("staleness", Verdict.HELD, "1 of 9 reads was stale", counted=False)
    rows = run_command._expectation_lines(
        Result(expectations=(linearizable,), checks=(linearizable, staleness))
    )
    assert [row.split()[0] for row in rows] == ["Passed", "Measured"]
