"""Real replicas that answer with old values: the page of the run says so while the run goes on, and its report tells why."""

from typing import Any

import pytest
from playwright.sync_api import Page, expect

from engine.lab.cluster import Cluster
from tests.support.dashboard.board import Board
from tests.support.harness.deadline import until
from tests.whole.conftest import STAY_LIVE, log_in

pytestmark = [pytest.mark.browser, pytest.mark.systems]
MARKS = """() => [...document.querySelectorAll('#charts .chart')].filter((chart) => chart.layout && !chart.away).map((chart) => ({
  lines: chart.layout.shapes.filter((shape) => shape.type === 'line').map((shape) => shape.x0),
  words: chart.layout.annotations.map((one) => one.text),
}))"""


def experiment(target: str) -> dict[str, Any]:
    """Clients read from replicas of a Valkey, one of which gets no writes for a while."""
    return {
        "name": "a replica falls behind",
        "target": target,
        "baseline": "2s",
        "steady_state": [
            {"probe": {"redis": {"check": "ping"}}, "every": "100ms", "tolerance": {"availability": ">= 50%"}}
        ],
        "workload": {"register": {"clients": 6, "rate": "100/s", "keys": 3, "read_from": "replicas"}},
        "faults": [{"at": "0s", "for": "6s", "detach-replica": {"nodes": ["v3"]}}],
        "recovery": {"timeout": "20s", "stable": "1s"},
        "expect": {"linearizable": True},
    }


@pytest.fixture
def stale(board: Board, valkey_sentinel: Cluster) -> int:
    """A run of it."""
    board.api("POST", "services", {**valkey_sentinel.document(), "name": "cache"})
    made = board.api("POST", "experiments", experiment("cache"))
    return int(board.api("POST", f"experiments/{made['id']}/start")["id"])


def marks(page: Page) -> list[dict[str, Any]]:
    shown: list[dict[str, Any]] = page.evaluate(MARKS)
    return shown


def first(board: Board, run: int) -> dict[str, Any] | None:
    """The event of the first violation."""
    events = board.api("GET", f"runs/{run}/events")["events"]
    return next((event for event in events if event["kind"] == "violation"), None)


def test_the_first_violation_is_marked_while_the_run_goes_on_and_told_by_the_report(
    board: Board, stale: int, page: Page
) -> None:
    page.add_init_script(STAY_LIVE)
    page.set_viewport_size({"width": 1440, "height": 1400})  # charts are drawn only in sight
    log_in(page, board)
    page.goto(f"{board.url}/runs/{stale}/")
    expect(page.get_by_role("link", name="Consistency violation")).to_be_visible()
    until(lambda: marks(page) and all(mark["lines"] for mark in marks(page)))
    event = first(board, stale)
    assert event
    assert {line for mark in marks(page) for line in mark["lines"]} == {event["at"]}
    assert "Consistency violation" in marks(page)[0]["words"]
    expect(page.locator("#events")).to_contain_text("Consistency violation")
    page.get_by_role("link", name="Consistency violation").click()
    expect(page.locator("#violation .story")).to_be_in_viewport()
    sentences = page.locator("#violation .story .told li")
    assert sentences.count() >= 2
    expect(page.locator("#violation .lanes a.bar.culprit")).not_to_have_count(0)

    expect(page.locator("body")).to_have_attribute("data-connection", "over")
    page.goto(f"{board.url}/runs/{stale}/report/")
    page.get_by_role("link", name="Show proof").click()
    expect(page.locator(".page-head .pill.large")).to_have_text("Failed")
    expect(page.locator("#consistency .story").first).to_be_visible()

    events = board.api("GET", f"runs/{stale}/events")["events"]
    judging = next(e["n"] for e in events if e["kind"] == "phase" and e["data"]["phase"] == "judging")
    assert event["n"] < judging  # it was reported while the run went on
