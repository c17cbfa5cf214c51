import fcntl
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from chaosboard import ports, processes
from engine import ROOT
from engine.host.processes import listeners
from tests.support.dashboard.board import Board, clear
from tests.support.harness.deadline import until
from tests.whole.appearance import DESKTOP


@pytest.fixture(scope="package")
def running_board(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Board]:
    state = tmp_path_factory.mktemp("board") / "state"
    try:
        board = Board(state)
        yield board
        printed = board.command.end()
        assert "Stopped. " in printed
        assert "Still running" not in printed
        assert processes.find_processes(state) == []
    finally:
        clear(state)


@pytest.fixture
def board(running_board: Board) -> Board:
    """One board for all tests: what an earlier test halted goes on."""
    if running_board.api("GET", "halt")["halted"]:
        running_board.api("POST", "resume")
    return running_board


@pytest.fixture(scope="module")
def only_shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Waits until no other worker has a shop that discovery finds: the APIs of two would be offered as one service."""
    with (tmp_path_factory.getbasetemp().parent / "discovery.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


class Server(NamedTuple):
    """A service of the user's own."""

    address: str
    pid: int


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    yield from serving(tmp_path, "-m", "http.server", "--bind", "127.0.0.1")


def serving(folder: Path, *arguments: str) -> Iterator[Server]:
    """Runs Python with these arguments and a free port."""
    port = ports.choose(1)[0]
    with (folder / "server.log").open("wb") as log:
        child = subprocess.Popen([sys.executable, *arguments, str(port)], cwd=folder, stdout=log, stderr=log)
    until(lambda: child.pid in listeners(port))
    yield Server(f"127.0.0.1:{port}", child.pid)
    for pid in {child.pid, *listeners(port)}:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    child.wait()


AXE = ROOT / "tests" / "clients" / "node_modules" / "axe-core" / "axe.min.js"
DEADLINE = 120_000  # ms; a busy machine takes its time, and what never comes true fails all the same
FLAGS = ["--no-sandbox", "--disable-gpu", "--disable-quic", "--disable-background-networking"]
# A script that keeps the live page open after its run has ended, in place of the report
STAY_LIVE = "navigation.addEventListener('navigate', (event) => event.navigationType === 'reload' && event.preventDefault());"


@pytest.fixture(scope="package")
def browser() -> Iterator[Browser]:
    """Debian's Chromium. It ends with these tests: while Playwright runs, no other test could use asyncio."""
    # The shell draws no browser window around a page, and takes a fraction of the processor time.
    path = shutil.which("chromium-headless-shell") or shutil.which("chromium")
    assert path, "chromium is missing: apt-get install chromium"
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=FLAGS)
        expect.set_options(timeout=DEADLINE)
        yield browser
        browser.close()


@pytest.fixture
def page(request: pytest.FixtureRequest, browser: Browser) -> Iterator[Page]:
    """A page of a browser that remembers nothing; whatever its console complains of fails the test.

    In a test marked `torn_sockets` Chromium may report connections that broke, and nothing else.
    """
    complaints: list[str] = []
    page = browser.new_page(viewport=DESKTOP)
    page.set_default_timeout(DEADLINE)
    page.on("console", lambda m: complaints.append(m.text) if m.type in ("error", "warning") else None)
    page.on("pageerror", lambda error: complaints.append(str(error)))
    yield page
    for context in browser.contexts:
        context.close()
    if request.node.get_closest_marker("torn_sockets"):
        complaints = [c for c in complaints if "WebSocket connection" not in c and "net::ERR_" not in c]
    assert complaints == []


@pytest.fixture
def looked_at(browser: Browser) -> Iterator[Page]:
    """A page that axe-core may measure: it sets styles, which the board's own policy forbids."""
    if not AXE.exists():
        why = f"axe-core is missing: .ci/npm {AXE.parents[2].relative_to(ROOT)}"
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(why)
    with browser.new_context(bypass_csp=True, viewport=DESKTOP) as context:
        context.add_init_script(path=AXE)
        context.set_default_timeout(DEADLINE)
        yield context.new_page()


def log_in(page: Page, board: Board) -> None:
    """As the administrator whom `board.client` has logged in already."""
    page.context.add_cookies(
        [{"name": name, "value": value, "url": board.url} for name, value in board.client.cookies.items()]
    )


def points(page: Page) -> int:
    return int(page.locator("[data-points]").first.get_attribute("data-points") or 0)


def last_event(page: Page) -> int:
    return int(page.locator("body").get_attribute("data-last-event") or 0)
