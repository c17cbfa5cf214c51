"""Prometheus and Alertmanager with the files of examples/prometheus: an alert about a paused server aborts its run."""

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest
from prometheus_client.parser import text_string_to_metric_families

from chaosboard import ports
from engine import ROOT
from tests.support.dashboard.board import Board
from tests.support.harness.deadline import DEADLINE, until
from tests.whole.conftest import Server
from tests.whole.test_mcp import token

pytestmark = pytest.mark.systems


@pytest.fixture
def folder(board: Board, tmp_path: Path) -> Path:
    """The example files, with the address and a token of the board."""
    folder = shutil.copytree(ROOT / "examples" / "prometheus", tmp_path / "settings")
    (folder / "chaosboard.token").write_text(token(board, "run"))
    rewrite(folder, {"127.0.0.1:8000": board.url.removeprefix("http://")})
    return folder


def rewrite(folder: Path, changes: dict[str, str]) -> None:
    for file in folder.glob("*.yml"):
        for shipped, own in changes.items():
            file.write_text(file.read_text().replace(shipped, own))


@contextmanager
def started(folder: Path, command: str) -> Iterator[None]:
    with subprocess.Popen(command.split(), cwd=folder) as program:
        try:
            yield
        finally:
            program.kill()


@pytest.fixture
def alertmanager(folder: Path) -> Iterator[str]:
    address = f"127.0.0.1:{ports.choose(1)[0]}"
    flags = f"--web.listen-address={address} --storage.path=alerts --cluster.listen-address="
    with started(folder, f"prometheus-alertmanager --config.file=alertmanager.yml {flags}"):
        yield address


def paused_run(board: Board, server: Server, service: str) -> int:
    node = {"address": server.address, "driver": {"process": {"pid": server.pid}}}
    board.api("POST", "services", {"name": service, "kind": "http", "look_every": "1s", "nodes": [node]})
    document = {
        "name": f"{service} is paused until the alert",
        "target": service,
        "steady_state": [{"probe": "http", "every": "200ms", "tolerance": {"availability": ">= 0%"}}],
        "baseline": "1s",
        "faults": [{"at": "0s", "for": "3m", "pause": {"nodes": 1}}],
    }
    run = board.api("POST", f"experiments/{board.api('POST', 'experiments', document)['id']}/start")["id"]
    until(
        lambda: any(
            f["run_id"] == run and f["state"] == "active" for f in board.api("GET", "halt")["hurt_now"]
        )
    )
    return run


def test_an_alert_aborts_a_run_and_its_time_is_in_the_report(
    board: Board, server: Server, folder: Path, alertmanager: str
) -> None:
    sooner = {"15s": "3s", "interval: 10s": "interval: 1s", "for: 1m": "for: 0s"}
    rewrite(folder, {"127.0.0.1:9093": alertmanager, **sooner})
    subprocess.run(["promtool", "check", "config", "prometheus.yml"], cwd=folder, check=True)
    run = paused_run(board, server, "alerted")
    flags = f"--web.listen-address=127.0.0.1:{ports.choose(1)[0]} --storage.tsdb.path=series"
    with started(folder, f"prometheus --config.file=prometheus.yml {flags}"):
        until(lambda: board.api("GET", f"runs/{run}")["state"] == "done")

    result = board.api("GET", f"runs/{run}/result")
    assert result["ending_reason"].startswith("Aborted by alert ")
    assert result["clean"]
    assert 0 < result["time_to_alert"] < result["duration"]
    headers = {"Authorization": f"Bearer {(folder / 'chaosboard.token').read_text()}"}
    metrics = httpx.get(f"{board.url}/metrics", headers=headers, timeout=DEADLINE, trust_env=False)
    subprocess.run(["promtool", "check", "metrics"], input=metrics.raise_for_status().content, check=True)


def test_a_new_alert_aborts_a_run_that_an_old_one_of_its_service_did_not(
    board: Board, server: Server, alertmanager: str
) -> None:
    run = paused_run(board, server, "noisy")
    with httpx.Client(base_url=f"http://{alertmanager}", timeout=DEADLINE, trust_env=False) as client:

        def fire(name: str, ago: timedelta = timedelta()) -> None:
            began = (datetime.now(UTC) - ago).isoformat()
            alert = {"labels": {"alertname": name, "service": "noisy"}, "startsAt": began}
            client.post("/api/v2/alerts", json=[alert]).raise_for_status()

        def figures() -> dict[str, float]:
            with suppress(httpx.ConnectError):
                families = text_string_to_metric_families(client.get("/metrics").text)
                samples = (sample for family in families for sample in family.samples)
                return {s.name: s.value for s in samples if s.labels.get("integration") == "webhook"}
            return {}

        until(figures)
        fire("ExperimentFailed")  # of the run before
        fire("DiskFillsUp", timedelta(hours=1))
        until(lambda: figures()["alertmanager_notification_latency_seconds_count"])
        assert figures()["alertmanager_notification_requests_failed_total"] == 0
        fire("TooManyErrors")
        until(lambda: board.api("GET", f"runs/{run}")["state"] == "done")
    assert board.api("GET", f"runs/{run}/result")["ending_reason"].startswith(
        "Aborted by alert TooManyErrors"
    )
