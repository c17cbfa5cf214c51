"""Uses the dashboard as a person does: adds the services, starts an experiment, and reads the report."""

import shutil
import time
from pathlib import Path
from typing import NamedTuple

from playwright.sync_api import Page

from bench.witness._application import Application
from bench.witness._screen import Screen
from engine.formats.json_object import Json
from tests.support.dashboard.board import Board
from tests.support.harness.deadline import until

ACTIONS = ("kill", "pause", "restart", "slow", "cut", "data")
RUN_LIMIT = 600  # seconds
EXPLANATION = "#rollback, #outage-end"
FIRST_SCREEN = {"width": 1440, "height": 900}


class Choice(NamedTuple):
    """A job of Add test, and the key and title of a service or call on its map."""

    action: str
    key: str
    title: str

    @property
    def name(self) -> str:
        return "-".join([self.action, *self.title.removeprefix("Calls from ").split()])

    @property
    def services(self) -> list[str]:
        return self.title.removeprefix("Calls from ").split(" to ")


class Dashboard:
    def __init__(self, board: Board, page: Page) -> None:
        self._board, self._page = board, page

    def add(self, application: Application) -> None:
        for service in application.services:
            self._board.api("POST", "services", {**service, "force": True})
        if not application.services:
            self._discover(application)
        database = next(service for service in self._services() if service["kind"] == "postgres")
        journey = application.journey(database["name"]) | {"rate": f"{application.rate:g}/s"}
        self._board.api("POST", f"services/{self._entry()['id']}/journeys", journey)

    def _discover(self, application: Application) -> None:
        """Adds what discovery finds, and the login of the store."""
        self._page.goto(f"{self._board.url}/services/add/")
        self._page.get_by_role("button", name=f"Add {len(application.commands)} services").click()
        for label, value in application.login.items():
            self._page.get_by_label(label, exact=True).fill(value)
        if application.login:
            self._page.get_by_role("button", name="Add service").click()
        until(lambda: len(self._services()) == len(application.commands), 120)

    def choices(self) -> list[Choice]:
        found = []
        for action in ACTIONS:
            self._page.goto(f"{self._board.url}/experiments/start/?action={action}")
            for label in self._page.locator("#picker label:has(input:enabled)").all():
                key, title = (label.get_attribute(name) or "" for name in ("data-key", "title"))
                found.append(Choice(action, key, title))
        return found

    def await_health(self) -> None:
        until(lambda: " up</span>" not in self._board.client.get("/experiments/start/").text, 120)

    def select(self, choice: Choice) -> tuple[str, str]:
        """Returns the summary of the form, and the page that it has chosen to stand for users."""
        self._page.goto(f"{self._board.url}/experiments/start/?action={choice.action}&target={choice.key}")
        self._page.locator("#summary").filter(has_not_text="Checking ").wait_for()
        found = self._page.locator("[name=found]")
        return self._page.locator("#summary").inner_text(), found.input_value() if found.count() else ""

    @property
    def can_start(self) -> bool:
        return bool(self._page.locator("#summary[data-ready]").count())

    def run(self) -> Json:
        """Starts the selected experiment, and returns the run when it is over."""
        self._page.get_by_role("button", name="Start", exact=True).click()
        confirm = self._page.get_by_role("button", name="Start anyway")
        self._page.wait_for_selector("#start", state="detached")
        self._page.wait_for_load_state()
        if confirm.count():
            confirm.click()
        self._page.wait_for_url("**/runs/*/")
        number = self._page.url.split("/")[-2]
        self._page.goto("about:blank")  # the live charts would take a good part of a core
        deadline = time.monotonic() + RUN_LIMIT
        while (run := self._board.api("GET", f"runs/{number}"))["state"] != "done":
            assert time.monotonic() < deadline, f"Run {number} has not ended in {RUN_LIMIT} s."
            time.sleep(1)  # between two questions
        return dict(run)

    def read(self, run: Json, keep: Path) -> Screen:
        """Returns the first screen of the report, and keeps its picture and the files of the run."""
        page = self._page
        page.goto(f"{self._board.url}/runs/{run['id']}/")
        page.screenshot(path=keep / "report.png")
        shutil.copytree(self._board.state / "runs" / str(run["id"]), keep / "run")
        tiles = page.locator(".card[data-figure]").all()
        return Screen(
            page.locator("#verdict h1").inner_text(),
            page.locator("#verdict .pill").all_inner_texts(),
            {tile.locator("dt").inner_text(): tile.locator("dd").all_inner_texts() for tile in tiles},
            *map(self._text, (EXPLANATION, "#cause", "#fix")),
        )

    def _text(self, selector: str) -> str:
        return "\n".join(" ".join(text.split()) for text in self._page.locator(selector).all_inner_texts())

    def assess(self) -> Json:
        """Runs a quick assessment, and returns its report."""
        self.await_health()
        options = {"quick": True, "restart": True, "allow_data_loss": True}
        number = self._board.api("POST", f"services/{self._entry()['id']}/assess", options)["id"]
        while self._board.api("GET", f"assessments/{number}")["state"] == "running":
            time.sleep(5)  # between two questions
        return dict(self._board.api("GET", f"assessments/{number}/report/json"))

    def _entry(self) -> Json:
        return next(service for service in self._services() if service["name"].endswith("nginx"))

    def _services(self) -> list[Json]:
        return list(self._board.api("GET", "services")["services"])
