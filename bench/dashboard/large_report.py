"""How fast the report of a run with a million operations opens: `python -m bench.large_report [OPERATIONS]`.

The peer is a real run of a few thousand writes, in which the leader of Redis was cut off. The large run is a copy with a
generated history, in which a tenth of the writes is lost. chaosboard analyzes both as it does any run.
Chromium opens each report five times with an empty cache. The median time until the page is idle must be within 2 s.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

from playwright.sync_api import Page, sync_playwright

from bench.dashboard.pages import load
from tests.support.dashboard.board import Board, clear, tables
from tests.whole.conftest import FLAGS, log_in

LIMIT = 2.0  # seconds
ROUNDS = 5


def main(operations: int = 1_000_000) -> int:
    with tempfile.TemporaryDirectory(prefix="chaosboard-report-") as folder:
        state = Path(folder, "state")
        try:
            small, large = zip(*measure(state, operations), strict=True)
        finally:
            clear(state)
    print(
        f"report of {operations:,} operations: ours {median(large):.2f} s (slowest {max(large):.2f} s), peer a small "
        f"run {median(small):.2f} s, ratio {median(large) / median(small):.2f} (load {os.getloadavg()[0]:.1f})"
    )
    return int(median(large) > LIMIT)


def measure(state: Path, operations: int) -> list[list[float]]:
    """For each round, the seconds of the small report and of the large one."""
    state.mkdir(mode=0o700)
    shutil.copy(tables(), state / "db.sqlite3")
    environ = {**os.environ, "CHAOSBOARD_STATE": str(state), "DJANGO_SETTINGS_MODULE": "chaosboard.settings"}
    command = [sys.executable, "-m", "bench.dashboard._million_writes", str(operations)]
    subprocess.run(command, env=environ | {"REDIS_URL": ""}, check=True)
    board = Board(state)  # only now: it would take a run without heartbeats for that of a dead worker
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        page = browser.new_page(viewport={"width": 1440, "height": 900})
        log_in(page, board)
        rounds = [
            [seconds_to_open(page, f"{board.url}/runs/{run}/") for run in (1, 2)] for _ in range(ROUNDS)
        ]
        browser.close()
    board.command.end()
    return rounds


def seconds_to_open(page: Page, address: str) -> float:
    took = load(page, address).ready / 1e3
    assert page.locator("#each-write .track-line .write-lost").is_visible()
    return took


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
