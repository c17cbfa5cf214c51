"""The password of a service: whatever a board and `python -m engine run` store, show and start, it is in none of it."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest
import yaml

from chaosboard import processes
from engine import ROOT
from engine.host.network import ports
from tests.support.dashboard.board import Board
from tests.support.databases.logins import service, started
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems
SECRET = "k7-hidden-9q"


@pytest.fixture(scope="module")
def redis(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    (port,) = ports.choose(1)
    folder = tmp_path_factory.mktemp("redis")
    (folder / "redis.conf").write_text(
        f'port {port}\ndir {folder}\nsave ""\nset-proc-title no\nrequirepass {SECRET}\n'
    )
    environ = {**os.environ, "REDISCLI_AUTH": SECRET}  # of which undo records keep a copy
    with started(["redis-server", str(folder / "redis.conf")], port, environ=environ):
        yield port


def experiment(target: str) -> dict[str, Any]:
    return {
        "name": f"pause {target}",
        "target": target,
        "baseline": "1s",
        "workload": {"set": {}},
        "steady_state": [
            {"probe": "redis", "every": "200ms", "timeout": "3s", "tolerance": {"availability": ">= 50%"}}
        ],
        "faults": [{"at": "0s", "for": "5s", "pause": {"nodes": "one"}}],
        "recovery": {"timeout": "60s", "stable": "500ms"},
    }


def controlled(port: int, name: str) -> dict[str, Any]:
    return {**service("redis", port, password=SECRET), "name": name, "driver": {"process": {"port": port}}}


def telling(folder: Path) -> list[str]:
    """The files below `folder` that hold the secret."""
    return [str(path) for path in folder.rglob("*") if path.is_file() and SECRET.encode() in content(path)]


def content(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except FileNotFoundError:  # it was replaced meanwhile
        return b""


def started_with(process: psutil.Process) -> str:
    try:
        return f"{process.cmdline()} {process.environ()}"
    except psutil.Error:  # it has ended
        return ""


def test_a_board_keeps_the_password_to_itself(board: Board, redis: int) -> None:
    described = controlled(redis, "sealed")
    described["connection"] |= {
        "token": SECRET,
        "headers": {"X-Api-Key": SECRET},
        "statistics": f"http://admin:{SECRET}@127.0.0.1:1/",
    }
    added = board.api("POST", "services", described)["id"]
    made = board.api("POST", "experiments", experiment("sealed") | {"connection": {"password": SECRET}})["id"]
    run = board.api("POST", f"experiments/{made}/start")["id"]
    seen, recorded = set[int](), set[Path]()

    def done() -> bool:
        for process in processes.find_processes(board.state):
            seen.add(process.pid)
            assert SECRET not in started_with(process)
        recorded.update((board.state / "undo").glob("*.json"))
        assert telling(board.state / "undo") == []
        return bool(board.api("GET", f"runs/{run}")["state"] == "done")

    until(done, 120)
    assert recorded
    assert len(seen) > 3
    assert board.api("GET", f"runs/{run}")["verdict"] == "held"
    assert telling(board.state) == []
    pages = ["services/", f"experiments/{made}/", f"runs/{run}/", f"runs/{run}/report/", "api/v1/services"]
    pages += [
        f"services/{added}/edit/",
        f"experiments/{made}/edit/",
        f"api/v1/experiments/{made}/chaostoolkit",
        "audit/export/",
    ]
    pages += [f"api/v1/runs/{run}/report/{form}" for form in ("html", "json", "csv", "junit")]
    assert "Can't read the statistics of sealed" in str(board.api("GET", f"runs/{run}/events"))
    for page in pages:
        answer = board.client.get(f"/{page}")
        assert answer.is_success, page
        assert SECRET not in answer.text, page


def test_a_run_from_a_file_keeps_the_password_out_of_its_state(redis: int, tmp_path: Path) -> None:
    file, state = tmp_path / "experiment.yaml", tmp_path / "state"
    target = controlled(redis, "it") | {"connection": {"password": "replaced by that of the experiment"}}
    file.write_text(
        yaml.safe_dump({**experiment("it"), "targets": [target], "connection": {"password": SECRET}})
    )
    environ = {**os.environ, "CHAOSBOARD_STATE": str(state)}
    argv = [sys.executable, "-m", "engine", "run", str(file)]
    result = subprocess.run(argv, cwd=ROOT, env=environ, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    assert SECRET not in result.stdout + result.stderr
    assert telling(state) == []
