import importlib
import os
import pkgutil
import re
import runpy
import shutil
import sys
import tempfile
import time
from datetime import datetime
from pathlib import Path

from playwright.sync_api import Page, sync_playwright

from bench import failover
from bench.failover import System
from bench.failover._stopwatch import Stopwatch
from bench.shared import network
from engine.formats.json_object import Json
from engine.inspection.sources.processes import PORTS
from engine.lab import rights
from tests.support.dashboard.board import Board, clear
from tests.support.harness.deadline import DEADLINE, until

TEMPLATE = "Leader fails"
TOLERANCE = 0.5  # seconds
RUN_TIMEOUT = 600.0  # seconds
FLAGS = ["--no-sandbox", "--disable-gpu", "--disable-background-networking"]


def main(wanted: list[str]) -> int:
    kinds = [module.name for module in pkgutil.iter_modules(failover.__path__) if module.name[0] != "_"]
    if unknown := sorted(set(wanted) - set(kinds)):
        sys.exit(f"Unknown kind {', '.join(unknown)}. Choose from: {', '.join(kinds)}.")
    network.enter_namespace("bench.failover")
    os.environ[PORTS] = "1-65535"  # of this namespace
    agreed = [measure(kind) for kind in wanted or kinds]
    return int(not all(agreed))


def measure(kind: str) -> bool:
    """Prints the comparison. The folder with all logs stays unless the two agree."""
    folder = Path(tempfile.mkdtemp(prefix=f"chaosboard-failover-{kind}-", dir="/tmp"))
    folder.chmod(0o755)
    (folder / "servers").mkdir()
    print(f"{kind}: files are in {folder}", flush=True)
    started = importlib.import_module(f"bench.failover.{kind}").started
    try:
        with started(rights.give_to_nobody(folder / "servers")) as system:
            result, outage = _run(Board(folder / "state"), system, folder)
    finally:
        clear(folder / "state")
    recovery = result["recovery"]
    reported = recovery["worst_outage"] if recovery["outages"] else 0.0
    print(f"{kind}: {result['verdict']}: {result['headline']}")
    if not result["faults"] or reported is None:
        print(f"failover {kind}: no outage to compare. {result['ending_reason']}")
        return False
    agree = abs(reported - outage) <= TOLERANCE and recovery["entry"] == system.entry and result["clean"]
    print(
        f"failover {kind}: ours {reported:.2f} s at {recovery['entry'] or 'the nodes'}, peer stopwatch {outage:.2f} s, "
        f"difference {reported - outage:+.2f} s, rollback {'verified' if result['clean'] else 'failed'}"
    )
    if agree:
        shutil.rmtree(folder)
    return bool(agree)


def _run(board: Board, system: System, folder: Path) -> tuple[Json, float]:
    """The result of the run, and the outage by the stopwatch."""
    with Stopwatch(system.write) as stopwatch:
        until(lambda: stopwatch.acknowledged or print(stopwatch.error, file=sys.stderr, end="\r"))
        with sync_playwright() as playwright:
            page = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS).new_page()
            page.set_default_timeout(DEADLINE * 1000)
            cookies = board.client.cookies.items()
            page.context.add_cookies([{"name": n, "value": value, "url": board.url} for n, value in cookies])
            try:
                _add(page, board, system)
                run = _start(page)
            finally:
                page.screenshot(path=folder / "page.png", full_page=True)
        # Ask once a second, so that the board takes little processor time from the failover.
        until(lambda: board.api("GET", f"runs/{run}")["state"] == "done" or time.sleep(1), RUN_TIMEOUT)
    result: Json = board.api("GET", f"runs/{run}/result")
    if not result["faults"]:
        return result, 0.0
    zero = time.monotonic() - (time.time() - datetime.fromisoformat(result["started_at"]).timestamp())
    return result, stopwatch.outage(zero, zero + result["duration"])


def _add(page: Page, board: Board, system: System) -> None:
    """Adds the service as discovery proposes it, and leaves its page open."""
    page.goto(f"{board.url}/services/add/")
    row = page.locator("#discovered tr", has=page.get_by_text(system.nodes[0], exact=True))
    row.wait_for()
    for box in page.locator("#discovered tbody").get_by_role("checkbox").all():
        box.uncheck()
    row.get_by_role("checkbox").check()
    with page.expect_navigation():
        page.get_by_role("button", name="Add 1 service").click()
    if page.locator("input[name=again]").count():
        for label, value in system.login.items():
            if (field := page.get_by_label(label, exact=True)).count():
                field.fill(value)
        with page.expect_navigation():
            page.get_by_role("button", name="Add service").click()
    services = board.api("GET", "services")["services"]
    if not services:
        raise SystemExit(f"The service was not added: {page.locator('.errors').all_inner_texts()}")
    (service,) = services
    found = sorted(node["address"] for node in service["nodes"]), service.get("entry", "")
    if found != (sorted(system.nodes), system.entry):
        raise SystemExit(f"Discovery proposed {found}, not {system.nodes, system.entry}.")


def _start(page: Page) -> int:
    """Starts the template from the page of its service, and returns the number of the run."""
    page.get_by_role("tab", name="Tests").click()
    page.wait_for_selector("#templates:not([hx-get])")  # each template has been tried on the nodes
    button = page.get_by_role("button", name=f"Start {TEMPLATE}", include_hidden=True)
    if not button.count():
        raise SystemExit(f"{TEMPLATE} is not offered: {page.locator('#templates').text_content()}")
    if not button.is_visible():
        page.get_by_text(re.compile(r"\d+ more templates?")).click()
    button.click()
    page.wait_for_url(address := re.compile(r"/runs/(\d+)/"))
    return int(address.findall(page.url)[0])


if __name__ == "__main__":
    if any(word.startswith(("--kills", "--busy")) for word in sys.argv):  # the former name of that bench
        runpy.run_module("bench.sentinels", run_name="__main__")
    sys.exit(main(sys.argv[1:]))
