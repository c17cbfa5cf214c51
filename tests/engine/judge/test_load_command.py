"""What the end of a load command says."""

from pathlib import Path

import pytest

from engine import state
from engine.experiment import Experiment
from engine.judge import load_command
from engine.judge.recording import Recording
from engine.records.events import Event
from engine.records.verdict import Verdict
from engine.target import Target

DOCUMENT = {
    "name": "x",
    "target": "shop",
    "steady_state": [{"probe": "tcp"}],
    "load": {"command": "k6 run x.js"},
}
FAULT = {"id": "f0", "fault": "kill", "line": "kill n1", "nodes": ["n1"], "text": ""}


@pytest.mark.parametrize(
    ("status", "ended", "interrupted", "verdict", "headline"),
    [
        (0, 20, False, Verdict.HELD, "k6 ended with exit status 0"),
        (0, 30, True, Verdict.HELD, "k6 ended with exit status 0"),
        (99, 11, False, Verdict.VIOLATED, "exit status 99"),
        (1, 30, True, Verdict.VIOLATED, "exit status 1"),
        (105, 30, True, Verdict.UNKNOWN, "had to be interrupted"),
        (-9, 20, False, Verdict.UNKNOWN, "signal 9"),
        (0, 11, False, Verdict.UNKNOWN, "before the faults were over"),
        (None, 0, False, Verdict.UNKNOWN, "the run ended before k6"),
    ],
)
def test_each_end(
    tmp_path: Path, status: int | None, ended: int, interrupted: bool, verdict: Verdict, headline: str
) -> None:
    events = [
        Event(1, 0.0, "phase", {"phase": "baseline", "ns": 0}),
        Event(2, 10.0, "fault", {**FAULT, "state": "active"}),
        Event(3, 20.0, "fault", {**FAULT, "state": "healing"}),
    ]
    recorded = {"status": status, "ended": ended * 10**9, "interrupted": interrupted, "output": ""}
    state.write(tmp_path / load_command.FILE, {} if status is None else recorded)
    run = Recording(tmp_path, Experiment.from_dict(DOCUMENT), Target("shop", ()), events)
    (judgement,) = load_command.judge_load(run)
    assert (judgement.verdict, headline in judgement.headline) == (verdict, True)
