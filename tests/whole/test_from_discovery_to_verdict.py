"""A machine with HAProxy, an API, PostgreSQL and Redis: from *Add service* to a verdict, by keyboard."""

import re
from collections.abc import Callable, Container, Iterator

import pytest
from playwright.sync_api import Locator, Page, expect

from engine.lab.cluster import Cluster
from engine.lab.systems.shop import Shop
from tests.support.dashboard.board import Board
from tests.support.databases.systems import passable, running, visit
from tests.support.harness.deadline import until
from tests.whole.conftest import log_in

pytestmark = [pytest.mark.browser, pytest.mark.systems]
PORTS = range(30100, 30112)  # among those that discovery asks in tests
MAX_CLICKS = 12
MAX_KEYS = 100  # to get to the next thing
Choose = Callable[[Locator], None]


@pytest.fixture
def machine(only_shop: None, board: Board, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """The servers of a shop, which nothing describes."""
    yield from running(Shop(small=True), passable(tmp_path_factory.mktemp("machine")), preferred=tuple(PORTS))
    move_away(board)  # also after a failure: later tests use these names


def test_a_machine_gets_its_first_verdict(board: Board, machine: Cluster, page: Page) -> None:
    log_in(page, board)
    keys: list[str] = []

    def press(locator: Locator) -> None:
        expect(locator).to_be_visible()
        for _ in range(MAX_KEYS):
            if locator.evaluate("element => element === document.activeElement"):
                break
            among_tabs = locator.get_attribute("role") == "tab" and page.locator("[role=tab]:focus").count()
            keys.append("ArrowRight" if among_tabs else "Tab")
            page.keyboard.press(keys[-1])
        expect(locator).to_be_focused()
        page.keyboard.press("Enter")
        keys.append("Enter")

    by_keyboard = first_verdict(board, machine, page, press)
    print(f"by keyboard: {len(keys)} keys, {keys.count('Enter')} of them Enter: {by_keyboard}")
    assert keys.count("Enter") <= MAX_CLICKS


def first_verdict(board: Board, machine: Cluster, page: Page, choose: Choose) -> str:
    """Types nothing but the password of Redis."""
    page.goto(f"{board.url}/services/")
    visit(machine, 2 * len(machine.group("api")))
    choose(page.get_by_role("link", name="Add service"))
    arrows = page.locator("[data-dependency]")

    def connected() -> bool:
        """An idle API may have no connection to its stores."""
        expect(page.locator("#discovered")).to_be_visible()
        if arrows.count() == 3:
            return True
        visit(machine, 2 * len(machine.group("api")))
        page.reload()
        return False

    until(connected)
    choose(page.get_by_role("button", name="Add 4 services"))
    expect(page.get_by_label("Password")).to_be_focused()
    page.keyboard.type((machine.directory / "cache.password").read_text())
    choose(page.get_by_role("button", name="Add service"))
    choose(page.get_by_role("region", name="Depends on").get_by_role("link"))
    expect(page.get_by_text(re.compile(r"\d of 3 nodes up"))).to_be_visible()
    choose(page.get_by_role("tab", name="Tests"))
    choose(page.get_by_role("button", name="Start Backend fails"))
    verdict = page.locator("#verdict")
    expect(verdict).to_contain_text(re.compile("Passed|Failed"))
    return text(verdict)


def text(locator: Locator) -> str:
    return " ".join(locator.inner_text().split())


def move_away(board: Board, ports: Container[int] = PORTS) -> None:
    """Leaves the services where nothing answers: what runs at their former addresses is new."""
    for service in board.api("GET", "services")["services"]:
        if any(int(node["address"].rpartition(":")[2]) in ports for node in service["nodes"]):
            nodes = [{"name": "gone", "address": "127.0.0.1:1"}]
            changed = {
                "name": f"former {service['name']} {service['id']}",
                "kind": "tcp",
                "nodes": nodes,
                "force": True,
            }
            board.api("PUT", f"services/{service['id']}", changed)
