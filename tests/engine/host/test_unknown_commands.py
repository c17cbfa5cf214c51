"""A process is ended only if its command would start it again, and no more after a start has failed."""

import shlex
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest
import yaml

from engine import undo
from engine.__main__ import main
from engine.assessment import Options
from engine.assessment.plans import planning
from engine.errors import Refused
from engine.experiment import Experiment
from engine.host import actor, processes
from engine.host.network import ports
from engine.host.restarting import respawn
from engine.records.events import Event
from engine.run.commands.assess_progress import print_plan
from engine.run.commands.run_command import perform
from engine.target import Node, Target
from tests.support.faults.injections import injected, one_process, prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden
from tests.support.targets.orphans import end_listeners, start_orphan

pytestmark = pytest.mark.systems
SCRIPTS = {
    "app.js": """if (process.env.TITLE) process.title = process.env.TITLE;
require("net").createServer().listen(process.env.PORT, "127.0.0.1");""",
    "app.pl": """use IO::Socket::INET; $0 = $ENV{TITLE} if $ENV{TITLE};
my $s = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ENV{PORT}", Listen => 1, ReuseAddr => 1); sleep 600""",
    "app.rb": """require "socket"; Process.setproctitle(ENV["TITLE"]) if ENV["TITLE"]
server = TCPServer.new("127.0.0.1", ENV["PORT"]); sleep 600""",
    "app.py": """#!/usr/bin/env python3
import os, socket, time
assert not os.path.exists("broken")
os.chdir(os.environ.get("GO_TO", "."))
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])), backlog=1000)
time.sleep(600)  # it listens until the test ends it""",
}
ENDING = ("kill", "stop", "restart", "rolling-restart", "crash-loop", "cold-start", "deploy", "dns-failure")
Start = Callable[[str], int]


@pytest.fixture
def port() -> Iterator[int]:
    yield (port := ports.choose(1)[0])
    end_listeners(port)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (folder := tmp_path / "app").mkdir()
    for name, text in SCRIPTS.items():
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    return folder


@pytest.fixture
def start(folder: Path, port: int) -> Start:
    """Runs a line of bash in the folder, and returns the pid that listens."""

    def run(line: str) -> int:
        start_orphan(["bash", "-c", f"cd {shlex.quote(str(folder))}; export PORT={port}; {line}"])
        return int(until(lambda: processes.holder(port)))

    return run


@pytest.mark.parametrize(
    ("line", "then", "why"),
    [
        ("TITLE=notes exec node app.js", "", "hides how it was started"),
        ("TITLE=node exec node app.js", "", "hides how it was started"),
        ("TITLE=sleep exec node app.js", "", "hides how it was started"),
        ("TITLE=a-title-that-is-cut exec node app.js", "", "hides how it was started"),
        ("TITLE=perl exec perl app.pl", "", "hides how it was started"),
        ("TITLE=sleep exec ruby app.rb", "", "hides how it was started"),
        ("exec -a sleep node app.js", "", "hides how it was started"),
        ("exec node < app.js", "", "hides how it was started"),
        ("exec python3 -u - < app.py", "", "reads its script from standard input"),
        ("exec python3 <(cat app.py)", "", "reads /dev/fd/"),
        ("exec python3 -X utf8 -u app.py", "rm app.py", "runs a script that was deleted"),
        ("exec node --no-warnings app.js", "mv app.js old.js", "runs a script that was deleted"),
        ("cp $(which perl) mine; exec ./mine app.pl", "mv mine old", "can't be run as .*/mine now"),
        ("cp $(which perl) mine; exec ./mine app.pl", "chmod -x mine", "can't be run as .*/mine now"),
        ("exec perl app.pl $PWD/app.conf", "mv ../app ../old", "names a directory that was moved"),
    ],
)
def test_a_command_that_would_not_start_the_process_is_refused(
    start: Start, folder: Path, line: str, then: str, why: str
) -> None:
    pid = start(line)
    subprocess.run(["sh", "-c", then], cwd=folder, check=True)
    with pytest.raises(Refused, match=f"{why}.*restart_command"):
        respawn.capture(pid)


@pytest.mark.parametrize(
    "line",
    [
        "exec ./app.py",
        "exec node app",
        "exec node -r ./app.js -e 0",
        "exec python3 -W ignore -um app",
        "GO_TO=/ exec python3 app.py",
        "mkdir bin; ln -s $(which perl) bin/mine; PATH=bin:$PATH exec mine -I . app.pl",
    ],
)
def test_a_command_that_starts_the_process_is_used(start: Start, port: int, line: str) -> None:
    launch = respawn.capture(start(line))
    end_listeners(port)
    again = respawn.start(launch)
    assert until(lambda: processes.holder(port)) == again["pid"]


@pytest.mark.parametrize(
    ("command", "script", "why"),
    [
        (["no-such-program"], "", "there is no program no-such-program on the PATH"),
        (["./missing"], "", "/app/missing does not exist"),
        (["/etc/passwd"], "", "/etc/passwd is not executable"),
        (["/"], "", "/ is not executable"),
        (["node", "missing.js"], "", "/app/missing.js does not exist"),
        (["./run"], "node app.js\n", "is a script without a #! line"),
        (["./run"], "#!/bin/sh\r\nnode app.js\r\n", r"needs '/bin/sh\\r', which is missing"),
        (["./run"], "#!/usr/bin/env no-such-program\n", "needs 'no-such-program', which is missing"),
    ],
)
def test_a_restart_command_that_would_not_start_is_refused(
    start: Start, folder: Path, command: list[str], script: str, why: str
) -> None:
    (folder / "run").write_bytes(script.encode())
    (folder / "run").chmod(0o755)
    with pytest.raises(Refused, match=f"{why}.*Correct restart_command"):
        respawn.capture(start("exec perl app.pl"), command)


