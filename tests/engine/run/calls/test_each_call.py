"""`assess --only calls` on a real application, `--verify` after its fix, and a kill -9 in the middle of the tries."""

import json
import os
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx
import pytest

from engine import ROOT
from engine.host import actor
from engine.host.network import nft, ports
from engine.host.processes import listeners
from tests.support.databases.valkey import Server
from tests.support.harness.deadline import until
from tests.support.harness.root import needs_root
from tests.support.harness.unprivileged_user import another_user
from tests.support.runs.wardens import end_warden

pytestmark = needs_root
APP = ROOT / "tests" / "support" / "programs" / "checkout_app.py"
TWICE = "duplicate-effect:shop:pay"


@pytest.fixture
def shop(tmp_path):
    with running_shop(tmp_path) as port:
        yield port


@contextmanager
def running_shop(tmp_path, wrapper=()):
    """The port of the shop, which `app.yaml` describes. `wrapper` is a command before that of the shop."""
    (web, pay), store = ports.choose(2), Server()
    store.start()
    with ExitStack() as stack:
        stack.callback(store.kill)
        stack.callback(end_warden, tmp_path / "state")
        (tmp_path / "app.py").write_text(APP.read_text())
        for words in (("provider", pay), ("shop", web, store.port, pay)):
            log = stack.enter_context((tmp_path / f"{words[0]}.log").open("w"))
            argv = [*(wrapper if words[0] == "shop" else ()), sys.executable, "app.py", *map(str, words)]
            stack.callback(
                stack.enter_context(subprocess.Popen(argv, cwd=tmp_path, stdout=log, stderr=log)).kill
            )
            until(lambda words=words: listeners(words[1]))
        node = {"address": f"127.0.0.1:{web}", "driver": {"process": {"port": web}}}
        document = {
            "target": "shop",
            "connection": {"path": "/health"},
            "targets": [
                {"name": "shop", "kind": "http", "depends_on": ["store", "pay"], "nodes": [node]},
                {"name": "store", "kind": "redis", "nodes": [{"address": f"127.0.0.1:{store.port}"}]},
                {"name": "pay", "kind": "http", "nodes": [{"address": f"127.0.0.1:{pay}"}]},
            ],
            "journeys": [{
                "name": "order",
                "setup": [{"post": "/login", "keep": {"token": "token"}}],
                "steps": [{"post": "/orders", "json": {"ref": "{mark}"}, "headers": {"X-Session": "{token}"}}],
                "effects": [
                    {"name": "stored", "service": "store", "redis": "SMEMBERS orders"},
                    {"name": "charged", "get": f"http://127.0.0.1:{pay}/charges"},
                ],
            }],
        }  # fmt: skip
        (tmp_path / "app.yaml").write_text(json.dumps(document))
        yield web


def assess(folder, *words, user=()):
    env = {**os.environ, "CHAOSBOARD_STATE": str(folder / "state"), "CHAOSBOARD_DISCOVERY_PORTS": "1"}
    argv = [
        *user,
        sys.executable,
        "-m",
        "engine",
        "assess",
        str(folder / "app.yaml"),
        "--json",
        str(folder / "out.json"),
    ]
    return subprocess.Popen(
        [*argv, *words], cwd=ROOT, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )


def result(folder, *words, user=()):
    with assess(folder, *words, user=user) as command:
        said = command.communicate()[0]
    assert (folder / "out.json").exists(), said
    return command.returncode, json.loads((folder / "out.json").read_text()), said


def line_of(text):
    return 1 + next(i for i, line in enumerate(APP.read_text().splitlines()) if text in line)


def test_each_defect_names_its_call_and_its_line_and_a_fix_is_verified(shop, tmp_path):
    status, report, said = result(tmp_path, "--only", "calls", "--verbose")
    assert [(row["dependency"], row["call"]) for row in report["calls"]] == [
        ("store", "GET session:?"),
        ("store", "SADD orders"),
        ("pay", "POST /charges"),
    ], said
    assert {each["key"]: (each["call"], each["location"]) for each in report["findings"]} == {
        TWICE: ("POST /charges", f"app.py:{line_of('requests.post')}"),
        "wrong-status:shop:store": ("GET session:?", f"app.py:{line_of('store.get')}"),
    }, said
    assert [each["label"] for each in report["calls"][2]["results"]] == [
        "Handled",
        *["Charged twice"] * 2,
        "Handled",
    ]
    assert {each["label"] for each in report["calls"][1]["results"]} == {"Clean error"}
    assert (status, "! Charged twice" in said) == (1, True)

    (tmp_path / "fixed").touch()
    status, report, said = result(tmp_path, "--verify", TWICE)
    assert (status, report["headline"]) == (0, f"{TWICE} is fixed"), said
    assert [each["fault"] for row in report["calls"] for each in row["results"]] == [
        "response-lost",
        "response-cut",
    ]


@pytest.mark.systems
def test_a_user_without_root_fails_each_call_of_a_program_under_exec():
    with tempfile.TemporaryDirectory() as name:  # the folders of pytest are closed to other users
        (folder := Path(name)).chmod(0o777)
        environ = ["env", f"PYTHONPATH={ROOT}", f"CHAOSBOARD_STATE={folder / 'state'}", f"HOME={folder}"]
        user = [*another_user(), *environ]
        with running_shop(folder, [*user, sys.executable, "-m", "engine", "exec", "--"]):
            _, report, said = result(folder, "--only", "calls", user=user)
        assert (folder / "out.json").stat().st_uid != 0
    assert {each["key"]: each["call"] for each in report["findings"]} == {
        TWICE: "POST /charges",
        "wrong-status:shop:store": "GET session:?",
    }, said


@pytest.mark.systems
@pytest.mark.sweep  # CI runs the same assessment under exec without the exit
def test_an_exit_under_exec_is_blamed_on_its_call_although_the_proxy_ends_with_it(tmp_path):
    (tmp_path / "exits").touch()
    exec_words = ["env", f"PYTHONPATH={ROOT}", f"CHAOSBOARD_STATE={tmp_path / 'state'}", sys.executable]
    with running_shop(tmp_path, [*exec_words, "-m", "engine", "exec", "--"]):
        _, report, said = result(tmp_path, "--only", "calls", "--wait", "1s")
    crashes = [each["call"] for each in report["findings"] if each["kind"] == "crash"]
    assert crashes == ["SADD orders"], said


def test_the_calls_are_undisturbed_after_a_kill_in_the_middle_of_the_tries(shop, tmp_path):
    def tries():
        return [
            file for file in tmp_path.glob("state/runs/*/call-tries.jsonl") if b'"try"' in file.read_bytes()
        ]

    with assess(tmp_path, "--only", "calls") as command:
        until(tries, 120)
        marks = {file.stem for file in (tmp_path / "state" / "undo").glob("*.json")}
        assert len(marks) == 2
        assert marks <= set(nft.marks())
        command.send_signal(signal.SIGKILL)
    until(lambda: marks.isdisjoint(nft.marks()) and not any(map(actor.describe_processes, marks)))
    with httpx.Client(base_url=f"http://127.0.0.1:{shop}", trust_env=False) as client:
        token = until(lambda: (answer := client.post("/login")).is_success and answer.json()["token"])
        orders = [
            client.post("/orders", json={"ref": f"r{i}"}, headers={"X-Session": token}) for i in range(20)
        ]
    assert {answer.status_code for answer in orders} == {201}
