"""The live page and the report give each interval the same status."""

from urllib.parse import urlsplit

import pytest
from django.conf import settings
from playwright.sync_api import Page

from apps.reports.page import statuses

pytestmark = [pytest.mark.browser, pytest.mark.slow]

INJECTED_AT = 2.0
SECONDS = [  # good requests, all requests, their median latency, and the status
    (4, 4, 0.1, "up"),
    (4, 4, 0.1, "up"),
    (4, 4, 0.19, "up"),
    (4, 4, 0.7, "partly"),
    (2, 4, 0.1, "partly"),
    (0, 0, None, None),
    (0, 4, None, "down"),
    (4, 4, 2.5, "down"),  # these hang until the rollback
    (4, 4, 1.5, "down"),
    (4, 4, 0.5, "partly"),
    (4, 4, 0.1, "up"),
    (0, 4, 0.3, "partly"),  # answered, but later than the tolerance allows
]
LIVE = """async ([intervals, injectedAt]) => {
  const { Statuses } = await import('/js/runs/statuses.js')
  const statuses = new Statuses({ target: 'shop', nodes: ['n1', 'n2'], probes: [{ name: 'web', users: true }, { name: 'tcp' }] })
  for (const interval of intervals) statuses.add(interval, interval.t >= injectedAt)
  return Object.fromEntries(statuses.rows.map(({ name, spans }) => [name, spans]))
}"""


def test_a_strip_is_the_same_on_the_live_page_and_in_the_report(page: Page) -> None:
    steady = {"good": 1, "total": 1, "p50": 0.001}
    intervals = [
        {
            "t": t,
            "width": 1,
            "probes": {"web": {"good": good, "total": total, "p50": p50}, "tcp": steady},
            "nodes": {"n1": {"good": good, "total": total}, "n2": {"good": 0, "there": 1, "total": 1}},
        }
        for t, (good, total, p50, _) in enumerate(SECONDS)
    ]
    report = {
        "Users": statuses.spans_of_probes(intervals, ["web"], INJECTED_AT),
        "shop": statuses.spans_of_probes(intervals, ["web", "tcp"], INJECTED_AT),
        **{node: statuses.spans_of_node(intervals, node) for node in ("n1", "n2")},
    }
    by_second = {t: status for status, start, end in report["Users"] for t in range(start, end)}
    assert [by_second.get(t) for t in range(len(SECONDS))] == [second[-1] for second in SECONDS]
    assert report["n2"] == [("up", 0, len(SECONDS))]  # a standby
    static = settings.BASE_DIR / "static"
    page.route("**/*.js", lambda route: route.fulfill(path=f"{static}{urlsplit(route.request.url).path}"))
    page.route("**/empty", lambda route: route.fulfill(body="", content_type="text/html"))
    page.goto("http://localhost/empty")
    live = page.evaluate(LIVE, [intervals, INJECTED_AT])
    assert {name: list(map(tuple, spans)) for name, spans in live.items()} == report


def test_the_timeline_of_a_run_that_never_began_draws_nothing(page: Page) -> None:
    static = settings.BASE_DIR / "static"
    page.route("**/*.js", lambda route: route.fulfill(path=f"{static}{urlsplit(route.request.url).path}"))
    page.route("**/empty", lambda route: route.fulfill(body="<div hidden></div>", content_type="text/html"))
    page.goto("http://localhost/empty")
    page.evaluate("""async () => {
      const [{ Timeline }, { Ledger }] = [await import('/js/runs/timeline.js'), await import('/js/runs/run-state.js')]
      new Timeline(document.querySelector('div'), new Ledger()).draw(10, {})
    }""")
    assert page.locator("div").get_attribute("hidden") is not None