def test_a_restart_command_needs_the_directory_of_the_process(start: Start, folder: Path) -> None:
    pid = start("exec perl app.pl")
    shutil.rmtree(folder)
    with pytest.raises(Refused, match=r"directory that was deleted.*Create that directory again"):
        respawn.capture(pid, ["true"])


def test_a_restart_command_gets_the_environment_that_a_title_has_spared(
    start: Start, state: Path, port: int
) -> None:
    pid = start("TITLE='my notes' exec node app.js")
    node = Node(
        "one", f"127.0.0.1:{port}", "", "process", {"port": port, "restart_command": ["node", "app.js"]}
    )
    injected(state, Target("web", (node,)), "one", "kill").roll_back()
    assert until(lambda: processes.holder(port)) != pid


@pytest.mark.parametrize(
    ("script", "is_certain"),
    [
        ("while true; do node app.js; done", True),
        ("while true; do node app.js || break; done", False),
        ("node app.js & while true; do date; sleep 9; done", False),
    ],
)
def test_a_title_is_no_obstacle_if_a_loop_is_certain_to_start_the_process(
    start: Start, state: Path, port: int, script: str, is_certain: bool
) -> None:
    pid = start(f"TITLE=notes exec sh -c '{script}'")
    loop = psutil.Process(psutil.Process(pid).ppid())
    try:
        if is_certain:
            injected(state, one_process(port), "one", "kill").roll_back()
            assert processes.holder(port) not in (None, pid)
        else:
            with pytest.raises(Refused, match="hides how it was started"):
                prepared(state, one_process(port), "one", "kill")
    finally:
        loop.kill()


def experiment(*faults: dict[str, Any]) -> dict[str, Any]:
    return {
        "name": "end it",
        "target": "web",
        "steady_state": [{"probe": "worker", "every": "100ms", "timeout": "10s"}],
        "baseline": "200ms",
        "faults": list(faults),
        "recovery": {"timeout": "1s", "stable": "200ms"},
    }


def test_each_plan_has_the_refusal(
    start: Start, state: Path, port: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    start("TITLE=notes exec node app.js")
    web = {**one_process(port).to_dict(), "depends_on": ["db"]}
    db = {"name": "db", "nodes": [{"address": "127.0.0.1:1", "driver": {"memory": {}}}]}
    for fault in (*ENDING, "pause"):
        document = experiment({"for": "1s", fault: {}}) | {"targets": [web, db]}
        (tmp_path / "run.yaml").write_text(yaml.safe_dump(document))
        status = main(["run", str(tmp_path / "run.yaml"), "--dry-run"])
        assert (bool(status), "restart_command" in capsys.readouterr().err) == (fault != "pause",) * 2, fault
    services = list(map(Target.from_dict, (web, db)))
    plan = planning.plan(services[0], services, options=Options(restart=True))
    assert "web" not in [service for step in (*plan.steps, *plan.repairs) for _, _, service in step.endings]
    print_plan(plan)
    assert "--restart leaves out web. Can't target one: pid" in capsys.readouterr().out


def test_after_a_failed_start_the_run_ends_that_node_no_more(
    start: Start, state: Path, folder: Path, port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The cause goes away after the rollback has failed, so that the node is back before the next fault."""
    bear_stalls(monkeypatch.setattr)
    monkeypatch.setitem(undo.heal.__kwdefaults__, "patience", 0.0)
    monkeypatch.setattr(undo, "RETURN_TIMEOUT", 0.0)
    start("exec python3 app.py")
    (folder / "broken").touch()
    notes, back = [], []

    def mend(events: list[Event]) -> None:
        notes.extend(event.data["text"] for event in events if event.kind == "note")
        if any(event.data.get("state") == "stuck" for event in events):
            (folder / "broken").unlink()
            until(lambda: undo.heal_all(state) is not None and not undo.records(state))
            back.append(until(lambda: processes.holder(port)))

    faults = [{"at": f"{i}s", "for": "500ms", kind: {}} for i, kind in enumerate(("kill", "stop", "pause"))]
    result, _ = perform(Experiment.from_dict(experiment(*faults)), one_process(port), state, mend)
    end_warden(state)
    assert [fault.name for fault in result.faults] == ["kill", "pause"]
    assert [processes.holder(port)] == back
    assert [(start.service, start.node) for start in result.failed_starts] == [("web", "one")]
    assert any(note.endswith("it would end one again after a failed start.") for note in notes)
    assert "1 fault not injected after the failed start of one" in [
        row.headline for row in result.expectations
    ]


def test_a_crash_loop_ends_with_its_first_failed_start(
    start: Start, state: Path, folder: Path, port: int
) -> None:
    start("exec python3 app.py")
    (folder / "broken").touch()
    loop = injected(state, one_process(port), "one", "crash-loop", lives="200ms", down="10ms")
    until(lambda: not actor.describe_processes(loop.record.id))
    (folder / "broken").unlink()
    loop.roll_back()
