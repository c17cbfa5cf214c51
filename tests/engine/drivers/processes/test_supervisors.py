"""Processes that a supervisor starts again: whoever took their place is found, and never a second copy runs."""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from engine import undo
from engine.faults import REGISTRY
from engine.host import actor, processes
from engine.host.network import ports
from engine.host.restarting import successors
from engine.parameters import build
from engine.run.watchers.node_watch import NodeWatch, Turn
from engine.state import PART
from engine.target import Node, Target
from engine.undo import warden
from tests.support.faults.heartbeat import heartbeat
from tests.support.faults.windows import performed
from tests.support.harness.deadline import until
from tests.support.runs.exits import watching
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
SERVE = """
import socket, sys, time
time.sleep(0.3)  # as a real server, it does not listen at once
server = socket.socket()
server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)  # so that a second copy would live
server.bind(("127.0.0.1", int(sys.argv[1])))
server.listen()
time.sleep(600)
"""
PROGRAM = f"{sys.executable} serve.py"
SUPERVISORD = """
[supervisord]
nodaemon=true
logfile={folder}/log
pidfile={folder}/supervisord.pid
[program:api]
command={program}
directory={folder}
autorestart=true
"""


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path / "state"))
    return tmp_path / "state"


class Supervised:
    """A server that a supervisor keeps running."""

    def __init__(self, folder: Path, kind: str) -> None:
        (self.port,) = ports.choose(1)
        (folder / "serve.py").write_text(SERVE)
        program = f"{PROGRAM} {self.port}"
        commands = {
            "loop": ["sh", "-c", f"while true; do {program}; done"],
            "slow loop": ["sh", "-c", f"while true; do {program}; sleep 3; done"],
            "late loop": ["sh", "-c", f"while true; do {program}; until [ -e go ]; do sleep 0.1; done; done"],
            "supervisord": [sys.executable, "-m", "supervisor.supervisord", "-c", "supervisord.conf"],
            "runsv": ["runsv", "."],
        }
        (folder / "supervisord.conf").write_text(SUPERVISORD.format(folder=folder, program=program))
        (folder / "run").write_text(f"#!/bin/sh\nexec {program}\n")
        (folder / "run").chmod(0o755)
        self.supervisor = subprocess.Popen(commands[kind], cwd=folder, stdout=subprocess.DEVNULL)
        until(self.pids)
        (self.first,) = self.pids()

    def pids(self) -> list[int]:
        """Of all copies of the server."""
        listening = ports.sockets("self", ports.TCP)
        copies = processes.find_by_command_line(f"serve.py {self.port}")
        return [pid for pid in copies if self.port in ports.held_by([pid], listening)]

    def listeners(self) -> set[int]:
        return processes.listeners_by_port().get(self.port, set())

    def end(self) -> None:
        self.supervisor.kill()
        self.supervisor.wait()
        for pid in processes.find_by_command_line(
            f"serve.py {self.port}"
        ):  # also one that does not listen yet
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


@pytest.fixture
def supervised(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Supervised]:
    if request.param == "runsv" and not shutil.which("runsv"):
        assert os.environ.get("CI") != "true", "install runit"
        pytest.skip("there is no runsv; install runit")
    started = Supervised(tmp_path, request.param)
    yield started
    started.end()


def inject(state: Path, node: Node, **params: Any) -> undo.UndoRecord:
    fault = build(REGISTRY.get("kill"), params)
    return undo.inject(state, undo.prepare(state, "r", "f0", "kill", fault, node, 60, lease=15))


@pytest.mark.parametrize("supervised", ["loop", "slow loop", "supervisord", "runsv"], indirect=True)
def test_the_replacement_is_found_each_time_and_nothing_else_is_started(
    supervised: Supervised, state: Path
) -> None:
    node = Node("api", f"127.0.0.1:{supervised.port}", "", "process", {"pid": supervised.first})
    before = supervised.first
    for _ in range(2):
        healed = undo.heal(state, inject(state, node).id)
        assert healed is not None
        (now,) = supervised.pids()
        assert now != before
        assert (healed.state, f"pid {now} " in healed.text) == ("clean", True)
        assert "replaced after" in healed.text
        assert processes.ancestors(now)[0] == supervised.supervisor.pid
        before = now


@pytest.mark.parametrize(
    "supervised",
    [
        "supervisord",
        *(pytest.param(kind, marks=pytest.mark.sweep) for kind in ("loop", "slow loop", "runsv")),
    ],
    indirect=True,
)
def test_a_supervisor_can_be_kept_from_starting_it_until_the_fault_ends(
    supervised: Supervised, state: Path
) -> None:
    node = Node("api", f"127.0.0.1:{supervised.port}", "", "process", {"pid": supervised.first})
    with heartbeat(state):
        record = inject(state, node, keep_down=True)
        end = time.monotonic() + 6
        while time.monotonic() < end:
            # On a busy machine one may listen until it is killed. The fault itself lasts longer than this wait.
            until(lambda: not supervised.pids(), 30)
            time.sleep(0.2)  # between two looks
        healed = undo.heal(state, record.id)
    assert healed is not None
    assert healed.state == "clean", healed.text
    (now,) = supervised.pids()
    assert processes.ancestors(now)[0] == supervised.supervisor.pid


