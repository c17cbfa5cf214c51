"""Links outlive the board: a client that uses one notices neither its end, nor a crash, nor a new start."""

import json
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from http.client import HTTPException
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import httpx
import pytest

from chaosboard import ports, processes
from chaosboard.supervisor.links import LinkKeeper
from chaosboard.supervisor.links import part as links_part
from engine import ROOT, proxy
from tests.support.dashboard.board import Command, clear, tables
from tests.support.harness.deadline import DEADLINE, until

pytestmark = pytest.mark.systems


@pytest.fixture
def state(tmp_path: Path) -> Iterator[Path]:
    directory = tmp_path / "state"
    directory.mkdir(mode=0o700)
    shutil.copy(tables(), directory / "db.sqlite3")
    yield directory
    clear(directory)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[str]:
    """The address of a service of the user's own."""
    port = ports.choose(1)[0]
    command = [sys.executable, "-m", "http.server", str(port), "--bind", "127.0.0.1", "-d", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as child:
        until(lambda: not ports.free(port))
        yield f"127.0.0.1:{port}"
        child.kill()


class Shopper(threading.Thread):
    """Requests the page again and again, each time by a new connection."""

    def __init__(self, address: str) -> None:
        super().__init__()
        self.url = f"http://{address}/"
        self.answers = 0
        self.failures = list[str]()
        self.over = threading.Event()

    def run(self) -> None:
        opener = build_opener(ProxyHandler({}))
        while not self.over.wait(0.03):
            try:
                opener.open(self.url, timeout=DEADLINE).read()
                self.answers += 1
            except (OSError, HTTPException) as error:
                self.failures.append(f"{time.time()}: {error!r}")


def links(state: Path, *more: str) -> str:
    command = [sys.executable, "-m", "engine", "links", *more, "--state", str(state)]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout


def test_no_request_fails_while_the_board_ends_crashes_and_starts_again(state: Path, server: str) -> None:
    port, listen = ports.choose(1)[0], f"127.0.0.1:{ports.choose(2)[1]}"
    first = Command(state, port)
    first.wait_for("Press Ctrl-C to roll back all faults and stop")
    proxy.call(state, {"do": "open", "listen": listen, "upstream": server})
    shopper = Shopper(listen)
    shopper.start()
    try:
        until(lambda: shopper.answers > 10)
        printed = first.end()
        assert "Stopped. 0 faults rolled back." in printed
        assert "Still running" not in printed
        assert f"1 link stays open: {listen} -> {server}." in printed
        assert [processes.part(p) for p in processes.find_processes(state)] == ["links"]
        (link,) = json.loads(links(state, "--json"))
        assert (link["listen"], link["upstream"], link["faults"]) == (listen, server, [])

        second = Command(state, port)
        second.wait_for("1 link still open")
        second.wait_for("Press Ctrl-C to roll back all faults and stop")
        second.process.kill()
        second.process.wait(DEADLINE)
        third = Command(state, port)
        third.wait_for("from an earlier start")
        third.wait_for("Press Ctrl-C to roll back all faults and stop")
        third.end()

        answers = shopper.answers
        until(lambda: shopper.answers > answers + 10)
    finally:
        shopper.over.set()
        shopper.join()
    assert shopper.failures == []

    assert links(state, "close", listen) == "1 link closed.\n"
    assert links(state) == "No open links.\n"
    until(lambda: processes.find_processes(state) == [])


def test_a_board_brings_the_link_proxy_of_another_version_up_to_date(tmp_path: Path, server: str) -> None:
    other, state = tmp_path / "other", tmp_path / "state"
    shutil.copytree(ROOT / "engine", other / "engine", ignore=shutil.ignore_patterns("__pycache__"))
    with (other / "engine" / "proxy" / "lease.py").open("a") as file:
        file.write("\n# of another version\n")
    state.mkdir()
    command = [sys.executable, "-m", "engine.proxy.server", "--state", str(state)]
    processes.launch(command, state=state, log=state / "links.log", cwd=other)
    try:
        proxy.wait(state)
        listen = f"127.0.0.1:{ports.choose(1)[0]}"
        proxy.call(state, {"do": "open", "listen": listen, "upstream": server})
        before = proxy.call(state, {"do": "hello"})
        assert before["version"] != proxy.version()
        lines: list[str] = []
        keeper = LinkKeeper(links_part(state), state, ROOT, {}, lines.append)
        with httpx.Client(base_url=f"http://{listen}", trust_env=False, verify=False) as client:
            client.get("/").raise_for_status()
            until(
                lambda: (
                    keeper.check(time.monotonic())
                    or proxy.call(state, {"do": "hello"})["version"] == proxy.version()
                )
            )
            client.get("/").raise_for_status()
        assert proxy.call(state, {"do": "hello"})["pid"] == before["pid"]
        assert ["1 link still open" in lines[0], "replaced by this version" in lines[1]] == [True, True]
    finally:
        processes.stop(processes.find_processes(state))
