"""Real processes come back and stay up: after a rollback, and after an exit that no fault intended."""

import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from engine import undo
from engine.assessment import Options
from engine.assessment.plans import planning
from engine.errors import BadInput, EngineError
from engine.experiment import Experiment
from engine.host import processes
from engine.host.network import ports
from engine.judge.result import Result
from engine.records.events import Event
from engine.run.commands.assess_file import prepare_services, start_commands
from engine.run.commands.run_command import perform
from engine.run.preparation import exited_nodes as _exited_nodes
from engine.run.watchers import restarted_nodes
from engine.target import Node, Target
from engine.undo import store
from engine.undo.restarts import exited_nodes
from tests.support.faults.injections import injected, one_process
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
SECRET = "correct-horse-battery"
PROGRAM = """
import os, socket, sys, time
from pathlib import Path
with open("starts", "a") as starts:
    print(os.getpid(), file=starts)
start, file = len(Path("starts").read_text().split()), Path("app.pid")
{}
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while not Path(f"exit{{start}}").exists():
    time.sleep(0.02)
"""
OWN_FILE = "time.sleep(0.2)\nassert not (file.exists() and {})\nfile.write_text(str(os.getpid()))"


class App:
    def __init__(self, folder: Path) -> None:
        self.folder, self.port, self.pid_file = folder, ports.choose(1)[0], folder / "app.pid"
        self.command = [sys.executable, str(folder / "app.py"), str(self.port)]
        (folder / "starts").touch()

    def start(self, first: str = "") -> int:
        (self.folder / "app.py").write_text(PROGRAM.format(first))
        child = subprocess.Popen(self.command, cwd=self.folder, env={"TOKEN": SECRET})
        threading.Thread(target=child.wait, daemon=True).start()
        until(lambda: processes.listeners(self.port))
        return child.pid

    def starts(self) -> list[int]:
        return [int(pid) for pid in (self.folder / "starts").read_text().split()]

    def exit(self) -> None:
        pids = self.starts()
        (self.folder / f"exit{len(pids)}").touch()
        until(lambda: not psutil.pid_exists(pids[-1]))


