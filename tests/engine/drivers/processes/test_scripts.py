"""Servers that a shell script started: chaosboard waits only for a script that may start them again."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from engine.host import processes
from engine.host.network import ports
from engine.host.restarting import scripts, successors
from tests.support.faults.injections import injected, one_process
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems
Start = Callable[[str, str], tuple[int, int]]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Runs a script in which `$S` is a server; gives the port and the pid of the shell."""
    (port,) = ports.choose(1)
    server = f"{sys.executable} -m http.server {port} --bind 127.0.0.1"
    shells: list[subprocess.Popen[bytes]] = []

    def start(shell: str, script: str) -> tuple[int, int]:
        (tmp_path / "start.sh").write_text(script)
        argv = [*shell.split(), script if shell.endswith("-c") else "start.sh"]
        environ = {**os.environ, "S": server}
        shells.append(subprocess.Popen(argv, cwd=tmp_path, env=environ, start_new_session=True))
        until(lambda: processes.listeners(port, anew=True))
        return port, shells[0].pid

    yield start
    os.killpg(shells[0].pid, signal.SIGKILL)
    shells[0].wait()
    for pid in processes.listeners(port, anew=True):
        os.kill(pid, signal.SIGKILL)


@pytest.mark.parametrize(
    ("shell", "script"),
    [
        ("sh", "$S &\nsleep 600\n"),
        ("bash -e", "# for CI\n$S &\nuntil true; do sleep 1; done\ncd /\nsleep 600\necho done\n"),
        ("sh -c", "$S & sleep 600; true"),
    ],
)
def test_a_script_without_a_loop_is_not_waited_for(
    start: Start, state: Path, shell: str, script: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(successors, "RESTART_TIMEOUT", 60.0)
    port, _ = start(shell, script)
    assert injected(state, one_process(port), "one", "kill").roll_back().own_wait < 30


def test_a_command_of_the_same_clock_tick_may_have_followed_the_kill(start: Start) -> None:
    _, shell = start("sh", "$S &\nsleep 600\ntrue\n")
    until(lambda: len(processes.children(shell)) == 2)
    tick = max(processes.identity(child)["started"] for child in processes.children(shell))
    assert [scripts.has_moved_on(shell, since) for since in (tick, tick + 1)] == [False, True]


def test_a_wait_in_vain_is_reported(start: Start, state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(successors, "RESTART_TIMEOUT", 4.0)
    port, _ = start("sh", "$S &\nwhile true; do date >/dev/null; sleep 600; done\n")
    healed = injected(state, one_process(port), "one", "kill").roll_back()
    assert (healed.own_wait > 0, "did not start it again" in healed.text) == (True, True)


@pytest.mark.parametrize(
    "script",
    [
        "until $S; do sleep 2; done\n",
        "while true; do $S & pid=$!; while kill -0 $pid; do sleep 2; done; done\n",
        "$S; sleep 2; $S; true\n",
    ],
)
def test_a_script_that_starts_it_again_is_left_to_do_so(
    start: Start, state: Path, script: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(successors, "RESTART_TIMEOUT", 60.0)
    port, shell = start("sh", script)
    healed = injected(state, one_process(port), "one", "kill").roll_back()
    (pid,) = processes.find_by_command_line(f"http.server {port}")
    assert (healed.own_wait, shell in processes.ancestors(pid)) == (0, True)
