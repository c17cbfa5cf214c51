"""From an empty board to running tests, with one address and one recording."""

import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from engine.exchange.browser import record
from tests.apps.journeys.notes import Notes, notes
from tests.support.dashboard.board import Board, clear
from tests.support.programs.notes_app import PASSWORD
from tests.support.programs.recordings import save_a_note
from tests.whole.appearance import DESKTOP, TELEPHONE, photograph
from tests.whole.conftest import log_in

__all__ = ["notes"]
pytestmark = [pytest.mark.browser, pytest.mark.systems]
MAX_CLICKS = 7


@pytest.fixture
def empty_board(notes: Notes, page: Page, tmp_path: Path) -> Iterator[Board]:
    """It rolls back its faults and ends before the application does."""
    try:
        board = Board(tmp_path / "state")
        yield board
        page.goto("about:blank")
        board.command.end()
    finally:
        clear(tmp_path / "state")


def test_seven_clicks_lead_to_running_tests(
    empty_board: Board, notes: Notes, page: Page, tmp_path: Path
) -> None:
    with ThreadPoolExecutor() as thread:  # this one has a Playwright already
        (tmp_path / "note.har").write_text(json.dumps(thread.submit(record, notes.url, save_a_note).result()))
    clicks: list[Locator] = []

    def click(locator: Locator) -> None:
        clicks.append(locator)
        locator.click()

    def look(name: str) -> None:
        assert PASSWORD not in page.content()
        for size in (TELEPHONE, DESKTOP):
            page.set_viewport_size(size)
            assert page.evaluate("document.documentElement.scrollWidth") <= size["width"]
            photograph(page, f"{name} {size['width']}")

    log_in(page, empty_board)
    page.goto(empty_board.url)
    look("empty overview")
    click(page.get_by_label("Address", exact=True))
    page.keyboard.insert_text(notes.url)
    with page.expect_file_chooser() as chooser:
        click(page.get_by_label("Recording"))
    chooser.value.set_files(tmp_path / "note.har")
    click(page.get_by_role("button", name="Find service"))
    expect(page.locator("#requests li", has_text="POST").last).to_contain_text("Changes data")
    look("requests")
    assert notes.store.llen("notes") == 1  # of the recording
    click(page.get_by_role("button", name="Play requests"))
    expect(page.locator("#result, #setup .error").first).to_be_visible()
    result = page.locator("#setup").inner_text()
    assert all(word in result for word in ("Works", "stored in redis")), result
    expect(page.locator("#seen-calls")).to_contain_text(notes.provider)
    look("result")
    click(page.get_by_role("link", name="Choose tests"))
    expect(page.locator("#proposals")).to_contain_text("chaosboard proposes")
    look("proposals")
    plan = f"{empty_board.url}{page.get_by_role('link', name='full plan').get_attribute('href')}"
    click(page.get_by_role("button", name="Add selected tests"))
    click(page.get_by_role("button", name="Run all"))
    page.get_by_role("link", name="Watch live").click()
    expect(page.locator("#progress .pill")).to_have_text(re.compile("Preflight|Baseline|Fault active"))
    assert len(clicks) <= MAX_CLICKS

    page.goto(plan)  # its offers stand inside another form
    expect(page.locator("#choices")).to_contain_text(f"{notes.provider}, which is not among")
    look("plan")
    page.get_by_role("button", name=notes.provider).click()
    expect(page.locator("#choices")).not_to_contain_text("which is not among")
