"""What the page Add test learns of a real process before it is killed."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from engine.drivers.local import restarters, systemctl
from engine.target import Target
from tests.support.harness.deadline import until

SERVE = "sh -c 'echo $$ > pid; exec sleep 600'"


@pytest.mark.parametrize(
    ("script", "why"),
    [
        (f"exec {SERVE}", "no supervisor was found"),
        (f"{SERVE}; echo ended", "no supervisor was found"),
        (f"while true; do {SERVE}; done", ""),
        ('while true; do sh -c "sleep 600 & echo \\$! > pid; wait"; done', ""),
    ],
)
def test_a_process_is_left_down_unless_something_above_it_may_start_it_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, script: str, why: str
) -> None:
    monkeypatch.setattr(systemctl, "group_of", lambda pid: (False, ""))  # the tests may run in a unit
    with subprocess.Popen(["sh", "-c", script], cwd=tmp_path, start_new_session=True) as shell:
        try:
            file = tmp_path / "pid"
            until(lambda: file.exists() and file.read_text().endswith("\n"))
            node = {"name": "w1", "driver": {"process": {"pid_file": str(file)}}}
            worker = Target.from_dict({"name": "worker", "kind": "worker", "nodes": [node]})
            assert restarters.why_left_down(worker.nodes[0]) == why
        finally:
            os.killpg(shell.pid, signal.SIGKILL)
