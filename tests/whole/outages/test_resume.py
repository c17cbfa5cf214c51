"""A run page goes on without a gap when its socket, the web server, Redis or the page itself was gone meanwhile."""

import os
import signal
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from chaosboard import processes
from tests.support.dashboard.board import Board
from tests.support.harness.deadline import until
from tests.whole.conftest import STAY_LIVE, last_event, log_in

pytestmark = [pytest.mark.browser, pytest.mark.systems]


def kill(board: Board, part: str) -> None:
    """kill -9, and wait until the supervisor has brought it back."""
    (process,) = [p for p in processes.find_processes(board.state) if processes.part(p) == part]
    came_up = board.command.printed().count(f"  {part} ")
    os.kill(process.pid, signal.SIGKILL)
    until(lambda: board.command.printed().count(f"  {part} ") >= came_up + 2)  # that it died, that it is up


DRAWN = """() => ({
  log: [...document.querySelectorAll('#events li')].map((row) => [row.dataset.n, row.textContent]),
  traces: Object.fromEntries([...document.querySelectorAll('#chart-list .chart')].map((chart) => [chart.id, chart.data?.filter(
    (trace) => trace.yaxis === 'y2').map(  // without the fault windows, which the report takes from the analysis
    ({ name, x, y, z, base, text, customdata }) => JSON.stringify({ name, x, y, z, base, text, customdata }))])),
})"""
KEEP_TOLD = """
window.told = []
window.sockets = []
window.WebSocket = class extends window.WebSocket {
  constructor(...address) { super(...address); window.sockets.push(this) }
}
document.addEventListener('DOMContentLoaded', () => {
  const place = document.getElementById('connection')
  if (place) new MutationObserver(() => window.told.push(place.textContent)).observe(place, { childList: true })
})
"""


def drawn(page: Page) -> dict[str, Any]:
    """Every point of every trace, and every line of the log."""
    shown: dict[str, Any] = page.evaluate(DRAWN)
    return shown


def opened(page: Page, board: Board, address: str) -> Page:
    """Somebody else's page, in which every chart is in sight, and so drawn."""
    browser = page.context.browser
    assert browser
    another = browser.new_page(viewport={"width": 1440, "height": 3000})
    another.add_init_script(STAY_LIVE)
    log_in(another, board)
    another.goto(address)
    return another


def told_of(page: Page) -> str:
    """All that the page has said of its connection."""
    return " | ".join(page.evaluate("window.told"))


@pytest.mark.torn_sockets
def test_no_event_is_missed_and_none_comes_twice(board: Board, page: Page) -> None:
    nodes = [{"name": f"n{i}", "address": f"127.0.0.1:{i}", "driver": {"memory": {}}} for i in (1, 2, 3)]
    board.api("POST", "services", {"name": "simulated", "kind": "memory", "nodes": nodes, "force": True})
    experiment = board.api(
        "POST",
        "experiments",
        {
            "name": "all nodes pause",
            "target": "simulated",
            "steady_state": [{"probe": "memory", "tolerance": {"availability": ">= 99%"}}],
            "workload": {"register": {"rate": "50/s"}},
            "baseline": "2s",
            "faults": [{"at": "0s", "for": "10m", "pause": {"nodes": ["all"]}}],  # healed below
            "recovery": {"timeout": "30s", "stable": "2s"},
        },
    )
    page.set_viewport_size({"width": 1440, "height": 3000})  # every chart is in sight, and so drawn
    page.add_init_script(STAY_LIVE + KEEP_TOLD)
    log_in(page, board)
    run = board.api("POST", f"experiments/{experiment['id']}/start")
    address = f"{board.url}/runs/{run['id']}/"
    page.goto(address)
    until(lambda: last_event(page) > 5)

    closed = opened(page, board, address)
    before = last_event(page)
    page.evaluate("window.sockets.at(-1).close()")
    until(lambda: last_event(page) > before)
    closed.close()

    kill(board, "web")
    before = last_event(page)
    until(lambda: last_event(page) > before)

    kill(board, "redis")
    before = last_event(page)
    until(lambda: last_event(page) > before)
    reopened = opened(page, board, address)
    for fault in board.api("GET", "hurt")["hurt"]:
        board.api("POST", f"hurt/{fault['record']}/heal")

    expect(page.locator("body")).to_have_attribute("data-connection", "over")
    stored = board.api("GET", f"runs/{run['id']}/events?limit=1000")
    events = stored["events"] if isinstance(stored, dict) else stored
    assert [e["n"] for e in events] == list(range(1, len(events) + 1))
    assert last_event(page) == len(events)
    shown = [int(row.get_attribute("data-n") or 0) for row in page.locator("#events li[data-n]").all()]
    assert len(shown) == len(set(shown))
    logged = {e["n"] for e in events if e["kind"] in ("fault", "verdict")}
    assert logged <= set(shown)
    # the charts are redrawn a few times a second: the last events are drawn a moment after they came
    expect(page.locator("#chart-list")).to_have_attribute("data-drawn", str(len(events)))
    expect(page.locator("#logs-state")).to_have_text("No log lines recorded")  # they reconnect too
    assert "(reconnected)" in told_of(page)
    expect(reopened.locator("#chart-list")).to_have_attribute("data-drawn", str(len(events)))
    lived, later = drawn(page), drawn(reopened)
    page.goto(f"{address}report/#charts")
    expect(page.locator("#chart-list")).to_have_attribute("data-drawn", str(len(events)))
    fresh = drawn(page)
    assert fresh["traces"].keys() >= {"chart-availability", "chart-latency", "chart-heat"}
    assert_same(lived, fresh)
    assert_same(later, fresh)


def assert_same(shown: dict[str, Any], fresh: dict[str, Any]) -> None:
    """Point by point."""
    assert shown["log"] == fresh["log"]
    assert shown["traces"].keys() == fresh["traces"].keys()
    for chart, traces in fresh["traces"].items():
        assert shown["traces"][chart] == traces, chart


WALL = """
window.WebSocket = class {
  constructor() { setTimeout(() => this.onclose({ code: 1006 }), 0) }
  close() {}
}
"""


def test_where_nothing_lets_a_websocket_through_the_page_follows_by_plain_http(
    board: Board, page: Page
) -> None:
    nodes = [{"name": "n1", "address": "127.0.0.1:1", "driver": {"memory": {}}}]
    board.api("POST", "services", {"name": "walled", "kind": "memory", "nodes": nodes, "force": True})
    steady = [{"probe": "memory", "tolerance": {"availability": ">= 99%"}}]
    experiment = board.api(
        "POST",
        "experiments",
        {
            "name": "nothing happens",
            "target": "walled",
            "steady_state": steady,
            "baseline": "10m",  # aborted below
            "faults": [],
        },
    )
    page.add_init_script(STAY_LIVE + WALL)
    log_in(page, board)
    run = board.api("POST", f"experiments/{experiment['id']}/start")
    page.goto(f"{board.url}/runs/{run['id']}/")
    expect(page.locator("body")).to_have_attribute("data-connection", "live")
    before = last_event(page)
    until(lambda: last_event(page) > before)
    board.api("POST", f"runs/{run['id']}/abort")
    expect(page.locator("body")).to_have_attribute("data-connection", "over")
    assert last_event(page) == board.api("GET", f"runs/{run['id']}/events?limit=1000")["events"][-1]["n"]
