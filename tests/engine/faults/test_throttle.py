"""The effect of a throttle, and a process that its memory limit kills. Containers and units: see their drivers."""

import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from engine import undo
from engine.faults.throttle import Throttle
from engine.host import processes
from engine.host.control_groups import cgroups, group_limits
from engine.target import Node
from engine.target.capabilities import Usage
from tests.support.harness.deadline import until

MIB = 2**20
GREEDY = """
import os, pathlib, sys, time
go = pathlib.Path(sys.argv[1])
go.with_name("ready").touch()
while not go.exists():
    time.sleep(0.05)
go.unlink()
held = [os.urandom(2**20) for _ in range(512)]
"""


def test_usage_is_read_from_a_group_of_v2(tmp_path: Path) -> None:
    files = {
        "cpu.max": "5000 100000\n",
        "cpu.stat": "usage_usec 900\nnr_periods 30\nnr_throttled 20\nthrottled_usec 1500000\n",
        "memory.max": f"{64 * MIB}\n",
        "memory.current": f"{60 * MIB}\n",
        "memory.events": "low 0\nhigh 0\nmax 12\noom 2\noom_kill 1\noom_group_kill 0\n",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert group_limits.usage([str(tmp_path)] * 2) == Usage(0.05, 64 * MIB, 1.5, 60 * MIB, 12, 1)
    assert group_limits.usage([str(tmp_path / "gone")]) is None


@pytest.mark.systems
def test_a_process_that_a_memory_limit_kills_runs_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if why := cgroups.why_not_available():
        assert os.environ.get("CI") != "true", why
        pytest.skip(why)
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    (script := tmp_path / "greedy.py").write_text(GREEDY)
    child = subprocess.Popen([sys.executable, script, tmp_path / "go"], stdin=subprocess.DEVNULL)
    node = Node("one", "127.0.0.1:1", control="process", control_params={"match": str(script)})
    try:
        until((tmp_path / "ready").exists)
        record = undo.prepare(tmp_path, "r", "f0", "throttle", Throttle(memory=64 * MIB), node, 600)
        assert undo.effect(record).holds is False
        record = undo.inject(tmp_path, record)
        idle = undo.effect(record)
        assert (idle.holds, idle.enough) == (True, False)
        (tmp_path / "go").touch()
        assert child.wait(120) == -9
        assert undo.effect(record).text == "ended under the limit of 64 MiB"
        assert undo.heal_and_wait(tmp_path, record.id).state == "clean"
        assert len(processes.find_by_command_line(str(script))) == 1
    finally:
        undo.heal_all(tmp_path)
        for pid in processes.find_by_command_line(str(script)):
            with suppress(psutil.NoSuchProcess):
                psutil.Process(pid).kill()
        child.wait()
