"""A PDF in a browser: its progress, the file, and what went wrong."""

import pytest
from playwright.sync_api import Page, Route, expect

from tests.support.dashboard.board import Board
from tests.whole.conftest import log_in

pytestmark = [pytest.mark.browser, pytest.mark.systems]
PDF = "**/overview/report/pdf?*"


def test_the_page_shows_the_step_until_the_file_arrives(board: Board, page: Page) -> None:
    held: list[Route] = []
    log_in(page, board)
    page.goto(board.url)
    page.route(PDF, lambda route: held.append(route))
    page.route("**/exports/*", lambda route: route.fulfill(json={"step": "Laying out page 7"}))
    page.evaluate("document.body.insertAdjacentHTML('afterbegin', '<a href=/overview/report/pdf?x>File</a>')")
    page.get_by_role("link", name="File", exact=True).dblclick()
    expect(page.locator("#downloads")).to_contain_text("Laying out page 7")
    (request,) = held
    with page.expect_download() as download:
        request.continue_()
    assert download.value.suggested_filename.startswith("overview-")
    assert download.value.path().read_bytes().startswith(b"%PDF")
    expect(page.locator("#downloads")).to_be_empty()


def test_a_failure_is_told_on_the_page(board: Board, page: Page) -> None:
    log_in(page, board)
    page.goto(board.url)
    error_page = board.client.get(f"{board.url}/runs/700000/report/pdf").text
    page.route(
        "**/report/pdf", lambda route: route.fulfill(body=error_page)
    )  # the console would report a 404
    page.evaluate(
        "document.body.insertAdjacentHTML('afterbegin', '<a href=/runs/700000/report/pdf>File</a>')"
    )
    page.get_by_role("link", name="File", exact=True).click()
    expect(page.locator("#downloads [role=alert]")).to_have_text("This page doesn't exist or was deleted.")
    page.locator("#downloads").get_by_role("button", name="Close").click()
    expect(page.locator("#downloads")).to_be_empty()
