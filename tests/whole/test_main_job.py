"""The main workflow in Chromium: sign in, add a service, run an experiment, follow it and read the report."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.support.dashboard.board import Board
from tests.support.harness.deadline import until
from tests.whole.conftest import Server, last_event, points, serving

pytestmark = [pytest.mark.browser, pytest.mark.main_job]
LOGGED = "ERROR <b>the oven</b> is cold"

# If the file `closed` is there at its start, this server answers 503 until the file is gone.
BAKERY = """
import http.server, os, sys
opens_late = os.path.exists("closed")
if opens_late:
    print("ERROR <b>the oven</b> is cold", file=sys.stderr, flush=True)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if opens_late and os.path.exists("closed") else 200)
        self.end_headers()
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    (tmp_path / "bakery.py").write_text(BAKERY)
    yield from serving(tmp_path, "bakery.py")


def test_the_main_job(board: Board, server: Server, page: Page, tmp_path: Path) -> None:
    pid_file = tmp_path / "server.pid"
    pid_file.write_text(str(server.pid))

    page.goto(f"{board.url}/")
    page.get_by_label("Name").fill("admin")
    page.get_by_label("Password").fill(board.password)
    page.get_by_role("button", name="Sign in").click()
    page.wait_for_url(f"{board.url}/")

    page.get_by_role("navigation").get_by_role("link", name="Services").click()
    page.get_by_role("link", name="Add service").first.click()
    page.get_by_text("Add by hand").click()
    expect(page.get_by_label("Driver")).to_have_count(1)  # once the script has taken the empty rows away
    page.get_by_label("Service name").fill("bakery")
    page.get_by_label("Type").select_option("http")
    page.get_by_label("Name", exact=True).fill("one")
    page.get_by_label("Address", exact=True).fill(server.address)
    page.get_by_label("Driver").select_option("process")
    page.get_by_text("Driver settings, zone and tags").click()
    page.get_by_label("Pid file").locator("visible=true").fill(str(pid_file))
    page.get_by_role("button", name="Add service").click()
    expect(page.get_by_role("heading", name="bakery")).to_be_visible()
    page.get_by_role("button", name="Test connection").click()
    expect(page.get_by_text(f"pid {server.pid}").first).to_be_visible()

    page.get_by_role("link", name="Edit", exact=True).click()
    expect(page.get_by_label("Driver")).to_have_count(1)
    page.get_by_label("Driver").select_option("docker")
    expect(page.locator("[name=nodes-0-docker-container]")).to_be_visible()
    page.get_by_label("Driver").select_option("process")
    expect(page.get_by_label("Pid file").locator("visible=true")).to_have_value(str(pid_file))
    page.get_by_role("button", name="Save").click()

    page.get_by_role("link", name="Add test").click()
    expect(page.locator("#start")).to_have_attribute(
        "aria-busy", "false"
    )  # its summary has chosen the users' request
    page.get_by_role("button", name="Open editor").click()
    page.get_by_label("Name", exact=True).fill("the shop dies")
    page.get_by_label("for", exact=True).fill("4s")
    page.get_by_text("Baseline and recovery").click()
    page.get_by_label("baseline").fill("3s")
    page.get_by_label("recovered after").fill("2s")
    page.get_by_label("recovery timeout").fill("10m")  # the outage lasts until this test ends it
    page.locator("summary", has_text="Expectations").click()
    page.get_by_label("allowed impact").select_option("")
    page.get_by_label("max p99 for users").clear()
    page.locator("[name=expect_users_recover_after_rollback]").clear()
    page.get_by_label("users recover within").fill("10m")
    expect(page.locator("#warnings")).to_contain_text("given the recovery limit of 10 min")
    page.reload()  # the draft has it all
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("heading", name="the shop dies")).to_be_visible()
    (tmp_path / "closed").touch()  # the run waits for the recovery, so it cannot end before the reload
    page.get_by_role("button", name="Run", exact=True).first.click()

    expect(page.locator("[data-points]").first).to_be_visible()
    until(lambda: points(page) > 0)
    seen = points(page)
    until(lambda: points(page) > seen)
    expect(page.get_by_text("kill one (SIGKILL)").first).to_be_visible()
    expect(page.locator("#logs-new")).to_contain_text(LOGGED)
    assert page.get_by_role("link", name="Open run").count() == 0

    page.reload()  # what was missed meanwhile is there, and it goes on
    expect(page.get_by_text("kill one (SIGKILL)").first).to_be_visible()
    expect(page.locator("#logs-new")).to_contain_text(LOGGED)
    page.locator("#chart-logs").scroll_into_view_if_needed()
    expect(page.locator("#chart-logs .point").first).to_be_attached()
    expect(page.get_by_role("heading", level=1)).to_have_text("Users are getting errors")
    expect(page.locator("[data-strip=Users] .track-note")).to_have_text("down")
    before = last_event(page)
    until(lambda: last_event(page) > before)
    (tmp_path / "closed").unlink()

    expect(page.locator("#verdict")).to_contain_text(re.compile(r"Users got errors for \d"))
    expect(page.locator("#explanation")).to_contain_text("bakery killed")
    expect(page.locator("#basis .pill.ok")).to_have_count(5)
    for part in ("[data-figure=recovery]", "#next-step", "[data-strip=Users]"):
        expect(page.locator(part)).to_be_in_viewport(ratio=1)
    if folder := os.environ.get("CHAOSBOARD_SCREENSHOTS"):
        page.screenshot(path=Path(folder) / "report.png", full_page=True)
    use_the_tabs(page)
    share(page)


def use_the_tabs(page: Page) -> None:
    expect(page.locator("#player")).to_be_visible()  # the scripts have loaded
    page.get_by_role("tab", name="Logs and stacks").click()
    expect(page.locator("#evidence-logs").get_by_text(LOGGED)).to_be_visible()
    page.keyboard.press("ArrowRight")
    axes = [page.locator(part).bounding_box() for part in ("#chart-latency .nsewdrag >> nth=0", ".time-axis")]
    assert len({(round(axis["x"]), round(axis["width"])) for axis in axes}) == 1
    for chart in ("#timeline .tracks", "[data-chart=latency] .chart-frame"):
        page.locator(chart).hover()
        expect(page.locator(f"{chart} .clock-hover")).to_have_text(re.compile(r"\d\d:\d\d:\d\d"))
    for media, is_shown in (("print", True), ("screen", False)):
        page.emulate_media(media=media)
        expect(page.locator("#faults")).to_be_visible(visible=is_shown)
    page.get_by_role("tab", name="Details").click()
    for text in ("Time to detect", "Recovery time", "Recovery after rollback", "Availability"):
        expect(page.locator("#recovery").get_by_role("columnheader", name=text)).to_be_visible()
    times = page.locator("#events time").all_text_contents()
    assert times == sorted(times, reverse=True)
    expect(page.locator("#events")).to_contain_text("Rolled back")
    page.get_by_label("Time shown").fill("1")
    expect(page.locator("#events")).not_to_contain_text("Rolled back")


def share(page: Page) -> None:
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.get_by_role("button", name="Share").click()
    page.get_by_role("button", name="Create link").click()
    page.wait_for_url("**/report/#share")
    page.get_by_role("button", name="Copy").click()
    expect(page.get_by_role("button", name="Copied")).to_be_visible()
    page.set_viewport_size({"width": 390, "height": 900})
    page.goto(page.evaluate("navigator.clipboard.readText()"))
    expect(page.locator("#next-step")).to_be_in_viewport(ratio=1)
    page.get_by_role("tab", name="Charts").click()
    assert page.locator(".drawn:visible").first.bounding_box()["height"] > 110
