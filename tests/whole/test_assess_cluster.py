"""From one address of a cluster to the table of what it survives."""

import pytest
from playwright.sync_api import Page, expect

from engine.lab.cluster import Cluster
from tests.support.dashboard.board import Board, clear
from tests.whole.appearance import DESKTOP, TELEPHONE, photograph
from tests.whole.conftest import log_in

pytestmark = [pytest.mark.browser, pytest.mark.systems]
TESTED = "The leader crashes"


def look(page: Page, name: str) -> None:
    for size in (TELEPHONE, DESKTOP):
        page.set_viewport_size(size)
        assert page.evaluate("document.documentElement.scrollWidth") <= size["width"]
        photograph(page, f"cluster {name} {size['width']}")


def test_an_address_leads_to_a_table_that_fills_in(valkey_sentinel: Cluster, page: Page, tmp_path):
    try:
        board = Board(tmp_path / "state")
        log_in(page, board)
        page.goto(board.url)
        page.get_by_label("Address", exact=True).fill(f"redis://{valkey_sentinel.nodes[0].address}")
        page.get_by_role("button", name="Find service").click()
        expect(page.locator("#proposals")).to_contain_text(TESTED)
        look(page, "proposals")
        page.get_by_role("link", name="full plan").click()
        expect(page.get_by_label("Allow data loss")).not_to_be_checked()
        expect(page.locator("#not-tested")).to_contain_text("can destroy existing data")
        look(page, "plan")

        page.goto(f"{page.url}?only=leader-crash")
        page.get_by_role("button", name="Start assessment").click()
        row = page.locator("#failures tr", has_text=TESTED)
        expect(row).to_contain_text("Running")
        expect(page.get_by_role("link", name="New assessment")).to_be_visible(timeout=240_000)
        expect(row).to_contain_text("→")  # asynchronous replication may lose a write, so it need not pass
        look(page, "result")
        row.get_by_role("link").click()
        expect(page.get_by_role("heading", level=1)).to_contain_text("the leader")
        page.goto("about:blank")
        board.command.end()
    finally:
        clear(tmp_path / "state")
