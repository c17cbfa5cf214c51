"""`make pictures`: the pictures of the documentation, of the demo in Chromium."""

import os
import re
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from playwright.sync_api import FloatRect, Page, expect, sync_playwright

from chaosboard.demo._shop_code import WITH_KEY, WITHOUT_KEY
from engine import ROOT
from engine.inspection.sources.processes import PORTS
from tests.support.dashboard.board import Board, clear
from tests.support.databases.valkey import Server
from tests.support.harness.deadline import until
from tests.whole.conftest import DEADLINE, FLAGS, log_in

IMAGES = ROOT / "docs" / "images"
EXPERIMENT = "Primary failure under load"


def main() -> None:
    folder = Path(tempfile.mkdtemp(prefix="chaosboard-pictures-"))
    found = [Server() for _ in range(2)]  # what *Add service* lists
    os.environ[PORTS] = ",".join(str(server.port) for server in found)
    try:
        for server in found:
            server.start()
        board = Board(folder / "state", "--demo")
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
            expect.set_options(timeout=DEADLINE)
            page = browser.new_page(viewport={"width": 1440, "height": 900})
            page.set_default_timeout(DEADLINE)
            log_in(page, board)
            _take(board, page)
            browser.close()
        print(board.command.end())
    finally:
        for server in found:
            server.kill()
        clear(folder / "state")
        shutil.rmtree(folder, ignore_errors=True)


def _take(board: Board, page: Page) -> None:
    run = _wait_for(lambda: _run(board, "running"))
    page.goto(f"{board.url}/runs/{run['id']}/")
    expect(page.locator("[data-points]").first).to_be_visible()
    _wait_for(lambda: any(fault["run"] == run["id"] for fault in board.api("GET", "hurt")["hurt"]))
    page.wait_for_timeout(8000)  # the timeline shows the outage and its end
    page.screenshot(path=IMAGES / "run.png")
    board.command.wait_for("Demo finished", 600)  # until then, a banner may show an active fault
    page.goto(board.url)
    expect(page.locator("#changes")).to_contain_text("Worse")
    page.screenshot(path=IMAGES / "overview.png", full_page=True)
    page.goto(f"{board.url}/runs/{run['id']}/report/")
    expect(page.locator("#player")).to_be_visible()
    page.screenshot(path=IMAGES / "report.png", clip=_top(835))
    page.goto(f"{board.url}/services/add/")
    expect(page.get_by_text("Looking for running services")).to_have_count(0)
    page.screenshot(path=IMAGES / "add-service.png", clip=_top(520))
    _service(board, page)
    _follow_tutorial(board, page)


def _follow_tutorial(board: Board, page: Page) -> None:
    code = board.state / "demo" / "shop" / "code" / "calls.py"
    fixed = code.read_text()
    page.goto(board.url)
    page.get_by_role("link", name="the shop's tests").click()
    lost_responses = page.get_by_role("row", name=re.compile("^Responses of .*payments are lost"))
    expect(lost_responses).to_have_attribute("data-state", "passed")
    shop = page.url
    page.screenshot(path=IMAGES / "application.png", full_page=True)
    code.write_text(fixed.replace(WITH_KEY, WITHOUT_KEY, 1))
    _add_test(page)
    page.get_by_role("button", name="Run all").click()
    expect(page.locator("#latest")).to_contain_text("of 4 tests done")
    assessment = page.get_by_role("link", name="Watch live").get_attribute("href")
    expect(page.locator("#latest")).to_have_count(0, timeout=300_000)
    expect(lost_responses).to_have_attribute("data-state", "failed")
    page.goto(f"{board.url}{assessment}")
    expect(page.locator(".finding svg").first).to_be_visible()
    expect(page.locator(".finding .location").first).to_be_visible()
    top = page.locator("[data-tabs]").evaluate("tabs => tabs.getBoundingClientRect().top + scrollY")
    page.screenshot(path=IMAGES / "assessment.png", full_page=True, clip=_top(620, start=round(top) - 8))
    page.goto(shop)
    page.get_by_role("navigation", name="Application").get_by_role("link", name="Findings").click()
    page.get_by_role("link", name="Duplicate write").click()
    expect(page.locator(".code-lines .own")).to_contain_text(WITHOUT_KEY.strip())
    code.write_text(fixed)
    page.get_by_role("button", name="Verify fix").click()
    expect(page.locator("#verification .pill")).to_have_text("Fixed", timeout=120_000)
    page.screenshot(path=IMAGES / "fixed.png", clip=_top(760))
    page.goto(shop)
    expect(lost_responses).to_have_attribute("data-state", "passed")
    _schedule(page)


def _add_test(page: Page) -> None:
    page.get_by_role("link", name="Add test").click()
    page.get_by_role("radio", name=re.compile("^Slow down")).click()
    expect(page.locator("#start[aria-busy=true]")).to_have_count(0)
    page.get_by_role("radio", name=re.compile("^Calls from .*api.* to .*payments")).click()
    expect(page.locator("#summary[data-ready]")).to_be_visible()
    page.screenshot(path=IMAGES / "experiment.png", full_page=True)
    page.get_by_role("button", name="Save", exact=True).click()


def _service(board: Board, page: Page) -> None:
    service = next(one for one in board.api("GET", "services")["services"] if one["name"] == "valkey demo")
    page.goto(f"{board.url}/services/{service['id']}/")
    expect(page.locator("[data-chart=memory] .scatterlayer path").first).to_be_attached()
    bottom = page.locator("#charts").evaluate("card => card.getBoundingClientRect().bottom")
    page.screenshot(path=IMAGES / "service.png", full_page=True, clip=_top(round(bottom) + 12))


def _schedule(page: Page) -> None:
    page.get_by_role("link", name="Edit schedule").click()
    page.get_by_label("When", exact=True).fill("weekdays at 9:30")
    expect(page.locator("#times")).to_contain_text("09:30")
    page.get_by_label("When", exact=True).blur()
    page.screenshot(path=IMAGES / "schedule.png", clip=_top(662))
    page.get_by_role("button", name="Save", exact=True).click()
    page.wait_for_url(lambda url: not url.endswith("/edit/"))


def _top(height: int, start: int = 0) -> FloatRect:
    return {"x": 0, "y": start, "width": 1440, "height": height}


def _run(board: Board, state: str) -> dict[str, Any] | None:
    runs = board.api("GET", "runs")["runs"]
    return next((run for run in runs if run["name"] == EXPERIMENT and run["state"] == state), None)


def _wait_for(look: Callable[[], Any]) -> Any:
    seen: list[Any] = []

    def is_there() -> bool:
        seen[:] = [look()]
        return bool(seen[0])

    until(is_there, 240)
    return seen[0]


if __name__ == "__main__":
    main()