@pytest.mark.parametrize("supervised", ["late loop"], indirect=True)
def test_a_supervisor_that_was_late_gets_its_place_back(
    supervised: Supervised, state: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(successors, "RESTART_TIMEOUT", 0.1)
    node = Node("api", f"127.0.0.1:{supervised.port}", "", "process", {"port": supervised.port})
    healed = undo.heal(state, inject(state, node).id)
    assert healed is not None
    assert (healed.state, "did not start it again" in healed.text) == ("clean", True)
    (stand_in,) = until(supervised.pids)
    assert supervised.supervisor.pid not in processes.ancestors(stand_in)
    (tmp_path / "go").touch()

    def replaced() -> bool:
        pids = supervised.pids()
        assert len(pids) <= 1
        return bool(pids) and supervised.supervisor.pid in processes.ancestors(pids[0])

    until(replaced)


@pytest.mark.parametrize("supervised", ["loop"], indirect=True)
def test_a_pause_that_a_restart_ends_was_not_tested(supervised: Supervised, state: Path) -> None:
    address = f"127.0.0.1:{supervised.port}"
    driver = {"process": {"pid": supervised.first}}
    watch = NodeWatch([Target("api", (Node("one", address, "", *next(iter(driver.items()))),))])
    watch.start()
    turns: list[Turn] = []

    def end() -> None:
        until(lambda: watch.lives)  # it has seen the first one
        os.kill(supervised.first, signal.SIGKILL)

    window = performed(state, driver, {"pause": {}}, "60s", address, end)
    assert (window.state, "ended after" in window.untested) == ("clean", True)
    until(lambda: turns.extend(watch.take_notes()) or "started" in "".join(turn.text for turn in turns))
    watch.close()


INJECTOR = """
import sys
import time
from pathlib import Path
from engine import undo
from engine.faults.kill import Kill
from engine.target import Node
from engine.undo import warden
from tests.support.faults.heartbeat import heartbeat
state = Path(sys.argv[1])
warden.ensure(state)
node = Node("api", "127.0.0.1:" + sys.argv[2], "", "process", {"pid": int(sys.argv[3])})
with heartbeat(state):
    record = undo.inject(state, undo.prepare(state, "r", "f0", "kill", Kill(keep_down=True), node, 60, lease=15))
    print(record.id, flush=True)
    time.sleep(600)  # holds its faults until the test kills it
"""


@pytest.mark.parametrize("supervised", ["loop", "supervisord"], indirect=True)
def test_one_that_is_kept_down_runs_again_when_all_that_kept_it_down_is_killed(
    supervised: Supervised, state: Path
) -> None:
    command = [sys.executable, "-c", INJECTOR, str(state), str(supervised.port), str(supervised.first)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as injector:
        assert injector.stdout
        mark = injector.stdout.readline().strip()
        until(lambda: not supervised.pids())
        keepers = [int(words.split()[1]) for words in actor.describe_processes(mark)]
        watcher = processes.find_by_command_line(f"engine.undo.warden --state {state}")
        assert (len(keepers), len(watcher)) == (1, 1)
        for pid in (*watcher, injector.pid, *keepers):
            os.kill(pid, signal.SIGKILL)
    until(supervised.pids)  # without anybody's help
    until(lambda: not warden.watching(state))  # a killed process keeps its lock for a moment
    warden.ensure(state)
    until(lambda: undo.records(state) == [])
    (now,) = supervised.pids()
    assert processes.ancestors(now)[0] == supervised.supervisor.pid
    end_warden(state)


@pytest.mark.parametrize("supervised", ["loop", "supervisord"], indirect=True)
def test_a_crash_loop_that_never_listens_is_counted(supervised: Supervised, tmp_path: Path) -> None:
    with watching("process", port=supervised.port) as watch:
        (tmp_path / "serve.py").write_text("import time\ntime.sleep(0.1)\nraise SystemExit(3)")
        os.kill(supervised.first, signal.SIGUSR1)
        first, second = watch.wait_for(2)[:2]
    assert (first["signal"], second["status"]) == ("SIGUSR1", 3)
    assert first["at"] <= first["back_at"] < second["at"]
    assert watch.rows()[-1]["back_at"] is None


def test_what_restarts_a_killed_part_of_chaosboard_is_not_the_supervisor_of_its_node() -> None:
    """The rollback would wait for it in vain."""
    part = f"{PART}=warden sh -c 'env -u {PART} sleep 60 & echo $! $$; wait'"
    with subprocess.Popen(
        ["sh", "-c", f"{part}; read line"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as above:
        assert above.stdout
        node, parent = map(psutil.Process, map(int, above.stdout.readline().split()))
        place = successors.capture([processes.identity(node.pid)])
        node.kill()
        until(lambda: not parent.is_running())
        assert successors.supervisor_of(place) == 0
