"""People who look at a board with many rows, beside live runs on the same cores."""

import json
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from engine import ROOT
from tests.support.dashboard.board import Board, Command
from tests.support.harness.deadline import until

VIEWERS, RUNS, SECONDS = 200, 20, 120
P99 = 500.0  # ms
FILL = (
    "import django; django.setup(); from tests.support.rows.large_board import fill; "
    "fill({services}, {runs}, live={live}, minutes=1440, hours=720)"
)
RUN = {
    "steady_state": [{"probe": {"memory": {}}, "every": "100ms", "tolerance": {"availability": ">= 50%"}}],
    "baseline": "5s",
    "faults": [{"at": "0s", "for": "10m", "pause": {"nodes": ["n1"]}}],
    "recovery": {"timeout": "10s"},
}


def measure(state: Path, services: int = 1_000, runs: int = 100_000) -> list[str]:
    """Returns a message if a board with so many rows answers a crowd too slowly."""
    board = Board(state)
    environ = {**os.environ, "CHAOSBOARD_STATE": str(state), "DJANGO_SETTINGS_MODULE": "chaosboard.settings"}
    filled = [sys.executable, "-c", FILL.format(services=services, runs=runs, live=min(RUNS, services))]
    board.command.end()  # monitoring would store its own rows about the services meanwhile
    subprocess.run(filled, cwd=ROOT, env=environ, check=True)
    board.command = Command(state, board.port)
    board.command.wait_for("Press Ctrl-C")
    worker = subprocess.Popen(
        [sys.executable, "-m", "celery", "-A", "chaosboard", "worker", "-Q", "runs", "-c", str(RUNS), "-n", "more@%h"],
        cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        env={**environ, "REDIS_URL": (state / "redis" / "url").read_text().strip()},
    )  # fmt: skip
    try:
        return _crowd(board, _start(board))
    finally:
        board.api("POST", "halt", {"reason": "the measurement is over"})
        worker.terminate()
        worker.wait()
        board.command.end()


def _start(board: Board) -> list[str]:
    """The numbers of the live runs, each on a service of its own."""
    runs = []
    for i in range(RUNS):
        node = {"name": "n1", "address": f"127.0.0.1:{i + 1}", "driver": {"memory": {"cluster": f"live {i}"}}}
        service = {"name": f"live {i}", "kind": "memory", "nodes": [node], "force": True}
        board.api("POST", "services", service)
        made = board.api("POST", "experiments", {**RUN, "name": f"live {i}", "target": f"live {i}"})
        runs.append(str(board.api("POST", f"experiments/{made['id']}/start")["id"]))

    def live(run: str) -> bool:
        shown = board.api("GET", f"runs/{run}")
        assert shown["state"] != "done", shown["headline"]
        time.sleep(0.1)
        return bool(shown["phase"] == "fault")

    until(lambda: all(map(live, runs)), 300)
    return runs


def _crowd(board: Board, runs: list[str]) -> list[str]:
    cookie = f"chaosboard_session={board.client.cookies['chaosboard_session']}"
    looking = [
        sys.executable,
        "-m",
        "bench.dashboard._viewers",
        board.url,
        cookie,
        str(VIEWERS),
        str(SECONDS),
        *runs,
    ]
    seen: dict[str, Any] = json.loads(
        subprocess.run(looking, cwd=ROOT, check=True, capture_output=True).stdout
    )
    times, errors = seen["times"], seen["errors"]
    p50, p99 = times[len(times) // 2], times[int(len(times) * 0.99)]
    print(
        f"{VIEWERS} viewers beside {len(runs)} live runs: ours p50 {p50:.0f} ms, p99 {p99:.0f} ms of {len(times):,} "
        f"answers, {seen['messages']:,} messages, {len(errors)} errors {errors[:3] or ''}"
    )
    return [f"{VIEWERS} viewers: p99 {p99:.0f} ms, {len(errors)} errors"] if p99 > P99 or errors else []
