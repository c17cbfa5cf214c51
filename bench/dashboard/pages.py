"""The size and the loading time of the board's pages: `python -m bench.pages [SERVICES RUNS]`.

A board with 1,000 services, 1,000 experiments and 100,000 runs must serve 200 people beside 20 live runs within 500 ms (p99).

Another board has ten services and a run of 10,000,000 operations, an hour with a fault each minute, whose rows are
inserted directly. Chromium opens each page with an empty cache. Measured are the bytes over the wire and
uncompressed, the requests, DOMContentLoaded, and the time until the page is idle. The charts of the large run must
show all latency peaks. The peer is the default budget of Lighthouse: 1.6 MB, interactive after 3.8 s.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from playwright.sync_api import Page, sync_playwright

from bench.dashboard import _crowd
from bench.dashboard._large_run import PEAKS
from tests.support.dashboard.board import Board, clear
from tests.whole.conftest import FLAGS, log_in

PAGES = {
    "home": "/",
    "map": "/services/map/",
    "services": "/services/",
    "a service": "/services/1/",
    "experiments": "/experiments/",
    "editor": "/experiments/add/",
    "faults": "/experiments/faults/",
    "schedules": "/schedules/",
    "runs": "/runs/",
    "hurt": "/faults/",
    "halt": "/halt/",
    "histories": "/consistency/",
    "account": "/account/",
    "run of 10,000,000 operations": "/runs/1/",
    "its report": "/runs/1/report/",
}
LARGE = ("/runs/1/", "/runs/1/report/")  # pages of the large run
WEIGHT, REQUESTS, READY = 2_000_000, 40, 3800.0  # bytes over the wire, requests, ms
MAX_SERVER_TIME = 1.0  # seconds for a page of the large run
LIGHTHOUSE_WEIGHT = 1_600_000  # bytes; Lighthouse calls more an enormous payload
IDLE = """() => new Promise((done) => requestAnimationFrame(() => setTimeout(() => {
  const [entry] = performance.getEntriesByType('navigation')
  done([entry.domContentLoadedEventEnd, performance.now(), entry.responseEnd - entry.requestStart])
}, 0)))"""


class Load(NamedTuple):
    weight: int
    unpacked: int
    requests: int
    loaded: float
    ready: float
    served: float


def main(*rows: int) -> int:
    folder = Path(tempfile.mkdtemp(prefix="chaosboard-pages-"))
    many, large = folder / "many", folder / "large"
    try:
        over = _crowd.measure(many, *rows) + ([] if rows else measure(large))
    finally:
        clear(many)
        clear(large)
        shutil.rmtree(folder, ignore_errors=True)
    print(
        f"pages: {'within their budgets' if not over else 'OVER budget: ' + '; '.join(over)} "
        f"(load {os.getloadavg()[0]:.1f})"
    )
    return 1 if over else 0


def measure(state: Path) -> list[str]:
    """Messages about exceeded budgets."""
    board = Board(state)
    environ = {**os.environ, "CHAOSBOARD_STATE": str(state), "DJANGO_SETTINGS_MODULE": "chaosboard.settings"}
    subprocess.run([sys.executable, "-m", "bench.dashboard._large_run"], env=environ, check=True)
    over: list[str] = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        page = browser.new_page(viewport={"width": 1440, "height": 900})
        log_in(page, board)
        for name, path in PAGES.items():
            cost = load(page, board.url + path)
            over += report(name, cost)
            over += peaks(page, name) if path in LARGE else []
        browser.close()
    over += served(board)
    board.command.end()
    return over


def load(page: Page, address: str) -> Load:
    """Opens a page with an empty cache."""
    session = page.context.new_cdp_session(page)
    session.send("Network.enable")
    session.send("Network.setCacheDisabled", {"cacheDisabled": True})
    sizes: dict[str, float] = {}
    session.on("Network.loadingFinished", lambda e: sizes.update({e["requestId"]: e["encodedDataLength"]}))
    unpacked: dict[str, int] = {}
    session.on(
        "Network.dataReceived",
        lambda e: unpacked.update({e["requestId"]: unpacked.get(e["requestId"], 0) + e["dataLength"]}),
    )
    answer = page.goto(address, wait_until="load", timeout=120_000)
    assert answer
    assert answer.ok, f"{address}: {answer.status}"
    loaded, ready, answered = page.evaluate(IDLE)
    session.detach()
    return Load(int(sum(sizes.values())), sum(unpacked.values()), len(sizes), loaded, ready, answered)


def report(name: str, cost: Load) -> list[str]:
    print(
        f"page {name}: ours {cost.weight / 1e6:.2f} MB ({cost.unpacked / 1e6:.2f} unpacked) in {cost.requests} requests, "
        f"DOMContentLoaded {cost.loaded:.0f} ms, interactive {cost.ready:.0f} ms, "
        f"peer Lighthouse's budget {LIGHTHOUSE_WEIGHT / 1e6:.1f} MB, ratio {cost.weight / LIGHTHOUSE_WEIGHT:.2f}"
    )
    over = [
        f"{name} {what}"
        for what, is_over in {
            f"weighs {cost.weight / 1e6:.2f} MB": cost.weight > WEIGHT,
            f"makes {cost.requests} requests": cost.requests > REQUESTS,
            f"is interactive after {cost.ready:.0f} ms": cost.ready > READY,
        }.items()
        if is_over
    ]
    return over


def peaks(page: Page, name: str) -> list[str]:
    """A message if the latency chart of the large run does not show all peaks."""
    page.get_by_role("tab", name="Charts").click()
    page.wait_for_function("document.getElementById('chart-latency')?.data")
    drawn = page.evaluate(
        "document.getElementById('chart-latency').data.find((trace) => trace.name === 'p99').y.filter((y) => y >= 499).length"
    )
    print(f"  {name}: {drawn} of {PEAKS} peaks drawn")
    return [f"{name} draws {drawn} of {PEAKS} peaks"] if drawn != PEAKS else []


def served(board: Board) -> list[str]:
    """Messages about pages of the large run that the server delivers too slowly, by the best of five requests."""
    return [problem for path in LARGE for problem in _served(board, path)]


def _served(board: Board, path: str) -> list[str]:
    took, answer = [], board.client.get(path)
    for _ in range(5):
        began = time.perf_counter()
        answer = board.client.get(path)
        took.append(time.perf_counter() - began)
    assert answer.status_code == 200
    assert answer.headers["Content-Encoding"] == "gzip"
    print(
        f"{path} of 10,000,000 operations: served in {min(took) * 1e3:.0f} ms at best, {max(took) * 1e3:.0f} ms at "
        f"worst, {answer.num_bytes_downloaded / 1e6:.2f} MB, unpacked {len(answer.content) / 1e6:.2f} MB"
    )
    return [f"{path} is served in {min(took):.2f} s"] if min(took) > MAX_SERVER_TIME else []


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