@pytest.fixture
def app(tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[App]:
    bear_stalls(monkeypatch.setattr)
    yield (app := App(tmp_path))
    end_warden(state)
    for pid in app.starts():
        with suppress(psutil.Error):
            if app.command[1] in (process := psutil.Process(pid)).cmdline():
                process.kill()


def run(state: Path, target: Target, fault: dict[str, Any], on_event: Any = lambda event: None) -> Result:
    document = {
        "name": "kill",
        "target": target.name,
        "steady_state": [{"probe": "worker", "every": "100ms", "timeout": "10s"}],
        "baseline": "200ms",
        "faults": [fault],
        "recovery": {"timeout": "60s", "stable": "500ms"},
    }
    return perform(Experiment.from_dict(document), target, state, lambda events: list(map(on_event, events)))[
        0
    ]


@pytest.mark.parametrize(
    ("refusal", "starts"),
    [("Path('/proc', file.read_text().strip()).exists()", 2), ("True", 3)],
    ids=["a living pid", "any file"],
)
def test_a_program_that_checks_its_pid_file_starts_again(
    app: App, state: Path, refusal: str, starts: int
) -> None:
    app.start(OWN_FILE.format(refusal))
    injected(state, one_process(app.port, pid_file=str(app.pid_file)), "one", "kill").roll_back()
    assert (len(app.starts()), int(app.pid_file.read_text())) == (starts, app.starts()[-1])


def test_a_pid_file_that_a_launcher_wrote_late_gets_the_new_pid(app: App, state: Path) -> None:
    app.pid_file.write_text(str(app.start("time.sleep(0.1)")))
    injected(state, one_process(app.port, pid_file=str(app.pid_file)), "one", "kill").roll_back()
    assert app.starts()[1:] == [int(app.pid_file.read_text())]


@pytest.mark.parametrize("script", ['exec "$@"', '"$@" &'], ids=["exec", "background"])
def test_a_slow_process_with_another_command_line_is_started_once(app: App, state: Path, script: str) -> None:
    app.start("while start > 1 and not Path('booted').exists(): time.sleep(0.02)")
    driver = {"port": app.port, "restart_command": ["sh", "-c", script, "sh", *app.command]}
    node = Node("one", f"127.0.0.1:{app.port}", "", "process", driver)
    kill = injected(state, Target("web", (node,)), "one", "kill")
    kill.try_roll_back()
    until(lambda: len(app.starts()) == 2)
    undo.heal(state, kill.record.id, patience=0)  # as the warden does
    assert processes.find_by_command_line(app.command[1]) == app.starts()[1:2]
    (app.folder / "booted").touch()
    until(lambda: undo.read_back(kill.record).gone)


def test_a_rolling_restart_waits_until_a_slow_process_listens(
    app: App, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("engine.host.restarting.successors.START_TIMEOUT", 0.1)
    app.start("time.sleep(start - 1)")
    injected(state, one_process(app.port), "one", "rolling-restart", pause="0s")
    assert processes.listeners(app.port) == {app.starts()[1]}


def test_a_process_that_exits_after_its_rollback_is_started_once_more(app: App, state: Path) -> None:
    def exit_once(event: Event) -> None:
        if event.data.get("state") == "clean" and len(app.starts()) == 2:
            app.exit()

    app.start()
    result = run(state, one_process(app.port), {"for": "500ms", "kill": {}}, exit_once)
    assert (result.faults[0].state, processes.listeners(app.port)) == ("clean", {app.starts()[2]})
    assert "it had exited again after its first start" in result.faults[0].text
    first = result.measurements["exits"][0]
    assert (first["service"], first["node"], first["back_at"] >= first["at"]) == ("web", "one", True)
    assert (first["how"], first["caused"]) == ("was killed by SIGKILL", True)
    fault = result.faults[0]
    assert fault.started_by_rollback
    assert fault.healing_at < fault.ended_at < fault.healed_at


def test_the_rollback_of_a_process_that_keeps_exiting_fails(app: App, state: Path) -> None:
    app.start("import signal\nsignal.alarm(2 if start > 2 else 0)")
    kill = injected(state, one_process(app.port), "one", "kill")
    kill.roll_back()
    app.exit()
    assert undo.heal_again(state, kill.record, restarted_nodes.WATCH)
    assert [(r.state, r.text) for r in undo.records(state)] == [("stuck", "one exits soon after each start")]
    retry = threading.Thread(target=undo.heal, args=[state, kill.record.id])  # as the warden does
    retry.start()
    until(lambda: len(app.starts()) > 3)
    assert [record.state for record in undo.records(state)] == ["stuck"]
    retry.join()


def test_the_next_pulse_waits_for_a_process_that_is_still_starting(
    app: App, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("engine.host.restarting.successors.START_TIMEOUT", 0.3)
    app.start("time.sleep(2.5 if start == 2 else 0)")
    result = run(state, one_process(app.port), {"for": "1400ms", "pulse": "500ms on, 200ms off", "kill": {}})
    assert (result.ending, [fault.state for fault in result.faults]) == ("finished", ["clean", "clean"])


@pytest.mark.parametrize("way", ["port", "pid", "pid_file", "match"])
def test_a_remembered_process_is_started_with_its_environment(app: App, state: Path, way: str) -> None:
    app.pid_file.write_text(str(pid := app.start()))
    ways = {"pid": pid, "pid_file": str(app.pid_file), "match": app.command[1]}
    web = one_process(app.port, **{key: value for key, value in ways.items() if key == way})
    exited_nodes.remember(state, web)
    os.kill(pid, signal.SIGSTOP)
    assert not exited_nodes.exited(state, web)
    os.kill(pid, signal.SIGCONT)
    app.exit()
    exited_nodes.remember(state, web)  # as the check before a repair does
    assert len(list(_exited_nodes.start_exited(state, web, lambda: None))) == 1
    assert psutil.Process(app.starts()[1]).environ()["TOKEN"] == SECRET
    assert not exited_nodes.exited(state, web)


def test_a_process_that_cannot_start_is_named_and_forgotten_after_a_day(
    app: App, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(undo, "READ_BACK_TIMEOUT", 0.4)
    app.start("assert start == 1")
    exited_nodes.remember(state, web := one_process(app.port))
    app.exit()
    with pytest.raises(EngineError, match=r"Can't start one: .*Start it by hand"):
        list(_exited_nodes.start_exited(state, web, lambda: None))
    monkeypatch.setattr(store, "REMEMBERED_RETENTION", -1.0)
    undo.prune(state)
    assert not list((state / store.REMEMBERED).iterdir())


def test_the_repair_of_an_assessment_starts_a_process_that_has_exited(app: App, state: Path) -> None:
    app.start()
    web = Target.from_dict({**one_process(app.port).to_dict(), "depends_on": ["db"]})
    db = Target.from_dict({"name": "db", "nodes": [{"address": "127.0.0.1:1", "driver": {"memory": {}}}]})
    plan = planning.plan(web, [web, db], options=Options(restart=True), rehearse=False)
    check, repair = (Experiment.from_dict(step.document) for step in plan.repairs[:2])
    perform(check, web, state, lambda events: None)
    app.exit()
    result, _ = perform(repair, web, state, lambda events: None)
    assert (result.ending, result.clean, bool(processes.listeners(app.port))) == ("finished", True, True)
    end_warden(state)
    assert not [file for file in state.rglob("*") if file.is_file() and SECRET.encode() in file.read_bytes()]


def test_a_command_that_has_exited_is_started_again_and_ends_with_the_assessment(app: App) -> None:
    (app.folder / "app.py").write_text(PROGRAM.format(""))
    services = [one_process(app.port, command=app.command, cwd=str(app.folder))]
    with prepare_services(services, links_only=False):
        app.exit()
        start_commands(services)
        assert processes.listeners(app.port) == {app.starts()[1]}
    assert not processes.listeners(app.port)


def test_an_unknown_value_of_exited_is_refused() -> None:
    with pytest.raises(BadInput, match="Use `remember` or `start`"):
        Experiment.from_dict(
            {"name": "x", "target": "web", "steady_state": [{"probe": "tcp"}], "exited": "yes"}
        )
