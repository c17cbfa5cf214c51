"""A run does not cause the outage that it reports: by restarting too early, or by checking too often."""

import subprocess
import sys
import threading
from contextlib import suppress
from itertools import pairwise

import psutil
import pytest

from engine.experiment import Experiment
from engine.host import processes
from engine.host.network import ports
from engine.records import samples
from engine.run.child_processes import check_cost
from engine.run.commands.run_command import perform
from engine.target import Node, Target
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
# After a restart, the server opens its port at once and refuses its first requests.
SERVER = """
import os, sys, time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
name, port, refusals, delay = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4])
def log(what):
    with open("log", "a") as file:
        print(name, what, os.getpid(), file=file)
refusals *= f"{name} started" in open("log").read()
log("started")
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        global refusals
        refusals -= 1
        time.sleep(delay)
        log("refused" if refusals >= 0 else "served")
        self.send_response(503 if refusals >= 0 else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()
    def log_message(self, *_): pass
ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()
"""


class Pool:
    def __init__(self, folder):
        self.folder = folder
        (folder / "server.py").write_text(SERVER)
        (folder / "log").touch()

    def start(self, names, refusals=0, delay=0.0):
        nodes = []
        for name, port in zip(names, ports.choose(len(names)), strict=True):
            command = [sys.executable, self.folder / "server.py", name, str(port), str(refusals), str(delay)]
            threading.Thread(target=subprocess.Popen(command, cwd=self.folder).wait, daemon=True).start()
            until(lambda port=port: processes.listeners(port))
            nodes.append(Node(name, f"127.0.0.1:{port}", "", "process", {"port": port}))
        return Target("web", tuple(nodes), kind="http")

    def log(self):
        return [line.rsplit(" ", 1) for line in (self.folder / "log").read_text().splitlines()]


@pytest.fixture
def pool(tmp_path, state, monkeypatch):
    bear_stalls(monkeypatch.setattr)
    yield (pool := Pool(tmp_path))
    end_warden(state)
    for pid in {int(pid) for _, pid in pool.log()}:
        with suppress(psutil.Error):
            if str(tmp_path / "server.py") in (process := psutil.Process(pid)).cmdline():
                process.kill()


def experiment(every="100ms", **parts):
    return Experiment.from_dict(
        {
            "name": "deploy",
            "target": "web",
            "steady_state": [{"probe": "http", "every": every, "timeout": "10s"}],
            "baseline": "1s",
            "recovery": {"timeout": "2s", "stable": "200ms"},
            **parts,
        }
    )


def restart(target, state, **parameters):
    """Returns what the fault says after its last restart."""
    step = {"at": "0s", "for": "100s", "until": "100ms", "rolling-restart": {"pause": "0s", **parameters}}
    events = []
    perform(experiment(faults=[step]), target, state, events.extend)
    return next(e.data["text"] for e in events if e.kind == "fault" and e.data["state"] == "active")


def test_a_rolling_restart_waits_until_the_previous_node_passes_its_checks(pool, state):
    restart(pool.start("ab", refusals=30), state)
    log = [what for what, _ in pool.log()]
    after_first_restart = log[log.index("a refused") :]
    assert after_first_restart.index("a served") < after_first_restart.index("b started")


def test_a_rolling_restart_stops_at_a_node_that_stays_unhealthy(pool, state):
    text = restart(pool.start("ab", refusals=10**6), state, back_within="5s")
    assert "stopped before b, because a did not pass its checks within 5" in text
    assert [what for what, _ in pool.log()].count("b started") == 1


def test_a_run_checks_an_expensive_page_less_often_and_states_the_precision(pool, state):
    events = []
    slow = experiment(baseline="2s", recovery={"timeout": "30s", "stable": "1s"})
    _, directory = perform(slow, pool.start("a", delay=0.06), state, events.extend)
    (note,) = (event.data for event in events if "check_interval" in event.data)
    assert "its times are precise to 500" in note["text"]
    due = sorted(samples.load(directory / "samples.bin")["scheduled"])
    assert min(later - earlier for earlier, later in pairwise(due)) > 0.3e9


@pytest.mark.parametrize(
    ("parts", "every"),
    [
        ({"baseline": "60s", "recovery": {"stable": "10s"}}, 2.0),
        ({"baseline": "60s", "recovery": {"stable": "10s"}, "expect": {"recover_within": "2s"}}, 0.5),
        ({"baseline": "60s", "recovery": {"stable": "10s"}, "every": "50ms"}, 0.05),
    ],
    ids=["a long run", "a tight limit", "an interval below the default"],
)
def test_slower_checks_still_answer_what_the_experiment_asks(pool, parts, every):
    kill = {"at": "0s", "for": "60s", "kill": {"nodes": "a"}}
    (check,) = check_cost.find_expensive_checks(
        experiment(faults=[kill], **parts), [pool.start("a", delay=0.12)]
    )
    assert check.every == every
    assert every > 0.1 or "own checks may overload web" in check.text
