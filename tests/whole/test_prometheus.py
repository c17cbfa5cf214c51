"""Prometheus and Alertmanager with the files of examples/prometheus: an alert about a paused server aborts its run."""

import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest

from chaosboard import ports
from engine import ROOT
from tests.support.board import Board
from tests.support.deadline import DEADLINE, until
from tests.whole.conftest import Server
from tests.whole.test_mcp import token

pytestmark = pytest.mark.systems


def test_an_alert_aborts_a_run_and_its_time_is_in_the_report(
    board: Board, server: Server, tmp_path: Path
) -> None:
    folder = shutil.copytree(ROOT / "examples" / "prometheus", tmp_path / "settings")
    (folder / "chaosboard.token").write_text(secret := token(board, "run"))
    prometheus, alertmanager = (f"127.0.0.1:{port}" for port in ports.choose(2))
    here = {"127.0.0.1:8000": board.url.removeprefix("http://"), "127.0.0.1:9093": alertmanager}
    sooner = {"15s": "3s\n  evaluation_interval: 1s", "for: 1m": "for: 0s"}
    for file in folder.glob("*.yml"):
        for shipped, own in (here | sooner).items():
            file.write_text(file.read_text().replace(shipped, own))
    subprocess.run(["promtool", "check", "config", "prometheus.yml"], cwd=folder, check=True)

    node = {"address": server.address, "driver": {"process": {"pid": server.pid}}}
    board.api("POST", "services", {"name": "alerted", "kind": "http", "look_every": "1s", "nodes": [node]})
    document = {
        "name": "paused until the alert",
        "target": "alerted",
        "steady_state": [{"probe": "http", "every": "200ms", "tolerance": {"availability": ">= 50%"}}],
        "baseline": "1s",
        "faults": [{"at": "0s", "for": "3m", "pause": {"nodes": 1}}],
    }
    run = board.api("POST", f"experiments/{board.api('POST', 'experiments', document)['id']}/start")["id"]
    until(
        lambda: any(
            f["run_id"] == run and f["state"] == "active" for f in board.api("GET", "halt")["hurt_now"]
        )
    )
    with ExitStack() as stack:
        for command in (
            f"prometheus --config.file=prometheus.yml --web.listen-address={prometheus} --storage.tsdb.path=series",
            f"prometheus-alertmanager --config.file=alertmanager.yml --web.listen-address={alertmanager} "
            "--storage.path=alerts --cluster.listen-address=",
        ):
            stack.callback(stack.enter_context(subprocess.Popen(command.split(), cwd=folder)).kill)
        until(lambda: board.api("GET", f"runs/{run}")["state"] == "done")

    result = board.api("GET", f"runs/{run}/result")
    assert result["ending_reason"].startswith("Aborted by alert ")
    assert result["clean"]
    assert 0 < result["time_to_alert"] < result["duration"]
    headers = {"Authorization": f"Bearer {secret}"}
    metrics = httpx.get(f"{board.url}/metrics", headers=headers, timeout=DEADLINE, trust_env=False)
    subprocess.run(["promtool", "check", "metrics"], input=metrics.raise_for_status().content, check=True)
