"""A user watches a real process: its charts, and the incident of its heartbeat."""

import re
import subprocess

import pytest
from playwright.sync_api import expect

from tests.whole.conftest import log_in

pytestmark = pytest.mark.browser
TRACE = "(chart, name) => chart.data.find((trace) => trace.name === name)?.y.filter((y) => y !== null) ?? []"


def test_charts_show_a_process_and_a_failed_job_opens_an_incident(page, board, server):
    nodes = [
        {"name": "web1", "address": server.address, "driver": {"process": {"pid": server.pid}}},
        {"name": "web2", "address": server.address.replace("127.0.0.1", "localhost")},
    ]
    service = board.api(
        "POST", "services", {"name": "charted", "kind": "http", "nodes": nodes, "look_every": "1s"}
    )
    try:
        log_in(page, board)
        page.goto(f"{board.url}/services/{service['id']}/")
        page.get_by_role("link", name="Add heartbeat").click()
        page.get_by_label("Name").fill("<b>backup</b>")
        page.get_by_label("Schedule").fill("30 2 * * *")
        page.get_by_role("button", name="Add heartbeat").click()
        subprocess.run(
            ["sh", "-c", f"(exit 3); {page.get_by_role('textbox', name='Command').input_value()}"], check=True
        )

        page.get_by_role("link", name="charted").click()
        expect(page.locator("#problem")).to_have_text("Heartbeat <b>backup</b> reported exit status 3.")
        memory = page.locator("[data-chart=memory]")
        expect(memory.locator(".chart-key")).to_have_text("web1No data for web2")
        assert 5 < memory.locator(".chart").evaluate(TRACE, "web1")[-1] < 100  # MiB

        memory.scroll_into_view_if_needed()
        area = memory.locator(".nsewdrag").first.bounding_box()
        with page.expect_response(re.compile(r"latency/\?from=\d+.*&to=\d+")):
            page.mouse.move(area["x"] + 50, area["y"] + 40)
            page.mouse.down()
            page.mouse.move(area["x"] + area["width"] - 5, area["y"] + 40, steps=4)
            page.mouse.up()

        page.reload()
        page.get_by_role("link", name=re.compile("backup.* has been failing")).click()
        expect(page.locator("[data-chart=memory] .chart-key")).to_contain_text("web1")
    finally:
        page.goto("about:blank")
        board.api("POST", f"services/{service['id']}/monitoring", {"paused": True})
