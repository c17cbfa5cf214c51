"""Real services: missing timeouts in one run, only the changes after a baseline, and no wait for a dead process."""

import json
import os
import signal
import subprocess
import sys

import pytest

from bench.assessments import _duration_applications as applications
from engine import ROOT
from engine.host import actor
from engine.host.network import nft, ports
from engine.host.processes import listeners
from tests.engine.run.calls.test_each_call import pytestmark as needs_root
from tests.support.harness.deadline import until
from tests.support.runs.wardens import end_warden

pytestmark = needs_root
FRAGILE = """
import os, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            if self.path == "/visit":
                urlopen(f"http://127.0.0.1:{sys.argv[2]}/", timeout=2).close()
        except OSError:
            os._exit(1)
        self.send_response(204)
        self.end_headers()

ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


@pytest.fixture
def file(tmp_path):
    with applications.of_services(applications.THREE, tmp_path) as described:
        yield described
        end_warden(tmp_path / "state")


def assess(file, *words):
    env = {**os.environ, "CHAOSBOARD_STATE": str(file.with_name("state")), "CHAOSBOARD_DISCOVERY_PORTS": "1"}
    argv = [sys.executable, "-m", "engine", "assess", file, "--json", file.with_name("out.json"), *words]
    return subprocess.Popen(
        argv, cwd=ROOT, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )


def result(file, *words):
    with assess(file, *words) as command:
        said = command.communicate()[0]
    assert file.with_name("out.json").exists(), said
    return json.loads(file.with_name("out.json").read_text()), said


def test_held_calls_roll_back_after_a_kill_and_the_resumed_run_finds_each_missing_timeout(file):
    def active():
        events = (path.read_text() for path in file.parent.glob("state/runs/*/events.jsonl"))
        return sum(
            line.count('"active"') for text in events for line in text.splitlines() if '"fault"' in line
        )

    with assess(file, "--restart", "--only", "timeouts") as command:
        until(lambda: active() >= 3, 120)
        marks = {path.stem for path in file.parent.glob("state/undo/*.json")}
        assert marks & set(nft.marks())
        command.send_signal(signal.SIGKILL)
    until(lambda: marks.isdisjoint(nft.marks()) and not any(map(actor.describe_processes, marks)))

    report, said = result(file, "--resume")
    assert {each["key"]: each["step"] for each in report["findings"]} == {
        f"no-timeout:web:{name}": f"web -> {name}#hanging" for name in ("payments", "store")
    }, said
    assert report["headline"].startswith("1 defect")


def test_changed_tries_only_the_calls_that_the_baseline_lacks(file):
    report, said = result(file, "--only", "calls")
    report["findings"] = []
    report["matrix"] = [{"service": "web", "dependency": "store", "answers": [{"question": "slow"}]}]
    report["calls"] = [row for row in report["calls"] if row["dependency"] != "stock"]
    (old := file.with_name("old.json")).write_text(json.dumps(report))
    report, said = result(file, "--baseline", old, "--changed", "--only", "calls")
    assert [row["dependency"] for row in report["calls"] if row["results"]] == ["stock"], said
    assert "Skipped by --changed" in said


@pytest.mark.parametrize("question", ["calls", pytest.param("down", marks=pytest.mark.sweep)])
def test_a_run_does_not_wait_its_timeout_for_a_process_that_nothing_starts(file, question):
    document = json.loads(file.with_name("map.json").read_text())
    (port,), stock = ports.choose(1), document["stock"]["port"]
    node = {"address": f"127.0.0.1:{port}", "driver": {"process": {"port": port}}}
    services = [
        {"name": "web", "kind": "http", "depends_on": ["stock"], "nodes": [node]},
        {"name": "stock", "kind": "http", "nodes": [{"address": f"127.0.0.1:{stock}"}]},
    ]
    journeys = [{"name": "visit", "steps": [{"get": "/visit"}]}]
    file.write_text(json.dumps({"target": "web", "targets": services, "journeys": journeys}))
    with subprocess.Popen([sys.executable, "-c", FRAGILE, str(port), str(stock)]) as web:
        try:
            until(lambda: listeners(port))
            report, said = result(file, "--only", question, "--wait", "1s")
        finally:
            web.kill()
    assert [each["key"] for each in report["findings"]] == ["crash:web:stock"], said
    assert "Nothing has started web again" in said
    assert "Not recovered within" not in said
