"""On a stack that discovery has added, each main job takes five clicks, and the top of its report explains the result."""

import re

import pytest
from playwright.sync_api import expect

from tests.support import web_shop
from tests.support.dashboard.board import Board, clear
from tests.support.harness.root import needs_root
from tests.whole.appearance import serious
from tests.whole.conftest import DEADLINE, log_in

pytestmark = [pytest.mark.browser, needs_root]
PORTS = range(30140, 30146)  # among those that discovery asks in tests
MAX_CLICKS = 5
FIRST_SCREEN = 900  # pixels
JOBS = {  # the two choices, the headline, and the cause
    "kill": ("Kill", "postgres", r"Users got errors for .+ postgres was killed.*Failed", "postgres killed"),
    "slow": (
        "Slow down",
        "postgres",
        r"Requests took .+ postgres was slowed down.*Passed",
        "postgres slowed down",
    ),
    "cut": (
        "Cut off",
        "Calls from shop to redis",
        r"(Users got errors for|requests timed out) .+ cut off.*Failed",
        "calls to redis",
    ),
    "data": ("Check data", "redis", r"[\d,]+ of [\d,]+ acknowledged writes lost.*Failed", "redis1"),
}


@pytest.fixture(scope="module")
def shop(only_shop, browser, tmp_path_factory):
    """A dashboard of its own, which has only the services of the shop."""
    state = tmp_path_factory.mktemp("shop") / "state"
    with web_shop.running(at=PORTS):
        try:
            board = Board(state)
            with browser.new_page() as page:
                page.set_default_timeout(DEADLINE)
                log_in(page, board)
                page.goto(f"{board.url}/services/add/")
                page.get_by_role("button", name="Add 5 services").click()
                expect(page.get_by_role("heading", level=1)).to_contain_text("nginx")
            yield board
            board.command.end()
        finally:
            clear(state)


@pytest.mark.parametrize("job", JOBS)
def test_a_main_job_starts_in_five_clicks_and_its_report_explains_it(shop, looked_at, job):
    page, clicks = looked_at, []
    action, target, headline, cause = JOBS[job]

    def click(role, name):
        clicks.append(name)
        page.get_by_role(role, name=re.compile(f"^{name}")).click()
        page.wait_for_load_state()
        expect(page.locator("#start[aria-busy=true]")).to_have_count(0)

    log_in(page, shop)
    page.goto(shop.url)
    click("link", "Add test")
    click("radio", action)
    click("radio", target)
    expect(page.locator("#measured")).to_contain_text("GET /products at nginx")
    assert serious(page) == []
    if job in ("kill", "cut"):  # the outage lasts as long as the fault, so only another limit fails the run
        expect(page.locator("#allowed-errors")).to_be_checked()
        page.locator("#allowed-outage").check()
        expect(page.locator("#summary")).to_contain_text("exceeds the allowed impact")
    click("button", "Start")
    if job in ("kill", "data"):
        expect(page.get_by_role("heading", level=1)).to_have_text("Data at risk")
        assert serious(page) == []
        click("button", "Start anyway")
    assert len(clicks) <= MAX_CLICKS

    verdict, recovery, why = map(page.locator, ("#verdict", "[data-figure=recovery]", "#next-step"))
    expect(verdict).to_contain_text(re.compile("Passed|Failed|Inconclusive"))
    assert re.search(headline, verdict.inner_text(), re.DOTALL)
    assert re.search(r"Recovery time\s+([\d.]+\sm?s|No outage)", recovery.inner_text())
    assert cause in page.locator("#explanation").text_content()
    assert re.search("Fix|Next step", why.inner_text())
    for box in (part.bounding_box() for part in (verdict, recovery, why)):
        assert box["y"] + box["height"] <= FIRST_SCREEN
    assert serious(page) == []


def test_a_choice_made_before_the_script_has_loaded_counts(shop, page):
    script, held = "**/js/experiments/start*.js*", []
    log_in(page, shop)
    page.route(script, lambda route: held.append(route))
    with page.expect_request(script):
        page.goto(f"{shop.url}/experiments/start/", wait_until="commit")
    page.get_by_role("radio", name=re.compile("^Cut off")).click()
    held[0].continue_()
    expect(page.get_by_role("radio", name="Calls from shop to redis")).to_be_enabled()
