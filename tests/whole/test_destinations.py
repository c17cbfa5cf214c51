"""Adding a destination within the form of a schedule."""

from playwright.sync_api import Page, expect

from tests.support.dashboard.board import Board
from tests.support.servers.webhook import receiving
from tests.whole.conftest import log_in


def test_a_destination_is_tested_and_added_while_the_schedule_stays_as_typed(
    board: Board, page: Page
) -> None:
    requested: list[str] = []
    page.on("request", lambda request: requested.append(request.url))
    page.context.new_cdp_session(page).send("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Tokyo"})
    log_in(page, board)
    page.goto(f"{board.url}/schedules/add/")
    expect(page.locator("#times")).to_contain_text("Times in Asia/Tokyo")
    page.get_by_label("On a change").check()
    page.get_by_text("New destination").click()
    page.get_by_role("radio", name="Webhook").check()
    with receiving() as hook:
        page.get_by_label("URL").fill(f"http://{hook.address}/secret")
        page.get_by_role("button", name="Send test").click()
        expect(page.locator("#test-result")).to_have_text("Test message sent")
    assert hook.posts[0].json["link"] == board.url
    page.get_by_label("When", exact=True).fill("daily at 4:17")
    expect(page.locator("#times")).to_contain_text("04:17")
    page.get_by_role("textbox", name="Name optional", exact=True).fill("nightly")
    page.get_by_role("button", name="Add destination").click()
    expect(page.get_by_role("checkbox", name="nightly")).to_be_checked()
    expect(page.get_by_label("On a change")).to_be_checked()
    expect(page.get_by_label("When", exact=True)).to_have_value("daily at 4:17")
    assert not any("secret" in url for url in requested)
