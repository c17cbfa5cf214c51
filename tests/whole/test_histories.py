"""Violated histories of every kind, on a whole board and in a real browser, judged by its real workers."""

import json
import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from engine import ROOT
from tests.support import HISTORIES
from tests.support.dashboard.board import Board
from tests.support.harness.deadline import until
from tests.whole.conftest import DEADLINE, log_in

AXE = ROOT / "tests" / "clients" / "node_modules" / "axe-core" / "axe.min.js"
KINDS = [
    "set/lost",
    "set/resurrected",
    "counter/bounds",
    "bank/total",
    "queue/order",
    "register/unknown-write-lands-late",
    "list-append/read-skew",
]
LOOKED_AT = ("set/lost", "list-append/read-skew")  # by axe-core: each takes it a while
FIND = "async () => (await axe.run(document, { resultTypes: ['violations'] })).violations"


@pytest.fixture
def looked_at(page: Page, axe: str) -> Iterator[Page]:
    """A page that axe-core may measure: it sets styles, which the board's own policy forbids."""
    assert page.context.browser
    context = page.context.browser.new_context(bypass_csp=True, viewport={"width": 1440, "height": 900})
    context.add_init_script(axe)
    context.set_default_timeout(DEADLINE)
    yield context.new_page()
    context.close()


@pytest.fixture
def axe() -> str:
    if not AXE.exists():
        why = f"axe-core is missing: .ci/npm {AXE.parents[2].relative_to(ROOT)}"
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(why)
    return AXE.read_text()


def serious(page: Page) -> list[str]:
    """What axe-core finds. Every rule counts, also those for landmarks and other best practices."""
    return [f"{v['id']}: {v['help']}: {[n['html'] for n in v['nodes'][:3]]}" for v in page.evaluate(FIND)]


def upload(board: Board, path: Path) -> int:
    token = {"X-CSRFToken": board.client.cookies["chaosboard_csrf"], "Referer": board.url}
    asked = {"filename": path.name, "name": f"{path.parent.name} {path.stem}", "spec": path.parent.name}
    answer = board.client.post("/api/v1/histories", content=path.read_bytes(), params=asked, headers=token)
    assert answer.status_code == 201, answer.text
    return int(answer.json()["id"])


def test_every_kind_is_shown_as_the_command_judges_it(board: Board, looked_at: Page) -> None:
    page = looked_at
    log_in(page, board)
    kept = {which: upload(board, HISTORIES / f"{which}.violated.jsonl") for which in KINDS}
    until(lambda: all(board.api("GET", f"histories/{pk}")["state"] == "judged" for pk in kept.values()))
    for which, pk in kept.items():
        result = board.api("GET", f"histories/{pk}")["result"]
        page.goto(f"{board.url}/histories/{pk}/")
        expect(page.locator(".pill.large")).to_have_text("Failed")
        for i, story in enumerate(result["stories"], 1):
            shown = page.locator(f"#story-{i}")
            expect(shown.locator(".told li")).to_have_text(story["sentences"])
            assert shown.locator(".lanes a.bar").count() == len(story["operations"])
            assert shown.locator(".lanes a.culprit").count() == len(story["culprits"])
            assert shown.locator(".circle .arrow").count() == len(story["cycle"])
        if which in LOOKED_AT:
            assert serious(page) == [], which
    page.emulate_media(color_scheme="dark")
    page.set_viewport_size({"width": 390, "height": 844})
    for address in ("/consistency/add/", f"/consistency/{kept['list-append/read-skew']}/"):
        page.goto(f"{board.url}{address}")
        assert serious(page) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= 390


def test_a_file_is_chosen_judged_zoomed_and_its_operations_are_reached(board: Board, page: Page) -> None:
    log_in(page, board)
    page.goto(f"{board.url}/consistency/add/")
    page.locator("#id_file").set_input_files(HISTORIES / "register/old-value-again.violated.jsonl")
    page.get_by_label("Name").fill("from the lab")
    page.get_by_role("button", name="Upload and analyze").click()
    page.wait_for_url(re.compile(r"/consistency/\d+/$"))
    expect(page.locator(".pill.large")).to_have_text("Failed")
    bar = page.locator("a.culprit")
    bar.focus()
    expect(page.locator(".detail")).to_contain_text("#6 read → 1: client 2 read 1")
    before = float(bar.locator("rect").get_attribute("width").removesuffix("%"))
    page.keyboard.press("+")
    assert float(bar.locator("rect").get_attribute("width").removesuffix("%")) == pytest.approx(
        2 * before, 0.01
    )
    page.get_by_role("button", name="Violation", exact=True).click()
    bar.press("Enter")
    expect(page.locator("#op-6")).to_be_focused()
    expect(page.locator("#op-6")).to_contain_text("read → 1")


def test_a_file_that_is_none_is_answered_with_its_line(board: Board, page: Page, tmp_path: Path) -> None:
    log_in(page, board)
    wrong = tmp_path / "wrong.jsonl"
    lines = [
        json.dumps({"index": 0, "process": 1, "type": "invoke", "f": "read", "value": None}),
        "not an event",
    ]
    wrong.write_text("\n".join([*lines, ""]))
    page.goto(f"{board.url}/consistency/add/")
    page.locator("#id_file").set_input_files(wrong)
    page.get_by_role("button", name="Upload and analyze").click()
    expect(page.get_by_text("line 2, history")).to_be_visible()
