"""One application's file, with real servers: in two environments, and in a terminal on the dashboard's host."""

import os
import subprocess
import sys
from contextlib import contextmanager

import pytest

from engine import ROOT
from tests.support.harness.deadline import until
from tests.whole.conftest import serving
from tests.whole.outages.test_list_of_tests import start_by_schedule

pytestmark = pytest.mark.systems

# It notes all that a run does to it. The checks of the monitor ask only for /.
SERVER = """
import http.server, signal, sys
def note(text):
    with open("touched", "a") as file:
        print(text, file=file)
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/":
            note("called")
        self.send_response(204)
        self.end_headers()
signal.signal(signal.SIGCONT, lambda *_: note("continued"))
note("started")
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
FILE = """\
environment: staging
targets:
  - name: %(name)s
    kind: http
    nodes: [{name: one, address: "%(address)s", driver: process}]
    journeys: [{name: order, steps: [{get: /order}]}]
tests:
  - name: %(name)s pauses
    target: %(name)s
    steady_state: [{probe: http, every: 200ms, timeout: 10s}]
    baseline: 1s
    faults: [{for: 1s, pause: {}}]
    recovery: {timeout: 20s, stable: 500ms}
"""


@contextmanager
def witnessing(folder):
    """Yields a server's address, and a function that returns what has touched it since the last call."""

    def take_notes():
        notes = set((folder / "touched").read_text().split())
        (folder / "touched").write_text("")
        return notes

    folder.mkdir()
    (folder / "server.py").write_text(SERVER)
    running = serving(folder, "server.py")
    try:
        address = next(running).address
        assert take_notes() == {"started"}
        yield address, take_notes
    finally:
        next(running, None)


def chaosboard(board, *words, **variables):
    code = "import sys; from chaosboard.command import main; sys.exit(main())"
    environ = {k: v for k, v in os.environ.items() if not k.startswith(("DJANGO_", "CHAOSBOARD_"))}
    environ |= {"CHAOSBOARD_STATE": str(board.state), "REDIS_URL": "", **variables}
    done = subprocess.run(
        [sys.executable, "-c", code, *words], cwd=ROOT, env=environ, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def find_application(board, name):
    (found,) = board.api("GET", f"applications?name={name}")["applications"]
    return board.api("GET", f"applications/{found['id']}")


def test_no_run_or_schedule_of_one_environment_touches_the_other(board, tmp_path):
    with (
        witnessing(tmp_path / "a") as (first, of_staging),
        witnessing(tmp_path / "b") as (second, of_production),
    ):
        text = FILE % {"name": "depot", "address": first} + "  - {service: depot, question: node-killed}\n"
        board.api("POST", "applications/apply", {"yaml": text})
        (file := tmp_path / "depot.yaml").write_text(chaosboard(board, "export", "depot"))
        variables = {"DEPOT_ADDRESS": second, "DEPOT_DRIVER": "process"}
        chaosboard(board, "apply", file, "--environment", "production", **variables)
        staging, production = (find_application(board, f"{at}/depot") for at in ("staging", "production"))
        titles = [sorted(test["title"] for test in each["tests"]) for each in (staging, production)]
        assert (titles[0], len(titles[0])) == (titles[1], 2)

        def finish(key):
            until(lambda: board.api("GET", f"assessments/{key}")["state"] not in ("running", "waiting"), 300)
            assert (ended := board.api("GET", f"assessments/{key}"))["state"] == "done", ended

        for application, own, other in (
            (staging, of_staging, of_production),
            (production, of_production, of_staging),
        ):
            finish(board.api("POST", f"applications/{application['id']}/run")["id"])
            assert (own(), other()) == ({"called", "continued", "started"}, set())

            question = [test["id"] for test in application["tests"] if test["question"]]  # it takes longest
            board.api("POST", f"applications/{application['id']}/tests/remove", {"tests": question})
            schedule, key = start_by_schedule(board, f"{application['environment']}/depot")
            finish(key)
            board.post(f"/schedules/{schedule}/delete/", {})
            assert (own(), other()) == ({"called", "continued"}, set())


def test_an_assessment_from_a_terminal_appears_in_the_dashboard(board, tmp_path):
    with witnessing(tmp_path / "a") as (address, take_notes):
        (file := tmp_path / "booth.yaml").write_text(FILE % {"name": "booth", "address": address})
        board.api("POST", "applications/apply", {"yaml": file.read_text()})
        chaosboard(board, "assess", file, "--version", "1.4.2")
        assert "continued" in take_notes()

    def list_done():
        return [one for one in board.api("GET", "assessments?service=booth")["assessments"] if one["verdict"]]

    until(list_done)
    (stored,) = list_done()
    assert (stored["trigger"], stored["verdict"], stored["target_version"]) == ("terminal", "held", "1.4.2")
    (test,) = board.api("GET", f"assessments/{stored['id']}/report/json")["tests"]
    assert board.client.get(f"/runs/{test['run']}/report/").status_code == 200
    assert [test["state"] for test in find_application(board, "booth")["tests"]] == ["passed"]
